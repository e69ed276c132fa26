#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/member/timeouts.hpp"

// A protocol step that cannot proceed returns a Wait. On each tick, StallDetector records the Wait
// in a WaitTimer. This way, the code that is blocked supplies both the explanation and the
// deadline.

namespace hogwild::sgd {

/// Describes what a member is waiting for, and from whom.
struct Wait {
  /// Why the member is waiting. The HTTP API reports it as http::WaitReason, whose values are in
  /// the same order.
  enum class Reason : std::uint8_t {
    kOwnData,       ///< This member is loading its data.
    kCluster,       ///< This member has not reached any of its --join addresses.
    kJob,           ///< No member defines a job, or members define conflicting jobs.
    kMoreNodes,     ///< Fewer than --expect members are present.
    kPeers,         ///< Other members have not completed the current step yet.
    kTransfer,      ///< The run's state or rows have not arrived yet.
    kTrainingRows,  ///< No member has the training rows.
  };

  Reason reason;
  /// Text that completes the phrase "waiting for", such as "node-2 to load its data". It never
  /// contains user data.
  std::string text;
  /// True if the member will eventually proceed on its own, so it does not need to give up.
  bool ends_by_itself = false;
  /// The time at which the wait may end even if no input arrives. Members in a run do not need this
  /// deadline, because they tick regularly.
  Instant until = Instant::max();
};

/// Returns `wait` with its deadline set to the next idle tick. Use this for waits that can end even
/// if no input arrives.
[[nodiscard]] inline Wait with_timer(Wait wait, Instant now) {
  wait.until = now + kIdleTickInterval;
  return wait;
}

/// Returns the Wait used while a member is loading its own data.
[[nodiscard]] inline Wait wait_for_own_data() {
  return {Wait::Reason::kOwnData, "its data", /*ends_by_itself=*/true};
}

/// Holds a member's current Wait, and measures how long there has been no progress.
class WaitTimer {
 public:
  /// `timeout` is the value of --join-timeout, if there is one.
  explicit WaitTimer(std::optional<std::chrono::nanoseconds> timeout) : timeout_(timeout) {}

  /// Replaces the current wait. Pass nullopt if the member is not waiting.
  void set(std::optional<Wait> wait, Instant now) {
    const bool has_same_reason = wait_ && wait && wait->reason == wait_->reason;
    if (!has_same_reason) since_ = now;

    // A change of reason does not count as progress, so it does not restart the timeout.
    const bool restarts_timeout = wait && (!wait_ || wait->ends_by_itself != wait_->ends_by_itself);
    if (restarts_timeout) note_progress(now);
    wait_ = std::move(wait);
  }
  /// Restarts the timeout, because the awaited operation has made progress.
  void note_progress(Instant now) { progress_at_ = now; }

  [[nodiscard]] const std::optional<Wait>& current() const { return wait_; }
  [[nodiscard]] bool is_waiting_for(Wait::Reason reason) const {
    return wait_ && wait_->reason == reason;
  }
  /// Returns when the member started waiting for the current reason.
  [[nodiscard]] Instant since() const { return since_; }
  [[nodiscard]] Instant progress_at() const { return progress_at_; }
  /// Returns when the current wait will exceed --join-timeout if there is no more progress.
  [[nodiscard]] Instant deadline() const {
    return wait_ && timeout_ ? progress_at_ + *timeout_ : Instant::max();
  }

 private:
  std::optional<std::chrono::nanoseconds> timeout_;
  std::optional<Wait> wait_;
  Instant since_{};
  Instant progress_at_{};
};

}  // namespace hogwild::sgd
