#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "sgd/cluster/state/coverage.hpp"

namespace hogwild::sgd {

/// Counts the rows that this member has published in an asynchronous run and that the other members
/// have not acknowledged yet. AsyncMode limits this number, as TCP limits its unacknowledged bytes.
///
/// A delta is acknowledged when a majority of this member and its *witnesses* has it and all
/// earlier ones. The witnesses are the next kMaxAckPeers trainers in the ring of member ids. So a
/// minority of slow or frozen members delays nobody, and acknowledgements cost the same in a
/// cluster of any size. Heartbeats acknowledge deltas, too, but are too rare for a small window.
///
/// A witness that has been silent for Timeouts::coordinator_timeout() is cut off or dead, and does
/// not count. Both sides of a partition therefore continue after that time.
///
/// Thread safety: network thread only.
class SendWindow {
 public:
  /// All references must outlive this object.
  SendWindow(LocalMember& local, const RunState& state, const Coverage& coverage)
      : local_(local), state_(state), coverage_(coverage) {}

  /// Records that the deltas just published contain the updates of `rows` training rows, which
  /// count as unacknowledged from now on.
  void add_published(std::uint64_t rows);
  /// Removes the deltas that are now acknowledged. Returns the number of unacknowledged rows.
  std::uint64_t update(Instant now);
  /// Returns true if all deltas were acknowledged at the last update().
  [[nodiscard]] bool is_empty() const { return unacknowledged_.empty(); }
  /// Adds requests to `out` that ask the witnesses to acknowledge the latest delta, if at least
  /// `min_rows` rows were published since the last request. If `is_blocked` is true, the workers
  /// are waiting, so it ignores `min_rows` and also repeats unanswered requests.
  void request_acks(std::uint64_t min_rows, bool is_blocked, Instant now, RunOutbox& out);

 private:
  /// The deltas of one call to add_published().
  struct Batch {
    std::uint64_t last_seq = 0;
    std::uint64_t rows = 0;
  };

  [[nodiscard]] std::vector<PeerId> ack_peers(Instant now) const;

  LocalMember& local_;
  const RunState& state_;
  const Coverage& coverage_;
  OriginId origin_ = 0;                 ///< The origin of the deltas in unacknowledged_.
  std::deque<Batch> unacknowledged_;    ///< Oldest first.
  std::uint64_t rows_ = 0;              ///< The total of the rows in unacknowledged_.
  std::uint64_t unrequested_rows_ = 0;  ///< The rows published since the last ack request.
  Instant requested_at_{};
};

}  // namespace hogwild::sgd
