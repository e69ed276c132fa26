#pragma once

// Converts between a model and the solver's parameters, which are defined for normalized targets.

#include "sgd/refinement/methods/mean_loss.hpp"
#include "sgd/refinement/solver/fit.hpp"
#include "sgd/refinement/solver/solver_state.hpp"

namespace hogwild::sgd {

/// Returns the intercepts and weights of `model` as a vector of floats or doubles. If any value is
/// not finite, returns a vector of zeros instead.
[[nodiscard]] PassVector to_parameters(const Weights& model, const Problem& problem, bool to_floats,
                                       const ArrayPool& pool = {});

/// Returns the current model of `fit`, with its λ and the number of passes.
[[nodiscard]] Solution to_solution(const Fit& fit);

/// Returns the quadratic approximation of the loss around the minimum of `fit`. A later run with
/// --init uses this approximation in place of the rows. Returns nullopt on overflow. Makes one
/// pass, and releases the memory in `pool`.
[[nodiscard]] std::optional<LossExpansion> expand_loss(Fit& fit, const ArrayPool& pool);

}  // namespace hogwild::sgd
