#pragma once

// Converts between a model and the parameters of the solver, which belong to normalized targets.

#include <optional>

#include "sgd/learn/rule/solution.hpp"
#include "sgd/refinement/methods/mean_loss.hpp"
#include "sgd/refinement/solver/solver_state.hpp"

namespace hogwild::sgd {

/// Returns the intercepts and weights of `model` as floats or doubles,
/// or zeros if any is not finite.
[[nodiscard]] PassVector to_parameters(const Weights& model, const Problem& problem, bool to_floats,
                                       const ArrayPool& pool = {});

/// Returns the model that has these `parameters`, for a loss of this `width`.
[[nodiscard]] Weights to_weights(const PassVector& parameters, const Problem& problem,
                                 double width);

/// Returns the expansion around `point`, or nullopt if it overflows. `point` is the minimum for the
/// penalties of `state`, and `hessian` is the Hessian there. Both have the `scales` of a MeanLoss.
[[nodiscard]] std::optional<LossExpansion> to_expansion(const LossPoint& point, LossHessian hessian,
                                                        const Problem& problem,
                                                        const SolverState& state,
                                                        const Eigen::VectorXd& scales);

}  // namespace hogwild::sgd
