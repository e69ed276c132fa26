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
inline constexpr std::chrono::minutes kLongestTask{10};

/// A member's place in the ranking: the smallest comes first. Before a run, all flags are false.
struct Rank {
  bool is_not_finisher = false;  ///< another member made the final record
  bool lacks_work = false;       ///< at the end: another member has clearly more updates
  bool lacks_test = false;
  bool lacks_train = false;
  bool is_led = false;  ///< another member coordinates, and so has the newest state
  std::uint64_t start_time = 0;
  PeerId id = 0;

  friend auto operator<=>(const Rank&, const Rank&) = default;
};

/// The members that come before this one.
class Ranking {
 public:
  explicit Ranking(const Rank& own) : own_(own), first_(own) {}

  /// Adds another member, which last reported work on a task at `worked_at`.
  void add(const Rank& rank, Instant worked_at) {
    if (own_ < rank) return;
    ++ahead_;
    first_ = std::min(first_, rank);
    worked_at_ = std::max(worked_at_, worked_at);
  }

  [[nodiscard]] PeerId nominee() const { return first_.id; }
  /// How many members come before this one.
  [[nodiscard]] int ahead() const { return ahead_; }
  /// Whether this member has the data that the nominee has.
  [[nodiscard]] bool has_equal_data() const {
    return own_.lacks_test <= first_.lacks_test && own_.lacks_train <= first_.lacks_train;
  }
  /// When one of the members before this one last reported work.
  [[nodiscard]] Instant worked_at() const { return worked_at_; }

 private:
  Rank own_;
  Rank first_;
  int ahead_ = 0;
  Instant worked_at_{};
};

/// Measures how long a task has waited for the members before this one.
class TaskTimer {
 public:
  /// Returns true if this member should do the task. Call it on each tick while the task is due.
  /// A member that is not able to do it as well as the nominee assumes that the others work.
  /// `timeout` is the wait for each member ahead that shows no work.
  [[nodiscard]] bool take_turn(const Ranking& ranking, bool is_able,
                               std::chrono::nanoseconds timeout, Instant now) {
    // A gap between calls means that a new task is due, or that this process was suspended.
    if (now - std::exchange(asked_at_, now) > timeout / 3) due_at_ = now;
    const Instant worked_at = std::clamp<Instant>(is_able ? ranking.worked_at() : now, due_at_,
                                                  due_at_ + ranking.ahead() * kLongestTask);
    return now - worked_at >= ranking.ahead() * timeout;
  }
  /// The task is done. The next one has its own time.
  void restart(Instant now) { due_at_ = now; }

 private:
  Instant due_at_{};
  Instant asked_at_{};
};

}  // namespace hogwild::sgd
