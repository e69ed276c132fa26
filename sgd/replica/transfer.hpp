#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>

#include "sgd/replica/peers.hpp"
#include "sgd/replica/run_outbox.hpp"

namespace hogwild::sgd {

/// A piece of some content, as one member asks another for it.
///
///     request  u8 content, u64 run, u64 id, u64 offset
///     reply    u8 0 (kAbsent) or 1 (kBusy); or u8 2 (kGiven), u64 id, u64 bytes of the whole,
///              u64 offset, the piece
///
/// Contents with equal ids have equal bytes. If the donor has another id, it sends its first piece.
struct ChunkRequest {
  TransferKind kind = TransferKind::kSnapshot;
  RunId run = 0;
  std::uint64_t id = 0;
  std::uint64_t offset = 0;
};

void code(Codec& codec, ChunkRequest& request);

/// A content that a donor offers. Its bytes need not be in memory.
struct OfferedData {
  std::uint64_t id = 0;
  std::uint64_t bytes = 0;
  std::function<void(std::uint64_t offset, std::span<std::byte> out)> read;
};

/// Gives pieces of states and data to members that ask, up to a rate.
///
/// A state is made when a member asks for it, and kept while it is read. Members that ask within a
/// second get the same bytes. Others wait until these are finished. So many joining members cost
/// the memory of one state.
/// Source: docs/protocol.md. A core without I/O. Threads: network thread only.
class Donor {
 public:
  /// `seed` makes the ids of two donors differ. `bytes_per_second` limits the mean rate; 0: no
  /// limit.
  Donor(std::uint64_t seed, double bytes_per_second, std::size_t chunk_bytes = kMaxChunkBytes)
      : last_id_(seed), chunk_bytes_(chunk_bytes) {
    if (bytes_per_second > 0) rate_limiter_.emplace(bytes_per_second, bytes_per_second / 10);
  }

  /// Offers a content that never changes.
  void offer(RunId run, TransferKind kind, OfferedData data);
  using Serializer = std::function<std::optional<Bytes>()>;
  /// Never empty. `make`: the content as it is now, or nothing; null for what was offered.
  [[nodiscard]] Bytes on_request(PeerId from, const ChunkRequest& request, const Serializer& serialize,
                                 Instant now);
  /// Whether a member reads an older state. Later deltas are then kept for it.
  [[nodiscard]] bool has_readers(Instant now) const;
  /// Frees contents that no member reads any more. Call it soon after each on_request().
  void drop_idle_snapshots(Instant now);
  /// The reply of a member that lacks the content.
  [[nodiscard]] static Bytes absent_response() { return {std::byte{0}}; }

 private:
  struct Offer {
    RunId run = 0;
    OfferedData data;
    std::optional<Instant> created_at;  ///< nothing: it was offered, and stays
    std::set<PeerId> readers;        ///< that have some of it
    Instant read_at{};
    bool is_new = false;  ///< made since the last tidy()
    [[nodiscard]] bool has_readers(Instant now) const;
  };
  [[nodiscard]] Offer make_offer(RunId run, Bytes bytes, Instant now);

  std::uint64_t last_id_;
  std::size_t chunk_bytes_;
  std::map<TransferKind, Offer> offers_;
  std::optional<TokenBucket> rate_limiter_;  ///< of bytes; a piece may overdraw it
};

/// What this member fetches next, and from which members.
struct FetchTarget {
  TransferKind kind = TransferKind::kSnapshot;
  RunId run = 0;
  std::vector<PeerId> donors;
};

/// Fetches contents piece by piece, each from one donor for as long as it answers.
///
/// States and reports are put together in memory. The run's data go to the caller piece by piece,
/// and pieces of several donors fit together if their ids are equal. A core without I/O. Threads:
/// network thread only.
class Fetcher {
 public:
  /// Both must outlive this object.
  Fetcher(Peers& peers, std::mt19937_64& random) : peers_(peers), random_(random) {}

  /// Fetches a content, beginning with this piece. An earlier fetch of that content ends.
  void start(const ChunkRequest& first) {
    transfers_.insert_or_assign(first.kind, Transfer{.request = first});
  }
  void clear() { transfers_.clear(); }
  [[nodiscard]] bool is_fetching(TransferKind kind) const { return transfers_.contains(kind); }
  /// Asks one of `donors` for the next piece, if it is time for that. REQUIRES: is_fetching().
  void request_next_chunk(TransferKind kind, const std::vector<PeerId>& donors, Instant now, RunOutbox& out);
  /// Fetches `lack`, and stops all other fetches except those of data. Returns false if it is time
  /// to begin and there is no donor.
  [[nodiscard]] bool fetch(const std::optional<FetchTarget>& target, Instant now, RunOutbox& out);
  /// pursue() begins no fetch before `time`.
  void wait_until(Instant time) { next_start_at_ = std::max(next_start_at_, time); }
  /// When step() or pursue() may have something to do.
  [[nodiscard]] Instant next_deadline(Instant now) const;

  /// Handles the reply to a request. Returns nothing until there is something to store.
  [[nodiscard]] std::optional<FetchResult> on_response(std::uint64_t token,
                                                std::optional<std::span<const std::byte>> response,
                                                Instant now);
  /// Gives up requests to members that are gone.
  void on_members_changed(Instant now);
  /// The content that arrived is wrong. The next attempt asks the donors of this one last.
  void report_corrupt_data(TransferKind kind, Instant now);

 private:
  struct Transfer {
    ChunkRequest request;         ///< for the next piece
    std::uint64_t total = 0;      ///< bytes; 0: not known yet
    std::uint32_t mismatches = 0;  ///< replies in a row that were of other bytes
    Bytes bytes{};                ///< so far, of what is put together here
    PeerId donor = 0;
    std::set<PeerId> used_donors{};     ///< members that some of it came from
    std::uint64_t token = 0;     ///< of the request under way; 0 none
    std::uint32_t failures = 0;  ///< of the donor, in a row
    Instant next_request_at{};

    [[nodiscard]] bool is_complete() const { return total > 0 && request.offset == total; }
  };
  [[nodiscard]] std::optional<FetchResult> on_failure(Transfer& transfer, bool is_absent, Instant now);

  Peers& peers_;
  std::mt19937_64& random_;
  std::map<TransferKind, Transfer> transfers_;
  Instant next_start_at_{};
  std::uint64_t last_token_ = 0;
};

}  // namespace hogwild::sgd
