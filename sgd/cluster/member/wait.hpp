#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/member/timeouts.hpp"

// A step of the protocol that cannot go on returns a Wait. StallDetector records the Wait of each
// tick in a WaitTimer, so the explanation and the limit of a wait come from the code that waits.

namespace hogwild::sgd {

/// Says what a member waits for, and from whom.
struct Wait {
  /// The HTTP API reports these values as http::WaitReason, which has the same order.
  enum class Reason : std::uint8_t {
    kOwnData,       ///< This member is loading its data.
    kCluster,       ///< It has --join, and has met none of those members.
    kJob,           ///< No member states a job, or several state different jobs.
    kMoreNodes,     ///< Fewer members than --expect are there.
    kPeers,         ///< Other members have not done their part yet.
    kTransfer,      ///< The state or the rows of the run have not arrived yet.
    kTrainingRows,  ///< No member has the training rows.
  };

  Reason reason;
  /// A phrase that completes "waits for", such as "node-2 to load its data". It quotes no data.
  std::string text;
  /// True if the member goes on by itself in the end, so that it need not give up.
  bool ends_by_itself = false;
  /// The time at which the wait may end without any input. Members in a run tick regularly instead.
  Instant until = Instant::max();
};

/// Returns `wait` with a deadline at the next idle tick, for a wait that may end without any input.
[[nodiscard]] inline Wait with_timer(Wait wait, Instant now) {
  wait.until = now + kIdleTickInterval;
  return wait;
}

/// Returns the wait of a member that is loading its data.
[[nodiscard]] inline Wait wait_for_own_data() {
  return {Wait::Reason::kOwnData, "its data", /*ends_by_itself=*/true};
}

/// Holds a member's current Wait, and measures for how long there has been no progress.
class WaitTimer {
 public:
  /// `timeout` is the value of --join-timeout, if there is one.
  explicit WaitTimer(std::optional<std::chrono::nanoseconds> timeout) : timeout_(timeout) {}

  /// Replaces the current wait. Pass nothing if the member does not wait.
  void set(std::optional<Wait> wait, Instant now) {
    const bool has_same_reason = wait_ && wait && wait->reason == wait_->reason;
    if (!has_same_reason) since_ = now;

    // A new reason alone is no progress, so it does not restart the timeout.
    const bool restarts_timeout = wait && (!wait_ || wait->ends_by_itself != wait_->ends_by_itself);
    if (restarts_timeout) note_progress(now);
    wait_ = std::move(wait);
  }
  /// Restarts the timeout, because the end of the wait has come closer.
  void note_progress(Instant now) { progress_at_ = now; }

  [[nodiscard]] const std::optional<Wait>& current() const { return wait_; }
  [[nodiscard]] bool is_waiting_for(Wait::Reason reason) const {
    return wait_ && wait_->reason == reason;
  }
  /// Returns the time since which the member has waited for the current reason.
  [[nodiscard]] Instant since() const { return since_; }
  [[nodiscard]] Instant progress_at() const { return progress_at_; }
  /// Returns the time at which --join-timeout ends the current wait, unless there is progress.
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
