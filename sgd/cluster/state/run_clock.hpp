#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "sgd/cluster/replica/replica.hpp"

namespace hogwild::sgd {

/// Measures the wall time of a run from its first update, and the part of it that counts towards
/// --max-time. That part excludes the pauses in which some rows had no reader.
///
/// Invariant: both times are 0 while the replica has no updates, and are never negative.
class RunClock {
 public:
  /// Continues a run that has lasted `elapsed_s`, of which it has paused for `paused_s`. `replica`
  /// must outlive the clock.
  RunClock(const Replica& replica, double elapsed_s, double paused_s, Instant now)
      : replica_(replica),
        entered_at_(now),
        created_at_(now - std::chrono::duration_cast<std::chrono::nanoseconds>(
                              std::chrono::duration<double>(elapsed_s))),
        start_(created_at_),
        paused_s_(paused_s) {}

  /// Holds the clock at zero until training begins. Call it on each tick.
  void hold_until_training(Instant now) {
    if (has_taken_rows_ || has_updates()) return;
    start_ = now;
    paused_s_ = 0;
  }
  /// Records that the local workers have started, even though no updates have been published yet.
  void note_rows_taken() { has_taken_rows_ = true; }
  /// Excludes the last `duration` from active_s().
  void discount_pause(std::chrono::duration<double> duration, Instant now) {
    paused_s_ = std::min(paused_s_ + duration.count(), seconds_between(start_, now));
  }
  /// Records when this member stopped training. Only the first call has an effect.
  void note_stopped(Instant time) {
    if (!stopped_at_s_) stopped_at_s_ = elapsed_s(time);
  }

  [[nodiscard]] double elapsed_s(Instant now) const {
    return has_updates() ? seconds_between(start_, now) : 0;
  }
  /// Returns the time that counts towards --max-time.
  [[nodiscard]] double active_s(Instant now) const {
    return std::max(0.0, elapsed_s(now) - paused_s_);
  }
  [[nodiscard]] double paused_s() const { return paused_s_; }
  /// Returns elapsed_s() at the time when the run stopped. REQUIRES: note_stopped() has been
  /// called.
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
  Instant start_;  ///< The time of the first update.
  double paused_s_;
  bool has_taken_rows_ = false;
  std::optional<double> stopped_at_s_;
};

}  // namespace hogwild::sgd
