#pragma once

// The election of the coordinator. The coordinator creates the run, commits synchronous rounds,
// evaluates the model and creates the final record, on behalf of all members.
//
// There are no votes. Every member sorts the live members by the same key, CoordinatorRank, and the
// first member is the coordinator. SWIM reports which members are alive, and their heartbeats
// report which data they have. Election::ranking() combines the two. Before a run exists, Bootstrap
// uses the same key to choose its creator.
//
// A coordinator is replaced in two ways:
//
// * SWIM reports that it has died or left. It drops out of the ranking, so the next member becomes
//   the coordinator immediately.
// * It stays alive but shows no activity. The second member then takes over after
//   Timeouts::coordinator_timeout(), the third after twice that time, and so on. TakeoverTimer
//   does this for single tasks, and Rounds::tick_as_follower() for synchronous rounds.
//
// In synchronous rounds, a successor must also have heard from another follower, if any is alive
// (Rounds::can_reach_others()). A coordinator of rounds can also name its successor. It does so if
// it is slow, if it leaves, or if it receives the members' reports but not their deltas.
//
// Members with different views, as in a network partition, may elect different coordinators. No
// quorum is needed to prevent this, because it is safe to do a task twice: conflicts between runs
// or final records are resolved deterministically, and round commits merge. However, a member with
// less data than the coordinator must not take over early, because its result would be worse.

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstdint>

#include "sgd/cluster/state/commit_policy.hpp"
#include "sgd/cluster/state/coverage.hpp"

namespace hogwild::sgd {

/// The sort key by which the coordinator is elected. Fields are compared in order, and the member
/// with the smallest key wins. Each flag is therefore a drawback.
struct CoordinatorRank {
  bool is_not_record_author = false;  ///< True if another member created the final record.
  /// True if the member cannot do the next task: a joiner cannot create a run, and a member without
  /// training rows cannot finalize one.
  bool is_unable = false;
  bool lacks_memory = false;  ///< True if the member is too small to lead the refinement.
  /// True if the run has stopped and another member has clearly more updates.
  bool is_behind = false;
  bool is_missing_test = false;   ///< True if the member has no test rows.
  bool is_missing_train = false;  ///< True if the member cannot train.
  /// True if the run has stopped, and the member has proved too slow to lead the refinement.
  bool is_slow = false;
  /// True in a synchronous run unless the member coordinates. The coordinator has the newest state.
  bool is_not_incumbent = false;
  std::uint64_t start_time = 0;  ///< When the member's process started. Older members come first.
  PeerId id = 0;                 ///< Breaks ties.

  friend auto operator<=>(const CoordinatorRank&, const CoordinatorRank&) = default;
};

/// This member's position in the order of succession for the coordinator. Construct it with the
/// local rank, then add() the rank of every other member.
class CoordinatorRanking {
 public:
  /// Creates a ranking that contains only this member, whose sort key is `local`.
  explicit CoordinatorRanking(const CoordinatorRank& local) : local_(local), coordinator_(local) {}

  /// Adds another member with the sort key `rank`. It last reported work on a coordinator's task
  /// (such as an evaluation) at `last_active_at`.
  void add(const CoordinatorRank& rank, Instant last_active_at) {
    if (local_ < rank) return;  // Only the members ahead of this member matter.

    ++members_ahead_;
    coordinator_ = std::min(coordinator_, rank);
    last_active_at_ = std::max(last_active_at_, last_active_at);
  }

  /// Returns the member with the smallest rank, which may be this member.
  [[nodiscard]] PeerId coordinator() const { return coordinator_.id; }
  /// Returns the number of members before this member in the order of succession for the
  /// coordinator; 0 if this member leads.
  [[nodiscard]] int members_ahead() const { return members_ahead_; }
  /// Returns true if this member has test and training rows wherever the coordinator has them.
  [[nodiscard]] bool has_equal_data() const {
    return local_.is_missing_test <= coordinator_.is_missing_test &&
           local_.is_missing_train <= coordinator_.is_missing_train;
  }
  /// Returns the last time at which a member before this one in the order of succession reported
  /// work on a coordinator's task.
  [[nodiscard]] Instant last_active_at() const { return last_active_at_; }

 private:
  CoordinatorRank local_;
  CoordinatorRank coordinator_;
  int members_ahead_ = 0;
  Instant last_active_at_{};
};

/// Decides when this member takes over a coordinator task that the members ahead
/// of it leave undone.
class TakeoverTimer {
 public:
  /// Returns true if this member should now do a task that one member does for all, such as an
  /// evaluation. Call it on every tick while the task is due.
  ///
  /// `ranking` gives the members ahead of this one in the order of succession. The coordinator has
  /// none, and gets true at once. Other members get true when the members ahead have been inactive
  /// for `timeout` per member ahead. Activity defers this by at most kTaskTimeout per member ahead.
  /// If `is_capable` is false, this member would do the task worse, and always waits that maximum.
  [[nodiscard]] bool try_take_task(const CoordinatorRanking& ranking, bool is_capable,
                                   std::chrono::nanoseconds timeout, Instant now) {
    // A gap between calls means that a new task is due, or that this process was suspended.
    if (now - polled_at_ > timeout / 3) due_at_ = now;
    polled_at_ = now;

    // The wait counts from the last activity of the members ahead, but only from activity between
    // due_at_ and activity_limit. A less capable member treats them as always active.
    const Instant reported_at = is_capable ? ranking.last_active_at() : now;
    const Instant activity_limit = due_at_ + ranking.members_ahead() * kTaskTimeout;
    const Instant last_active_at = std::clamp(reported_at, due_at_, activity_limit);
    return now - last_active_at >= ranking.members_ahead() * timeout;
  }

  /// Lets the wait begin no earlier than `time`, at which the previous task was done.
  void restart(Instant time) { due_at_ = std::max(due_at_, time); }

 private:
  Instant due_at_{};     ///< The time since which the current task has been due.
  Instant polled_at_{};  ///< The last call of try_take_task().
};

/// Elects the coordinator of one run, as described at the top of this file.
///
/// Invariant: the winner is never stored, so it always follows the current membership.
class Election {
 public:
  /// All arguments must outlive this object.
  Election(const LocalMember& local, const RunState& state, const Coverage& coverage,
           const CommitPolicy& commits)
      : local_(local), state_(state), coverage_(coverage), commits_(commits) {}

  /// Ranks this member and all live members that hold the run's state and have sent a heartbeat
  /// since `seen_since`. Takes O(members) time.
  [[nodiscard]] CoordinatorRanking ranking(Instant seen_since = {}) const;

  /// Returns true if this member should do a coordinator task now; see TakeoverTimer. Call it on
  /// every tick while the task is due. A takeover adds a warning to `out`, once per coordinator.
  [[nodiscard]] bool try_take_task(Instant now, RunOutbox& out);
  /// Postpones a takeover, because another member has done the task.
  void note_task_done(Instant now) { takeover_timer_.restart(now); }
  /// Returns true if this member's most recent takeover was from `member`.
  [[nodiscard]] bool has_bypassed(PeerId member) const { return member == bypassed_coordinator_; }

  /// Records that this member is too slow to lead the refinement, or cannot reach a shard. Once
  /// training has stopped, it then ranks behind equally capable members.
  void note_slow() { is_slow_ = true; }
  [[nodiscard]] bool is_slow() const { return is_slow_; }

 private:
  struct Candidate;
  [[nodiscard]] CoordinatorRank rank(const Candidate& member, std::uint64_t highest_updates) const;

  const LocalMember& local_;
  const RunState& state_;
  const Coverage& coverage_;
  const CommitPolicy& commits_;
  TakeoverTimer takeover_timer_;
  PeerId bypassed_coordinator_ = 0;
  bool is_slow_ = false;
};

}  // namespace hogwild::sgd
