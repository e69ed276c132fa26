#pragma once

#include "sgd/learn/losses/loss_traits.hpp"

namespace hogwild::sgd {

/// Returns `gradient`, clipped to ±`limit` if the gradient of LossType grows with the error.
template <class LossType, class T>
[[nodiscard]] constexpr T clip_gradient(T gradient, T limit) {
  if constexpr (!LossType::kTraits.has_linear_gradient) return gradient;
  const T above = gradient > -limit ? gradient : -limit;
  return above < limit ? above : limit;
}

/// Wraps a loss and applies clip_gradient() to it. In evaluate_classes(), each term is clipped
/// separately, so that the steps for the true class and the best competing class remain equal and
/// opposite.
template <class LossType>
struct Clipped : LossType {
  float limit;

  [[nodiscard]] constexpr Derivatives<float> evaluate(float target, float score) const {
    Derivatives<float> result = LossType::evaluate(target, score);
    result.gradient = clip_gradient<LossType>(result.gradient, limit);
    return result;
  }
};

}  // namespace hogwild::sgd
