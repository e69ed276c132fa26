#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "sgd/replica/joined_run.hpp"

namespace hogwild::sgd {

/// Counts the rows that this member has published in an asynchronous run and that the others have
/// not acknowledged yet. RowSupply limits this number, as TCP limits its unacknowledged bytes.
///
/// A delta is acknowledged when a majority of this member and its *witnesses* has it and all
/// earlier ones. The witnesses are the next kMaxWitnesses trainers in the ring of member ids. So a
/// minority of slow or frozen members delays nobody, and acknowledgements cost the same in a
/// cluster of any size. Heartbeats acknowledge deltas, too, but are too rare for a small window.
///
/// A witness that has been silent for Timeouts::leader_timeout() is cut off or dead, and does not
/// count. Both sides of a partition therefore continue after that time.
///
/// Thread safety: network thread only.
class SendWindow {
 public:
  /// `run` must outlive this object.
  explicit SendWindow(RunContext& run) : run_(run) {}

  /// Records that the deltas up to Replica::last_seq() contain `rows` more rows.
  void add_published(std::uint64_t rows);
  /// Drops the deltas that are acknowledged by now. Returns the rows of the remaining ones.
  std::uint64_t update(Instant now);
  /// Asks the witnesses to acknowledge the latest delta, if `min_rows` were published since the
  /// last request. If `is_blocked`, it asks for any number of rows, and repeats lost requests.
  void request_acks(std::uint64_t min_rows, bool is_blocked, Instant now, RunOutbox& out);

 private:
  /// The deltas of one flush.
  struct Batch {
    std::uint64_t last_seq = 0;
    std::uint64_t rows = 0;
  };

  [[nodiscard]] std::vector<PeerId> witnesses(Instant now) const;

  RunContext& run_;
  OriginId origin_ = 0;                 ///< of the deltas in unacknowledged_
  std::deque<Batch> unacknowledged_;    ///< oldest first
  std::uint64_t rows_ = 0;              ///< the sum over unacknowledged_
  std::uint64_t unrequested_rows_ = 0;  ///< published since the last request
  Instant requested_at_{};
};

}  // namespace hogwild::sgd
