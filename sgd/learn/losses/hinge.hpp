#pragma once

#include "sgd/learn/losses/loss_traits.hpp"

namespace hogwild::sgd {

/// The loss of a support vector machine: max(0, 1 − m) for the margin m = target·score.
struct HingeLoss {
  static constexpr LossTraits kTraits{.name = "hinge",
                                      .purpose = "linear SVM",
                                      .targets = LabelKind::kClasses,
                                      .width = WidthKind::kCorner,
                                      .is_smooth = false,
                                      .liblinear_solver = "L2R_L1LOSS_SVC_DUAL"};

  /// A parabola replaces the corner for the margins within width/2 of 1 (Chapelle 2007).
  double width = 0.0;

  template <class T>
  [[nodiscard]] constexpr Derivatives<T> evaluate(T target, T score) const {
    const auto half = static_cast<T>(width / 2);
    const auto curvature = static_cast<T>(width > 0.0 ? 1.0 / width : 0.0);
    const T gap = 1 - target * score;
    const T share = gap <= -half ? 0 : gap < half ? (gap + half) * curvature : 1;
    return {.value = gap < half ? half * share * share : gap,
            .gradient = -target * share,
            .curvature = gap > -half && gap < half ? curvature : 0};
  }
};

}  // namespace hogwild::sgd
