#pragma once

// Keeps the numbers of single rows out of the statistics that a model stores for --init.
//
// In a cross of a category with a number, the value of a cell is the row's number. So if the
// category occurs once, each statistic of its cell is that number. Erasing the statistic is not
// enough, because the total minus the other cells restores it. Instead, the rarest levels of the
// cross form a pool of at least three rows, and each gets the pool's mean and variance.
// hessian_pooling.hpp does the same for the dense part of the Hessian.

#include "sgd/job/run_spec.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// Pools the moments, the sketches and the diagonal of the Hessian of such cells in the `state` of
/// the run `spec`, which has ended with `weights`. The result is the same on all nodes.
void pool_rare_slopes(const RunSpec& spec, const Weights& weights, TrainingState& state);

}  // namespace hogwild::sgd
