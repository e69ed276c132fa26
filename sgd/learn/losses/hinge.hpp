#pragma once

#include "sgd/learn/losses/loss_traits.hpp"

namespace hogwild::sgd {

/// The loss of a support vector machine: max(0, 1 − m) for the margin m = target·score.
struct HingeLoss {
  static constexpr LossTraits kTraits{
      .name = "hinge",
      .purpose = "linear SVM",
      .targets = LabelKind::kClasses,
      .width = WidthKind::kCorner,
      .is_smooth = false,
      // The factor is deliberately 1. If the signal is weak, a stronger penalty would let the
      // intercept move to ±1, and the model would then always predict the majority class.
      // Test: test_one_node_matches_the_accuracy_of_scikit_learn[hinge-wide].
      .logistic_l2_factor = 1.0,
      .liblinear_solver = "L2R_L1LOSS_SVC_DUAL"};

  /// The smoothing width. For margins within width/2 of 1, a parabola replaces the corner (Chapelle
  /// 2007).
  double width = 0.0;

  /// Evaluates the smoothed hinge loss. Let gap = 1 − m. The loss is 0 if gap ≤ −width/2, equals
  /// gap if gap ≥ width/2, and is (gap + width/2)²/(2·width) in between.
  template <class T>
  [[nodiscard]] constexpr Derivatives<T> evaluate(T target, T score) const {
    const auto half = static_cast<T>(width / 2);
    const auto curvature = static_cast<T>(width > 0.0 ? 1.0 / width : 0.0);
    const T gap = 1 - target * score;

    // `share` is the fraction of the full slope. It rises linearly from 0 to 1 across the smoothed
    // corner.
    const T share = gap <= -half ? 0 : gap < half ? (gap + half) * curvature : 1;
    return {.value = gap < half ? half * share * share : gap,
            .gradient = -target * share,
            .curvature = gap > -half && gap < half ? curvature : 0};
  }
};

}  // namespace hogwild::sgd
