#pragma once

// Coordinator election. The coordinator acts on behalf of all members: it creates the run, commits
// synchronous rounds, evaluates the model and creates the final record.
//
// There is no voting. Every member sorts the live members by the same key, CoordinatorRank, and
// treats the first as the coordinator. SWIM reports which members are alive, heartbeats report
// which data each member has, and Election::ranking() combines the two. Before a run exists,
// rank_creator() uses the same key to choose the member that creates the run. All ranks are
// computed in election.cpp.
//
// A coordinator is replaced in two cases:
//
// * SWIM reports that the coordinator has died or left. It drops out of the ranking, and the next
//   member immediately becomes the coordinator.
// * The coordinator is alive but inactive. The second member in the ranking then takes over after
//   Timeouts::coordinator_timeout(), the third after twice that time, and so on. TakeoverTimer
//   implements this for individual tasks, and Rounds::tick_as_follower() for synchronous rounds.
//
// In a synchronous run, a successor may take over only if it has heard from another follower, or if
// no other follower is alive (Rounds::can_reach_others()). The coordinator can also appoint a
// successor. It does so when it is slow, when it is leaving, or when it receives the members'
// reports but not their deltas.
//
// Members with different views of the cluster, for example during a network partition, may elect
// different coordinators. We do not need a quorum to prevent this, because every task can safely be
// done twice: conflicts between runs or final records are resolved deterministically, and round
// commits can be merged. However, a member with less data than the coordinator must not take over
// early, because it would produce a worse result.

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstdint>

#include "sgd/cluster/state/commit_policy.hpp"
#include "sgd/cluster/state/coverage.hpp"

namespace hogwild::sgd {

/// Sort key used to elect the coordinator. Fields are compared in order and the smallest key wins,
/// so setting any flag moves a member down the ranking.
struct CoordinatorRank {
  bool is_not_record_author = false;  ///< True if another member created the final record.
  /// True if the member cannot do the next task: a joiner cannot create a run, and a member without
  /// training rows cannot finalize one.
  bool is_unable = false;
  bool lacks_memory = false;  ///< True if the member has too little memory to lead the refinement.
  /// True if the run has stopped and another member has significantly more updates.
  bool is_behind = false;
  bool is_missing_test = false;   ///< True if the member has no test rows.
  bool is_missing_train = false;  ///< True if the member cannot train.
  bool is_slow = false;           ///< True if the member has proved too slow to coordinate.
  /// In a synchronous run, true for every member except the current coordinator, which is preferred
  /// because it has the newest state.
  bool is_not_incumbent = false;
  std::uint64_t start_time = 0;  ///< When the member's process started. Older members come first.
  PeerId id = 0;                 ///< Breaks ties.

  friend auto operator<=>(const CoordinatorRank&, const CoordinatorRank&) = default;
};

/// Returns the rank of the live member `id` in the election of a run's creator. The oldest member
/// that defines the job wins. All members that define the job would plan the same run.
[[nodiscard]] CoordinatorRank rank_creator(const LocalMember& local, PeerId id);
/// Returns a rank that sorts the live members in the order in which they would succeed the `local`
/// member as the coordinator. The local member comes first.
[[nodiscard]] CoordinatorRank rank_successor(const LocalMember& local, PeerId id);

/// This member's position in the order of succession for the coordinator. Construct it with the
/// local rank, then add() the rank of every other member.
class CoordinatorRanking {
 public:
  /// Creates a ranking that contains only this member, whose sort key is `local`.
  explicit CoordinatorRanking(const CoordinatorRank& local) : local_(local), coordinator_(local) {}

  /// Adds another member with sort key `rank`. `last_active_at` is when that member last reported
  /// working on a coordinator task, such as an evaluation.
  void add(const CoordinatorRank& rank, Instant last_active_at) {
    if (local_ < rank) return;  // Only the members ahead of this member matter.

    ++members_ahead_;
    coordinator_ = std::min(coordinator_, rank);
    last_active_at_ = std::max(last_active_at_, last_active_at);
  }

  /// Returns the member with the smallest rank, which may be this member.
  [[nodiscard]] PeerId coordinator() const { return coordinator_.id; }
  /// Returns the number of members that rank ahead of this member, or 0 if this member is the
  /// coordinator.
  [[nodiscard]] int members_ahead() const { return members_ahead_; }
  /// Returns true if this member has every kind of data (training rows, test rows) that the
  /// coordinator has.
  [[nodiscard]] bool has_equal_data() const {
    return local_.is_missing_test <= coordinator_.is_missing_test &&
           local_.is_missing_train <= coordinator_.is_missing_train;
  }
  /// Returns the last time that any higher-ranked member reported working on a coordinator task.
  [[nodiscard]] Instant last_active_at() const { return last_active_at_; }

 private:
  CoordinatorRank local_;
  CoordinatorRank coordinator_;
  int members_ahead_ = 0;
  Instant last_active_at_{};
};

/// Decides when this member should take over a coordinator task because the higher-ranked members
/// are not doing it.
class TakeoverTimer {
 public:
  /// Returns true if this member should now perform a coordinator task, such as an evaluation. Call
  /// it on every tick while the task is due.
  ///
  /// For the coordinator, it returns true immediately. For a member with n members ahead of it in
  /// `ranking`, it returns true once those members have been inactive for n × `timeout`. Their
  /// activity can postpone the takeover by at most n × kTaskTimeout. Set `is_capable` to false if
  /// this member would produce a worse result. In that case, the takeover is always postponed by
  /// the maximum time.
  [[nodiscard]] bool try_take_task(const CoordinatorRanking& ranking, bool is_capable,
                                   std::chrono::nanoseconds timeout, Instant now) {
    // A gap between calls means that a new task is due, or that this process was suspended.
    if (now - polled_at_ > timeout / 3) due_at_ = now;
    polled_at_ = now;

    // The timeout is measured from the last activity of the higher-ranked members, clamped to
    // [due_at_, activity_limit]. A less capable member treats them as always active.
    const Instant reported_at = is_capable ? ranking.last_active_at() : now;
    const Instant activity_limit = due_at_ + ranking.members_ahead() * kTaskTimeout;
    const Instant last_active_at = std::clamp(reported_at, due_at_, activity_limit);
    return now - last_active_at >= ranking.members_ahead() * timeout;
  }

  /// Records that the previous task was completed at `time`, so that the timeout does not start
  /// before then.
  void restart(Instant time) { due_at_ = std::max(due_at_, time); }

 private:
  Instant due_at_{};     ///< When the current task became due.
  Instant polled_at_{};  ///< When try_take_task() was last called.
};

/// Elects the coordinator of one run, as described at the top of this file.
///
/// Invariant: the winner is never cached, so it always reflects the current membership.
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
  /// Returns true if `member` is the coordinator that this member most recently took over a task
  /// from.
  [[nodiscard]] bool has_bypassed(PeerId member) const { return member == bypassed_coordinator_; }

  /// Records whether this member is too slow to coordinate, or cannot reach a shard. Such a member
  /// ranks behind otherwise equally capable members.
  void set_slow(bool is_slow) { is_slow_ = is_slow; }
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
