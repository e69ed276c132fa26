#include "sgd/cluster/state/evaluation.hpp"

#include <cassert>
#include <utility>

namespace hogwild::sgd {

void begin_evaluation(EvaluationKind kind, LocalMember& local, RunState& state, Instant now,
                      RunOutbox& out) {
  assert(!state.evaluator().is_busy());
  state.evaluator().reserve(kind);
  continue_evaluation(local, state, now, out);
}

void continue_evaluation(LocalMember& local, RunState& state, Instant now, RunOutbox& out) {
  const std::optional<EvaluationKind> kind = state.evaluator().reserved();
  if (!kind) return;

  auto sums = state.try_copy_sums();
  if (!sums) {
    local.ticks().wake_at(now);  // The next tick copies another slice.
    return;
  }

  const RunClock& clock = state.clock();
  const double at_s =
      kind == EvaluationKind::kPeriodic ? clock.elapsed_s(now) : clock.stopped_at_s();
  EvaluationRequest request = state.evaluator().begin(*kind, std::move(sums), at_s);
  request.skips_refinement = local.lifecycle().is_interrupted();
  request.lacks_memory = lacks_memory(local, state);
  out.events.push_back(command::Evaluate{std::move(request), state.refinement().saved()});
}

}  // namespace hogwild::sgd
