#include "sgd/cluster/start/run_priority.hpp"

#include <algorithm>

#include "sgd/job/stages/outcome.hpp"

namespace hogwild::sgd {

RunPriority::RunPriority(const Heartbeat& heartbeat)
    : run(heartbeat.run),
      phase(heartbeat.phase),
      updates(heartbeat.running.value().updates),
      has_reached_goal(heartbeat.ending && heartbeat.ending->has_reached_goal) {}

RunPriority::RunPriority(const LocalMember& local, const RunState& own)
    : run(own.spec().id),
      phase(local.lifecycle().phase()),
      updates(own.updates()),
      has_reached_goal(
          phase >= Phase::kConfirmed &&
          sgd::has_reached_goal(own.spec(), local.lifecycle().final_record()->run_end())) {
  // A run counts as exported if any of its members has finished. Otherwise a member would go back
  // and forth between two runs that both have a finished member.
  const auto is_done = [](const Peer& peer) { return peer.heartbeat.phase == Phase::kDone; };
  if (phase == Phase::kConfirmed && local.peers().any_in_run(is_done)) phase = Phase::kDone;
}

bool RunPriority::wins_over(const RunPriority& other) const {
  if (has_reached_goal != other.has_reached_goal) return has_reached_goal;
  if (is_clearly_ahead(updates, other.updates)) return true;
  if (is_clearly_ahead(other.updates, updates)) return false;

  const bool has_any_result = std::max(phase, other.phase) >= Phase::kConfirmed;
  if (has_any_result && phase != other.phase) return phase > other.phase;
  return run < other.run;
}

bool should_switch_run(const LocalMember& local, const RunState& own, const Heartbeat& heartbeat) {
  const bool is_rival =
      heartbeat.running && heartbeat.run != own.spec().id && heartbeat.job_key == own.job_key();
  if (!is_rival) return false;

  const bool has_result = local.lifecycle().phase() >= Phase::kConfirmed;
  if (has_result && heartbeat.phase < Phase::kConfirmed) return false;
  return RunPriority(heartbeat).wins_over(RunPriority(local, own));
}

}  // namespace hogwild::sgd
