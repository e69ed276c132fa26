#pragma once

#include "sgd/cluster/state/run_state.hpp"

namespace hogwild::sgd {

/// Starts an evaluation of `state`. The Evaluate command is added to `out` once the sums have been
/// copied, which takes several ticks for a large model. REQUIRES: the evaluator is not busy.
void begin_evaluation(EvaluationKind kind, LocalMember& local, RunState& state, Instant now,
                      RunOutbox& out);

/// Continues copying the sums if begin_evaluation() has started a copy. Call it on every tick.
void continue_evaluation(LocalMember& local, RunState& state, Instant now, RunOutbox& out);

/// Returns true if this member has too little free memory to lead the refinement.
[[nodiscard]] inline bool lacks_memory(const LocalMember& local, const RunState& state) {
  return local.data() && local.data()->memory_bytes < state.refinement_bytes();
}

}  // namespace hogwild::sgd
