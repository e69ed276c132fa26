#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "sgd/cluster/member/peers.hpp"
#include "sgd/cluster/messages/outbox.hpp"

namespace hogwild::sgd {

/// A TCP request for one chunk of a snapshot, report or data set. The wire format is:
///
///     request   u8 kind, u64 run, u64 id, u64 offset
///     response  u8 0 (absent), or u8 1 (busy), or
///               u8 2, u64 id, u64 total size, u64 offset, the bytes of the chunk
///
/// Objects with equal ids have equal bytes. If the donor's object has a different id than the
/// request, the donor responds with the first chunk of its object.
///
/// The request for the last chunk of a serialized object tells the donor that the reader has all
/// other chunks, so that the object may be freed.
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

/// Returns `head` followed by `tail` as the object `id`. Both must outlive the result.
[[nodiscard]] OfferedData view_as_offer(std::uint64_t id, std::span<const std::byte> head,
                                        std::span<const std::byte> tail = {});

/// The reason why a member cannot serve an object now.
enum class Unavailable : std::uint8_t {
  kAbsent,  ///< The member does not have the object.
  kBusy,    ///< The object is not ready yet, so the request should be repeated.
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
  /// Returns the current bytes of the requested object, or the reason why there are none.
  using Serializer = std::function<std::expected<Bytes, Unavailable>()>;
  /// Returns the response to `request`, which is never empty. `serialize` is called if a new copy
  /// of the object is needed. Pass a null `serialize` for data that was registered with offer().
  [[nodiscard]] Bytes on_request(PeerId from, const ChunkRequest& request,
                                 const Serializer& serialize, Instant now);
  /// Returns the response to a request for the chunk at `offset` of an object that the caller
  /// keeps.
  [[nodiscard]] Bytes serve(const std::expected<OfferedData, Unavailable>& data,
                            std::uint64_t offset, Instant now);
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

/// Joins `parts` into one buffer. Frees each part once it is copied, so that the object is never in
/// memory twice. Takes time proportional to the size, so keep large objects off the network thread.
[[nodiscard]] Bytes concatenate(std::vector<Bytes> parts);

/// The requesting side of TCP transfers. It downloads objects chunk by chunk, and stays with one
/// donor for as long as that donor responds. It does no I/O.
///
/// Snapshots and reports are collected in memory. Data sets are passed to the caller in order as
/// they arrive, and their download can continue with any donor whose data has the same id.
///
/// Several requests are in flight, so that the link is not idle for a round trip after each chunk.
/// The window limits the chunks that are requested, that arrived ahead of a missing chunk, or that
/// the caller has not stored yet. It starts at one chunk, and grows to eight while responses are
/// fast. It shrinks on a slow link, where a long queue would only delay other requests.
///
/// Thread safety: network thread only.
class Fetcher {
 public:
  /// `peers` and `random` must outlive this object.
  Fetcher(Peers& peers, std::mt19937_64& random) : peers_(peers), random_(random) {}

  /// Starts a download at the position in `first`, and cancels any download of the same kind.
  /// request_chunks() sends the requests.
  void start(const ChunkRequest& first) {
    transfers_.insert_or_assign(first.kind, Transfer{.next = first});
  }
  /// Starts to download exactly the object first.id from `donor`. Its tokens are random, so that
  /// they differ from those of other Fetchers. REQUIRES: is_part_of_reduction(first.kind).
  void start_from(PeerId donor, const ChunkRequest& first);
  /// Records that the donor was known to be ready at `time`. If the last request is older, the next
  /// one is due at once. REQUIRES: is_fetching(kind).
  void note_ready(TransferKind kind, Instant time);
  /// Returns true if `token` belongs to an outstanding request.
  [[nodiscard]] bool awaits(std::uint64_t token) const;
  /// Returns true if a part of the object has arrived. REQUIRES: is_fetching(kind).
  [[nodiscard]] bool has_chunks(TransferKind kind) const { return transfers_.at(kind).total > 0; }
  /// Cancels all downloads.
  void clear() { transfers_.clear(); }
  /// Returns true if a download of this kind is in progress.
  [[nodiscard]] bool is_fetching(TransferKind kind) const { return transfers_.contains(kind); }
  /// Adds to `out` the TCP requests that fit into the window, addressed to one of `donors`, the
  /// members that have the object. Does nothing while a retry delay is running.
  /// REQUIRES: is_fetching(kind).
  void request_chunks(TransferKind kind, const std::vector<PeerId>& donors, Instant now,
                      RunOutbox& out);
  /// Starts or continues the download of `target`, and adds its next TCP requests to `out` when
  /// they are due. Cancels all other downloads except those of data sets. Returns false if the
  /// download should start now but no member can serve it.
  [[nodiscard]] bool fetch(const std::optional<FetchTarget>& target, Instant now, RunOutbox& out);
  /// Prevents fetch() from starting a new download before `time`.
  void wait_until(Instant time) { next_start_at_ = std::max(next_start_at_, time); }
  /// Returns the time at which request_chunks() or fetch() must be called next.
  [[nodiscard]] Instant next_deadline(Instant now) const;

  /// Handles the response to the request `token`; an absent `response` means that the request
  /// failed. Responses may arrive in any order. Returns the next chunks of a data set, a completed
  /// object, or a result without parts if the download was abandoned. Returns nothing in all other
  /// cases.
  [[nodiscard]] std::optional<FetchResult> on_response(
      std::uint64_t token, std::optional<std::span<const std::byte>> response, Instant now);
  /// Reports that the caller has stored `bytes` more bytes of the data set `kind`, which makes room
  /// in the window.
  void on_chunk_stored(TransferKind kind, std::uint64_t bytes);
  /// Abandons the outstanding requests to members that have departed, so that they are retried.
  void on_members_changed(Instant now);
  /// Marks all donors of the current download of `kind` as failing, because the downloaded data was
  /// invalid. The next attempt prefers other donors.
  void report_corrupt_data(TransferKind kind, Instant now);

 private:
  struct SentRequest {
    std::uint64_t offset = 0;
    Instant sent_at{};
  };
  struct Transfer {
    ChunkRequest next;        ///< The request for the first chunk that has not arrived.
    std::uint64_t total = 0;  ///< The size of the object in bytes; 0 until it is known.
    /// The size of the donor's chunks. The first response shows it, while the window is still 1.
    std::uint64_t chunk_bytes = kMaxChunkBytes;
    std::uint32_t window = 1;                          ///< In chunks.
    std::map<std::uint64_t, SentRequest> in_flight{};  ///< The outstanding requests, by token.
    std::map<std::uint64_t, Bytes> out_of_order{};     ///< The chunks beyond `next`, by offset.
    std::vector<Bytes> parts{};        ///< The chunks before `next` that have not been returned.
    std::uint64_t unstored_bytes = 0;  ///< Returned to the caller, but not yet stored.
    PeerId donor = 0;
    std::set<PeerId> used_donors{};  ///< The members that have supplied chunks.
    std::uint32_t mismatches = 0;  ///< The number of consecutive responses with a different object.
    std::uint32_t failures = 0;    ///< The number of consecutive failures of the current donor.
    std::optional<Instant> busy_since{};  ///< Since then, the donor has only responded "busy".
    Instant last_request_at{};
    Instant next_request_at{};

    [[nodiscard]] bool is_complete() const { return total > 0 && next.offset == total; }
    /// Returns the offset of the first chunk in the window that must still be requested.
    [[nodiscard]] std::optional<std::uint64_t> find_unrequested_chunk() const;
    /// Ignores the responses to all outstanding requests, and resets the window.
    void abandon_requests();
    /// Grows or shrinks the window after a chunk that arrived `latency` after its request.
    void adapt_window(std::chrono::nanoseconds latency);
    /// Stores a chunk, and moves the chunks that are now consecutive to `parts`.
    void add_chunk(std::uint64_t offset, std::span<const std::byte> bytes);
    /// Delays the next request, and gives up the donor if another donor is likely to be faster.
    void on_busy(Instant now);
  };
  /// Handles a response that is neither "absent" nor "busy".
  [[nodiscard]] std::optional<FetchResult> on_chunk(Transfer& transfer, const SentRequest& request,
                                                    std::span<const std::byte> response,
                                                    Instant now);
  [[nodiscard]] std::optional<FetchResult> on_failure(Transfer& transfer, bool is_absent,
                                                      Instant now);

  Peers& peers_;
  std::mt19937_64& random_;
  std::map<TransferKind, Transfer> transfers_;
  Instant next_start_at_{};
  std::uint64_t last_token_ = 0;
};

}  // namespace hogwild::sgd
