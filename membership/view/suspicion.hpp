#pragma once

#include <algorithm>
#include <cstdint>

#include "membership/types/time.hpp"

namespace hogwild::membership {

/// Estimates whether this node itself is slow, as a score from 0 (healthy) to kMaxScore, and
/// lengthens timeouts accordingly. Otherwise a slow node would accuse healthy members.
///
/// Source: Lifeguard, LHA-Probe.
class LocalHealth {
 public:
  /// The saturation limit S of the Lifeguard paper.
  static constexpr std::uint32_t kMaxScore = 8;

  /// Raises the score by one, up to kMaxScore, after a sign that this node is slow.
  void record_failure() { score_ = std::min(kMaxScore, score_ + 1); }
  /// Lowers the score by one, down to 0, after a successful probe.
  void record_success() {
    if (score_ > 0) --score_;
  }
  /// Returns the estimate of this node's slowness, from 0 (healthy) to kMaxScore.
  [[nodiscard]] std::uint32_t score() const { return score_; }
  /// Sets the time that a typical round trip spends in queues. All scaled timeouts grow with it.
  void set_queueing_delay(Duration delay) { queueing_delay_ = delay; }
  [[nodiscard]] Duration queueing_delay() const { return queueing_delay_; }
  /// Returns the timeout for one round trip, given the timeout `time` of a healthy node: `time` ×
  /// (1 + slowness score), plus twice the queueing delay.
  [[nodiscard]] Duration scale_timeout(Duration time) const {
    return time * (1 + score_) + 2 * queueing_delay_;
  }
  /// Returns the timeout for a wait of several round trips, given the timeout `time` of a healthy
  /// node: `time` × (1 + slowness score / 4), plus four times the queueing delay.
  [[nodiscard]] Duration scale_long_timeout(Duration time) const {
    return time * (4 + score_) / 4 + 4 * queueing_delay_;
  }

 private:
  std::uint32_t score_ = 0;
  Duration queueing_delay_{0};
};

/// If a timer fires more than this late, the node was stalled, and a response may be waiting in its
/// sockets. The timeout is then extended instead of declaring the member dead.
inline constexpr Duration kMaxTimerLateness = std::chrono::milliseconds(250);

/// Computes the deadline by which a suspect (a member that failed a probe) must announce that it is
/// alive, or be declared dead.
///
/// The timeout starts at a maximum, and falls to a minimum with the logarithm of the number of
/// independent accusers. cap_deadline() can shorten it further, and postpone() overrides both.
/// Source: Lifeguard, LHA-Suspicion.
class Suspicion {
 public:
  /// The range of the time that a suspect has to respond, and the number of accusers that shortens
  /// it from the maximum to the minimum.
  struct Limits {
    Duration min_timeout{0};
    Duration max_timeout{0};
    std::uint32_t confirmations = 0;  ///< Accusers besides the first that give min_timeout.
  };

  Suspicion(Instant start, Limits limits) : start_(start), limits_(limits) {}

  /// Returns the time at which the suspicion began.
  [[nodiscard]] Instant start() const { return start_; }
  /// Returns the time at which the suspect is declared dead unless it refutes the suspicion.
  [[nodiscard]] Instant deadline() const;
  /// Returns the timeout that applies with a single accuser.
  [[nodiscard]] Duration max_timeout() const { return limits_.max_timeout; }
  /// Lowers the number of additional accusers that shortens the timeout to its minimum, for
  /// clusters with too few alive members to provide more. Never raises it.
  void limit_confirmations(std::uint32_t confirmations);
  /// Records that `accusers` members in total have failed to reach the suspect. More accusers
  /// shorten the timeout. Never lowers the count.
  void set_accusers(std::uint32_t accusers);
  /// Makes the suspicion expire no later than `deadline`, unless postpone() extends it.
  void cap_deadline(Instant deadline);
  /// Ensures that the suspicion does not expire before `deadline`, regardless of accusers and caps.
  void postpone(Instant deadline);

 private:
  Instant start_;
  Limits limits_;
  std::uint32_t accusers_ = 1;
  Instant latest_deadline_ = kNever;
  Instant earliest_deadline_ = Instant::min();
};

}  // namespace hogwild::membership
