#pragma once

#include "sgd/learn/losses/log_link.hpp"
#include "sgd/learn/losses/loss_traits.hpp"

namespace hogwild::sgd {

/// Half the Poisson deviance: y·ln(y/μ) − y + μ, for the target y and the rate μ = e^score.
struct PoissonLoss {
  static constexpr LossTraits kTraits{.name = "poisson",
                                      .purpose = "regression for counts, prices and amounts",
                                      .targets = LabelKind::kCounts,
                                      .link = Link::kLog,
                                      .has_exposures = true};

  /// Computes in double precision, because for a large count the loss is a small difference between
  /// large terms.
  template <class T>
  [[nodiscard]] constexpr Derivatives<T> evaluate(T target, T score) const {
    constexpr double kNear = vector_math::kMaxExpRemainderArgument;
    const double count = target;
    const double rate = to_rate(score);
    const double excess = limit_log_rate(score) - vector_math::log(count > 0.0 ? count : 1.0);

    // With excess = ln(μ/y), the loss is μ − y − y·excess. These terms cancel if μ is near y. In
    // that case, the loss is computed as y·(e^excess − 1 − excess).
    const bool is_near = count > 0.0 && excess > -kNear && excess < kNear;
    const double value =
        is_near ? count * vector_math::exp_remainder(excess) : rate - count - count * excess;
    return {.value = static_cast<T>(value),
            .gradient = static_cast<T>(rate - count),
            .curvature = static_cast<T>(rate)};
  }

  /// Returns the curvature at the score that predicts `target` exactly.
  [[nodiscard]] static constexpr double curvature_at_minimum(double target) { return target; }
};

}  // namespace hogwild::sgd
