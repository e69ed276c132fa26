#pragma once

// A pass of a large model sends a vector of weights down a tree of members, and vectors of sums
// back up. These functions round such vectors so that they take half of the bytes; see
// sgd/refinement/passes/sparse_floats.hpp.
//
// Rounding is used only where its error is far below the solver's tolerance: for sparse rows, and
// if the solver stops at a gain that predictions would not show. A repeatable run is never rounded,
// because its totals would depend on the coordinator, whose own sums are exact. The solver keeps
// the exact weights, so the final model is not rounded either.

#include "sgd/base/array_pool.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/refinement/passes/pass_request.hpp"

namespace hogwild::sgd {

/// Rounds the weights of `request`, a pass of the run `spec`, if that is certain not to disturb the
/// solver. `rule` is spec.rule(). Takes O(weights) time.
///
/// Only the logistic loss allows this. The residuals of a regression, and the corner of a hinge,
/// may be smaller than the error of the scores.
void round_pass_weights(PassRequest& request, const RunSpec& spec, const UpdateRule& rule,
                        const ArrayPool& pool);

/// Rounds the vectors of `sums`, the answer to `request` for some rows, if the run allows that.
/// Takes O(weights) time.
void round_pass_sums(PassSums& sums, const PassRequest& request, const RunSpec& spec,
                     const UpdateRule& rule, const ArrayPool& pool);

}  // namespace hogwild::sgd
