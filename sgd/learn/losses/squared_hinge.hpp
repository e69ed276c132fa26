#pragma once

#include "sgd/learn/losses/loss_traits.hpp"

namespace hogwild::sgd {

/// The loss max(0, 1 − m)² for the margin m = target·score.
struct SquaredHingeLoss {
  static constexpr LossTraits kTraits{
      .name = "squared-hinge",
      .purpose = "linear SVM, more sensitive to outliers",
      .targets = LabelKind::kClasses,
      .width = WidthKind::kCorner,
      .has_linear_gradient = true,
      // Near m = 0, this loss has the same slope and curvature as 2·ℓ(2·m), where ℓ is the logistic
      // loss. Halving the weights requires 4 times the L2 strength, and doubling the loss requires
      // another factor of 2, which gives 8.
      // Test: test_the_squared_hinge_gets_a_lambda_for_its_own_scale.
      .logistic_l2_factor = 8.0,
      .liblinear_solver = "L2R_L2LOSS_SVC_DUAL"};

  /// The smoothing width. It affects only the maximum over classes; see multiclass.hpp.
  double width = 0.0;

  template <class T>
  [[nodiscard]] constexpr Derivatives<T> evaluate(T target, T score) const {
    const T margin = target * score;
    const T gap = margin >= 1 ? 0 : 1 - margin;
    return {.value = gap * gap, .gradient = -2 * target * gap, .curvature = gap > 0 ? T{2} : T{0}};
  }
};

}  // namespace hogwild::sgd
