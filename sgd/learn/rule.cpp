#include "sgd/learn/rule.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>

namespace hogwild::sgd {

std::vector<float> metric_of(const std::vector<double>& mean_square, std::size_t rows) {
  const double floor = 0.01 / static_cast<double>(std::max<std::size_t>(rows, 1));
  std::vector<float> metric(mean_square.size());
  std::transform(mean_square.begin(), mean_square.end(), metric.begin(),
                 [floor](double v) { return static_cast<float>(std::sqrt(std::max(v, floor))); });
  return metric;
}

std::optional<std::uint32_t> best_candidate(std::span<const double> losses,
                                            std::span<const double> lambda) {
  assert(losses.size() == lambda.size());
  std::optional<std::uint32_t> best;
  for (std::uint32_t i = 0; i < losses.size(); ++i) {
    if (!std::isfinite(losses[i])) continue;
    if (!best || losses[i] < losses[*best] ||
        (losses[i] == losses[*best] && lambda[i] > lambda[*best])) {
      best = i;
    }
  }
  return best;
}

}  // namespace hogwild::sgd
