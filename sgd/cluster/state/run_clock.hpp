#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "sgd/cluster/replica/replica.hpp"

namespace hogwild::sgd {

/// Measures the training time of a run, for --max-time and the learning curve. The time counts from
/// the first update, and excludes pauses in which the run could not make progress.
///
/// Invariant: elapsed_s() is 0 while the replica has no updates, and pauses never make it negative.
class RunClock {
 public:
  /// Continues a run that has already trained for `elapsed_s`. `replica` must outlive the clock.
  RunClock(const Replica& replica, double elapsed_s, Instant now)
      : replica_(replica),
        entered_at_(now),
        created_at_(now - std::chrono::duration_cast<std::chrono::nanoseconds>(
                              std::chrono::duration<double>(elapsed_s))),
        start_(created_at_) {}

  /// Holds the clock at zero until training begins. Call it on each tick.
  void hold_until_training(Instant now) {
    if (!has_taken_rows_ && !has_updates()) start_ = now;
  }
  /// Records that the local workers have started, even though no updates have been published yet.
  void note_rows_taken() { has_taken_rows_ = true; }
  /// Excludes the last `duration` from the training time.
  void discount_pause(std::chrono::nanoseconds duration, Instant now) {
    start_ = std::min(now, start_ + duration);
  }
  /// Records when this member stopped training. Only the first call has an effect.
  void note_stopped(Instant time) {
    if (!stopped_at_s_) stopped_at_s_ = elapsed_s(time);
  }

  [[nodiscard]] double elapsed_s(Instant now) const {
    return has_updates() ? seconds_between(start_, now) : 0;
  }
  /// Returns the training time when the run stopped. REQUIRES: note_stopped() has been called.
  [[nodiscard]] double stopped_at_s() const { return stopped_at_s_.value(); }
  /// Returns when this member entered the run.
  [[nodiscard]] Instant entered_at() const { return entered_at_; }
  /// Returns the time at which the run was created. On a joiner, the result is an estimate and is
  /// slightly later than the true time.
  [[nodiscard]] Instant created_at() const { return created_at_; }

 private:
  [[nodiscard]] bool has_updates() const { return replica_.sums().updates() > 0; }

  const Replica& replica_;
  Instant entered_at_;
  Instant created_at_;
  Instant start_;  ///< Time of the first update, moved forward by each pause.
  bool has_taken_rows_ = false;
  std::optional<double> stopped_at_s_;
};

}  // namespace hogwild::sgd
