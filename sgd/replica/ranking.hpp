#pragma once

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstdint>
#include <utility>

#include "sgd/replica/ids.hpp"

// One member does each of these tasks for all: creating the run, coordinating its rounds, measuring
// it, finishing it, and uploading its files. All members sort each other in the same way, and the
// first one, the nominee, does a task at once. The next one steps in if it sees no work for
// kPatience, the one after it waits twice as long, and so on.
//
// No member is elected or deposed, because two members that do the same task do no harm. Of two
// runs or final records one wins, and borders merge. Tests: ranking_test.cpp.

namespace hogwild::sgd {

/// How long a task waits for each member that shows no work on it.
inline constexpr std::chrono::milliseconds kPatience{1500};
/// How long members wait for one that reports that it works, loads or transfers, and never ends.
inline constexpr std::chrono::minutes kLongestTask{10};

/// A member's place in the ranking: the smallest comes first. Before a run, all flags are false.
struct Rank {
  bool has_not_finished = false;  ///< another member made the final record
  bool lacks_work = false;        ///< at the end: another member has clearly more updates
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
  /// When one of these last reported work.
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
  [[nodiscard]] bool take_turn(const Ranking& ranking, Instant now) {
    // After a longer pause the task is another one, or this process was suspended and heard
    // nothing.
    if (now - std::exchange(asked_at_, now) > kPatience / 3) due_at_ = now;
    const Instant worked_at =
        std::clamp<Instant>(ranking.worked_at(), due_at_, due_at_ + ranking.ahead() * kLongestTask);
    return now - worked_at >= ranking.ahead() * kPatience;
  }
  /// The task is done. The next one has its own time.
  void restart(Instant now) { due_at_ = now; }

 private:
  Instant due_at_{};
  Instant asked_at_{};
};

}  // namespace hogwild::sgd
