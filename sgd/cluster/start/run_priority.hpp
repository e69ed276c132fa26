#pragma once

#include <cstdint>

#include "sgd/cluster/state/run_state.hpp"

namespace hogwild::sgd {

/// Decides between two runs of one job. A run that has reached its goal wins, then a run that is
/// clearly ahead in updates, then a run whose result is exported, then a run whose result is
/// confirmed, and then the run with the lower id.
struct RunPriority {
  /// REQUIRES: `heartbeat` has a running section.
  explicit RunPriority(const Heartbeat& heartbeat);
  /// Describes `own`, which is the run of the `local` member.
  RunPriority(const LocalMember& local, const RunState& own);

  [[nodiscard]] bool wins_over(const RunPriority& other) const;

  RunId run;
  Phase phase;
  std::uint64_t updates;
  bool has_reached_goal;
};

/// Returns true if the `local` member should give up its run `own` for the run of `heartbeat`. Once
/// the member has confirmed a result, it does so only for another result.
[[nodiscard]] bool should_switch_run(const LocalMember& local, const RunState& own,
                                     const Heartbeat& heartbeat);

}  // namespace hogwild::sgd
