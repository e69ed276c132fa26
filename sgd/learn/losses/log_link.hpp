#pragma once

#include "sgd/learn/losses/vector_math.hpp"

namespace hogwild::sgd {

/// The maximum score for Link::kLog; larger scores are clamped. The limit keeps sums of losses
/// finite. Its exponential is roughly the largest float, which is also the largest possible target.
inline constexpr double kMaxLogRate = 88.7;

/// Returns `score`, capped at kMaxLogRate.
[[nodiscard]] constexpr double limit_log_rate(double score) {
  return score > kMaxLogRate ? kMaxLogRate : score;
}

/// Returns the prediction for a `score` under Link::kLog.
[[nodiscard]] constexpr double to_rate(double score) {
  return vector_math::exp(limit_log_rate(score));
}

}  // namespace hogwild::sgd
