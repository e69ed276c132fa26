#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>

#include "sgd/run/messages/outbox.hpp"
#include "sgd/run/state/peers.hpp"

namespace hogwild::sgd {

/// A TCP request for one chunk of a snapshot, report or data set. The wire format is:
///
///     request   u8 kind, u64 run, u64 id, u64 offset
///     response  u8 0 (absent), or u8 1 (busy), or
///               u8 2, u64 id, u64 total size, u64 offset, the bytes of the chunk
///
/// Objects with equal ids have equal bytes. If the donor's object has a different id than the
/// request, the donor responds with the first chunk of its object.
struct ChunkRequest {
  TransferKind kind = TransferKind::kSnapshot;
  RunId run = 0;
  std::uint64_t id = 0;      ///< The id of the object from an earlier response; 0 at the start.
  std::uint64_t offset = 0;  ///< The position of the requested chunk, in bytes.
};

/// Encodes or decodes a request, depending on the direction of `codec`.
void code(Codec& codec, ChunkRequest& request);

/// An immutable byte sequence that a Donor serves to other members. It need not be in memory.
struct OfferedData {
  /// Identifies the bytes. Equal ids must mean equal bytes on all members.
  std::uint64_t id = 0;
  std::uint64_t bytes = 0;  ///< The total size.
  /// Fills `out` with the bytes from `offset` on.
  std::function<void(std::uint64_t offset, std::span<std::byte> out)> read;
};

/// The serving side of TCP transfers. It responds to ChunkRequests for snapshots, reports and data
/// sets, within a rate limit. It does no I/O.
///
/// A snapshot is serialized on the first request and kept while it is being read. Members that
/// start within one second share it, and later members are told to retry. Any number of joining
/// members therefore costs the memory of one snapshot.
///
/// Thread safety: network thread only.
class Donor {
 public:
  /// Creates the serving side of transfers, which sends at most `bytes_per_second` on average (0
  /// means no limit) and at most `chunk_bytes` per response. `seed` must differ between members, so
  /// that their snapshots get different ids.
  Donor(std::uint64_t seed, double bytes_per_second, std::size_t chunk_bytes = kMaxChunkBytes)
      : last_id_(seed), chunk_bytes_(chunk_bytes) {
    if (bytes_per_second > 0) rate_limiter_.emplace(bytes_per_second, bytes_per_second / 10);
  }

  /// Makes `data` available to other members of `run`, until another offer of this kind replaces
  /// it.
  void offer(RunId run, TransferKind kind, OfferedData data);
  /// Returns the current bytes of the requested object, or nothing if this member cannot serve it.
  using Serializer = std::function<std::optional<Bytes>()>;
  /// Returns the response to `request`, which is never empty. `serialize` is called if a new copy
  /// of the object is needed. Pass a null `serialize` for data that was registered with offer().
  [[nodiscard]] Bytes on_request(PeerId from, const ChunkRequest& request,
                                 const Serializer& serialize, Instant now);
  /// Returns true if a member is still downloading a serialized object. The caller must then keep
  /// the deltas that are newer than that object.
  [[nodiscard]] bool has_readers(Instant now) const;
  /// Frees the serialized objects that no member is downloading. Call it soon after on_request().
  void drop_idle_snapshots(Instant now);
  /// Returns the response which says that this member does not have the requested object.
  [[nodiscard]] static Bytes absent_response() { return {std::byte{0}}; }

 private:
  struct Offer {
    RunId run = 0;
    OfferedData data;
    /// Absent for data from offer(), which never expires.
    std::optional<Instant> created_at;
    std::set<PeerId> readers;  ///< The members that have started but not finished the download.
    Instant read_at{};
    bool is_new = false;  ///< True if it was serialized since the last drop_idle_snapshots().
    [[nodiscard]] bool has_readers(Instant now) const;
  };
  [[nodiscard]] Offer make_offer(RunId run, Bytes bytes, Instant now);

  std::uint64_t last_id_;
  std::size_t chunk_bytes_;
  std::map<TransferKind, Offer> offers_;
  std::optional<TokenBucket> rate_limiter_;  ///< Counts bytes. One chunk may overdraw it.
};

/// An object that this member needs to download, and the members that can serve it.
struct FetchTarget {
  TransferKind kind = TransferKind::kSnapshot;
  RunId run = 0;
  std::vector<PeerId> donors;
};

/// The requesting side of TCP transfers. It downloads objects chunk by chunk, and stays with one
/// donor for as long as that donor responds. It does no I/O.
///
/// Snapshots and reports are assembled in memory. Data sets are passed to the caller chunk by
/// chunk, and their download can continue with any donor whose data has the same id.
///
/// Thread safety: network thread only.
class Fetcher {
 public:
  /// `peers` and `random` must outlive this object.
  Fetcher(Peers& peers, std::mt19937_64& random) : peers_(peers), random_(random) {}

  /// Starts a download at the position in `first`, and cancels any download of the same kind.
  /// request_next_chunk() sends the requests.
  void start(const ChunkRequest& first) {
    transfers_.insert_or_assign(first.kind, Transfer{.request = first});
  }
  /// Cancels all downloads.
  void clear() { transfers_.clear(); }
  /// Returns true if a download of this kind is in progress.
  [[nodiscard]] bool is_fetching(TransferKind kind) const { return transfers_.contains(kind); }
  /// Adds a TCP request for the next chunk to `out`, addressed to one of `donors`, the members that
  /// have the object. Does nothing while a request is outstanding or a retry delay is running.
  /// REQUIRES: is_fetching(kind).
  void request_next_chunk(TransferKind kind, const std::vector<PeerId>& donors, Instant now,
                          RunOutbox& out);
  /// Starts or continues the download of `target`, and adds its next TCP request to `out` when that
  /// is due. Cancels all other downloads except those of data sets. Returns false if the download
  /// should start now but no member can serve it.
  [[nodiscard]] bool fetch(const std::optional<FetchTarget>& target, Instant now, RunOutbox& out);
  /// Prevents fetch() from starting a new download before `time`.
  void wait_until(Instant time) { next_start_at_ = std::max(next_start_at_, time); }
  /// Returns the time at which request_next_chunk() or fetch() must be called next.
  [[nodiscard]] Instant next_deadline(Instant now) const;

  /// Handles the response to the request `token`; an absent `response` means that the request
  /// failed. Returns a chunk of a data set, a completed object, or a result without bytes if the
  /// download was abandoned. Returns nothing in all other cases.
  [[nodiscard]] std::optional<FetchResult> on_response(
      std::uint64_t token, std::optional<std::span<const std::byte>> response, Instant now);
  /// Abandons the outstanding requests to members that have departed, so that they are retried.
  void on_members_changed(Instant now);
  /// Marks all donors of the current download of `kind` as failing, because the downloaded data was
  /// invalid. The next attempt prefers other donors.
  void report_corrupt_data(TransferKind kind, Instant now);

 private:
  struct Transfer {
    ChunkRequest request;          ///< The request for the next chunk.
    std::uint64_t total = 0;       ///< The size of the object in bytes; 0 until it is known.
    std::uint32_t mismatches = 0;  ///< The number of consecutive responses with a different object.
    Bytes bytes{};                 ///< The received bytes of an object that is assembled in memory.
    PeerId donor = 0;
    std::set<PeerId> used_donors{};  ///< The members that have supplied chunks.
    std::uint64_t token = 0;         ///< Identifies the outstanding request; 0 if there is none.
    std::uint32_t failures = 0;      ///< The number of consecutive failures of the current donor.
    Instant next_request_at{};

    [[nodiscard]] bool is_complete() const { return total > 0 && request.offset == total; }
  };
  [[nodiscard]] std::optional<FetchResult> on_failure(Transfer& transfer, bool is_absent,
                                                      Instant now);

  Peers& peers_;
  std::mt19937_64& random_;
  std::map<TransferKind, Transfer> transfers_;
  Instant next_start_at_{};
  std::uint64_t last_token_ = 0;
};

}  // namespace hogwild::sgd
