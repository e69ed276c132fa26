#pragma once

#include "sgd/learn/losses/loss_traits.hpp"

namespace hogwild::sgd {

/// The width of the Huber loss in SGD and in metrics, in units of Weights::unit. The value was
/// chosen by hand: a narrower loss is more robust to outliers, but learns less from ordinary rows.
inline constexpr float kHuberWidth = 0.5F;

/// The Huber loss: ½r² if the residual r = score − target is at most `width` in magnitude, and
/// width·(|r| − width/2) otherwise. Source: Huber (1964).
struct HuberLoss {
  static constexpr LossTraits kTraits{.name = "huber",
                                      .purpose = "regression that is robust to outliers",
                                      .targets = LabelKind::kRegression,
                                      .width = WidthKind::kResidual,
                                      .liblinear_solver = "L2R_L1LOSS_SVR_DUAL"};

  double width = double{kHuberWidth};

  template <class T>
  [[nodiscard]] constexpr Derivatives<T> evaluate(T target, T score) const {
    const auto limit = static_cast<T>(width);
    const T residual = score - target;
    const T above = residual > -limit ? residual : -limit;
    const T clipped = above < limit ? above : limit;
    return {.value = clipped * (residual - clipped / 2),
            .gradient = clipped,
            .curvature = clipped == residual ? T{1} : T{0}};
  }
};

}  // namespace hogwild::sgd
