#pragma once

#include <cstdint>

#include "sgd/cluster/state/run_state.hpp"

namespace hogwild::sgd {

/// Decides between two runs of one job. A run that has reached its goal wins, then a run that is
/// clearly ahead in updates, then a run that has ended early, then the run with the lower id.
struct RunPriority {
  /// REQUIRES: `heartbeat` has a running section.
  explicit RunPriority(const Heartbeat& heartbeat)
      : run(heartbeat.run),
        phase(heartbeat.phase),
        updates(heartbeat.running.value().updates),
        has_reached_goal(heartbeat.ending && heartbeat.ending->has_reached_goal) {}
  /// REQUIRES: this member has not confirmed a result.
  RunPriority(const RunState& own, Phase own_phase)
      : run(own.spec().id), phase(own_phase), updates(own.updates()) {}

  RunId run;
  Phase phase;
  std::uint64_t updates;
  bool has_reached_goal = false;

  [[nodiscard]] bool wins_over(const RunPriority& other) const {
    if (has_reached_goal != other.has_reached_goal) return has_reached_goal;
    if (is_clearly_ahead(updates, other.updates)) return true;
    if (is_clearly_ahead(other.updates, updates)) return false;

    const bool is_finished = phase >= Phase::kConfirmed;
    const bool is_other_finished = other.phase >= Phase::kConfirmed;
    if (is_finished != is_other_finished) return is_finished;
    return run < other.run;
  }
};

}  // namespace hogwild::sgd
