#pragma once

#include <memory>

#include "daemon/training/training_data.hpp"
#include "sgd/replica/run_info.hpp"
#include "sgd/replica/run_outbox.hpp"

namespace hogwild::daemon {

/// Measures the state in `request` on the test rows, and on the training rows too if it is final.
/// `data`: the run's rows that this node has, or null. Cost: a pass over them, on `threads`.
[[nodiscard]] sgd::EvaluationReport evaluate_state(const sgd::EvaluationRequest& request,
                                                   const sgd::RunSpec& spec, const sgd::UpdateRule& rule,
                                                   const TrainingData* data, unsigned threads);

}  // namespace hogwild::daemon
