#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "sgd/cluster/state/coverage.hpp"

namespace hogwild::sgd {

/// Counts the rows that this member has published in an asynchronous run and that the other members
/// have not acknowledged yet. AsyncMode limits this number, as TCP limits its unacknowledged bytes.
///
/// A delta counts as acknowledged when it and all earlier deltas have reached a majority of the
/// group formed by this member and its *ack peers*. The ack peers are the next kMaxAckPeers
/// trainers in the ring of member ids. As a result, a minority of slow or frozen members cannot
/// delay anyone, and the cost of acknowledgements does not depend on the cluster size. Heartbeats
/// also acknowledge deltas, but are too infrequent for a small window.
///
/// An ack peer that has been silent for Timeouts::coordinator_timeout() is assumed to be
/// unreachable or dead, and is ignored. Both sides of a network partition therefore resume training
/// after that timeout.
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
  /// Returns true if another member of the run has missed several heartbeats or ack requests in a
  /// row.
  [[nodiscard]] bool has_silent_peer(Instant now) const;
  /// Returns true if all deltas were acknowledged at the last update().
  [[nodiscard]] bool is_empty() const { return unacknowledged_.empty(); }
  /// Asks the ack peers to acknowledge the latest delta, by adding requests to `out`. Does nothing
  /// unless at least `min_rows` rows have been published since the last request. If `is_blocked` is
  /// true, meaning that the workers are waiting, `min_rows` is ignored and unanswered requests are
  /// retried.
  void request_acks(std::uint64_t min_rows, bool is_blocked, Instant now, RunOutbox& out);

 private:
  /// The deltas recorded by one call to add_published().
  struct Batch {
    std::uint64_t last_seq = 0;
    std::uint64_t rows = 0;
  };

  [[nodiscard]] std::vector<PeerId> ack_peers(Instant now) const;

  LocalMember& local_;
  const RunState& state_;
  const Coverage& coverage_;
  OriginId origin_ = 0;                 ///< The origin of the deltas in unacknowledged_.
  std::deque<Batch> unacknowledged_;    ///< The unacknowledged batches, oldest first.
  std::uint64_t rows_ = 0;              ///< Total number of rows in unacknowledged_.
  std::uint64_t unrequested_rows_ = 0;  ///< Number of rows published since the last ack request.
  Instant requested_at_{};
};

}  // namespace hogwild::sgd
