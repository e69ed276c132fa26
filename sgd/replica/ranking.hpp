#pragma once

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstdint>
#include <utility>

#include "sgd/replica/ids.hpp"

// One member does each of these tasks for all: creating the run, coordinating its rounds, measuring
// it, finishing it, and uploading its files. Members sort each other by Rank, and the first one,
// the nominee, does a task at once. The next one steps in if it sees no work for
// Timeouts::leader_timeout(), the one after it waits twice as long, and so on.
//
// No member is elected or deposed, because a task may be done twice: of two runs or final records
// one wins, and borders merge. Only a member that would do the task worse must not step in.
// Tests: ranking_test.cpp.

namespace hogwild::sgd {

/// How long members wait for one evaluation, one transfer, or the loading of data.
inline constexpr std::chrono::minutes kTaskTimeout{10};

/// A member's place in the ranking: the smallest comes first. Before a run, all flags are false.
struct LeaderRank {
  bool is_not_record_author = false;  ///< another member made the final record
  bool is_behind = false;       ///< at the end: another member has clearly more updates
  bool is_missing_test = false;
  bool is_missing_train = false;
  bool is_not_coordinator = false;  ///< another member coordinates, and so has the newest state
  std::uint64_t start_time = 0;
  PeerId id = 0;

  friend auto operator<=>(const LeaderRank&, const LeaderRank&) = default;
};

/// The members that come before this one.
class LeaderRanking {
 public:
  explicit LeaderRanking(const LeaderRank& local) : local_(local), leader_(local) {}

  /// Adds another member, which last reported work on a task at `worked_at`.
  void add(const LeaderRank& rank, Instant last_active_at) {
    if (local_ < rank) return;
    ++members_ahead_;
    leader_ = std::min(leader_, rank);
    last_active_at_ = std::max(last_active_at_, last_active_at);
  }

  [[nodiscard]] PeerId leader() const { return leader_.id; }
  /// How many members come before this one.
  [[nodiscard]] int members_ahead() const { return members_ahead_; }
  /// Whether this member has the data that the nominee has.
  [[nodiscard]] bool has_equal_data() const {
    return local_.is_missing_test <= leader_.is_missing_test && local_.is_missing_train <= leader_.is_missing_train;
  }
  /// When one of the members before this one last reported work.
  [[nodiscard]] Instant last_active_at() const { return last_active_at_; }

 private:
  LeaderRank local_;
  LeaderRank leader_;
  int members_ahead_ = 0;
  Instant last_active_at_{};
};

/// Measures how long a task has waited for the members before this one.
class TakeoverTimer {
 public:
  /// Returns true if this member should do the task. Call it on each tick while the task is due.
  /// A member that is not able to do it as well as the nominee assumes that the others work.
  /// `timeout` is the wait for each member ahead that shows no work.
  [[nodiscard]] bool try_take_task(const LeaderRanking& ranking, bool is_capable,
                               std::chrono::nanoseconds timeout, Instant now) {
    // A gap between calls means that a new task is due, or that this process was suspended.
    if (now - std::exchange(polled_at_, now) > timeout / 3) due_at_ = now;
    const Instant last_active_at = std::clamp<Instant>(is_capable ? ranking.last_active_at() : now, due_at_,
                                                  due_at_ + ranking.members_ahead() * kTaskTimeout);
    return now - last_active_at >= ranking.members_ahead() * timeout;
  }
  /// The task is done. The next one has its own time.
  void restart(Instant now) { due_at_ = now; }

 private:
  Instant due_at_{};
  Instant polled_at_{};
};

}  // namespace hogwild::sgd
