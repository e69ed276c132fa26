#pragma once

#include "sgd/learn/losses/loss_traits.hpp"
#include "sgd/learn/losses/vector_math.hpp"

namespace hogwild::sgd {

/// The loss of logistic regression: ln(1 + e^−m) for the margin m = target·score.
struct LogisticLoss {
  static constexpr LossTraits kTraits{
      .name = "logistic",
      .purpose = "logistic regression; gives probabilities, but is slower",
      .targets = LabelKind::kClasses,
      .link = Link::kLogit,
      // The curvature is at most 1/4, so this value gives the largest step that never leaves a row
      // further from its optimal margin. With a value of 1, a single epoch would barely change the
      // weights of rare features.
      .initial_denominator = 0.125,
      .liblinear_solver = "L2R_LR"};

  /// Uses ln(1 + e^−m) = max(0, −m) + ln(1 + e^−|m|), whose exponential cannot overflow.
  template <class T>
  [[nodiscard]] constexpr Derivatives<T> evaluate(T target, T score) const {
    const T margin = target * score;
    const T odds = vector_math::exp(margin < 0 ? margin : -margin);
    const T smaller = odds / (1 + odds);  // The probability of the less likely class.
    return {.value = (margin < 0 ? -margin : 0) + vector_math::log1p(odds),
            .gradient = target * (margin > 0 ? -smaller : smaller - 1),
            .curvature = smaller * (1 - smaller)};
  }
};

}  // namespace hogwild::sgd
