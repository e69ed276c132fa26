#pragma once

#include "sgd/learn/losses/vector_math.hpp"

namespace hogwild::sgd {

/// Under Link::kLog, larger scores count as this one. Its exponential is about the largest float,
/// and thus the largest target, so sums of losses stay finite.
inline constexpr double kMaxLogRate = 88.7;

/// Returns `score`, limited to kMaxLogRate.
[[nodiscard]] constexpr double limit_log_rate(double score) {
  return score > kMaxLogRate ? kMaxLogRate : score;
}

/// Returns the prediction for a `score` under Link::kLog.
[[nodiscard]] constexpr double to_rate(double score) {
  return vector_math::exp(limit_log_rate(score));
}

}  // namespace hogwild::sgd
