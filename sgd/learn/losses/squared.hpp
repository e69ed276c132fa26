#pragma once

#include "sgd/learn/losses/loss_traits.hpp"

namespace hogwild::sgd {

/// The least-squares loss: ½r² for the residual r = score − target.
struct SquaredLoss {
  static constexpr LossTraits kTraits{.name = "squared",
                                      .alias = "squared_error",  // scikit-learn's name
                                      .purpose = "least-squares regression",
                                      .targets = LabelKind::kRegression,
                                      .is_quadratic = true,
                                      .has_linear_gradient = true,
                                      .liblinear_solver = "L2R_L2LOSS_SVR"};

  template <class T>
  [[nodiscard]] constexpr Derivatives<T> evaluate(T target, T score) const {
    const T residual = score - target;
    return {.value = residual * residual / 2, .gradient = residual, .curvature = 1};
  }
};

}  // namespace hogwild::sgd
