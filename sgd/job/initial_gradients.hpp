#pragma once

#include <vector>

#include "sgd/data/training/training_rows.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/rule/weights.hpp"

namespace hogwild::sgd {

/// Returns the mean squared gradient of each output at `weights`, raised where the weights need a
/// stronger anchor. See InitialWeights::mean_squared_gradient.
[[nodiscard]] std::vector<double> compute_squared_slopes(const Weights& weights,
                                                         const RunSpec& spec,
                                                         const TrainingRows& rows);

}  // namespace hogwild::sgd
