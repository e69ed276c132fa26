#pragma once

#include <memory>

#include "daemon/load/training_data.hpp"
#include "sgd/job/exact_finish.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::daemon {

/// Evaluates a model on the test rows. `request` holds the training state, from which `rule`
/// computes the weights, and `spec` describes the run. The final evaluation first runs the exact
/// finish, if `spec` has one. It also computes the training objective, checks for divergence and
/// calibrates probabilities.
///
/// `data` has this node's rows, and may be null. Metrics that need missing rows are left unknown.
/// Makes passes over the rows with `resources`, so do not call it on the network thread.
[[nodiscard]] sgd::EvaluationReport evaluate_state(const sgd::EvaluationRequest& request,
                                                   const sgd::RunSpec& spec,
                                                   const sgd::UpdateRule& rule,
                                                   const TrainingData* data,
                                                   const sgd::FinishOptions& resources);

}  // namespace hogwild::daemon
