#include "sgd/learn/rule/update_rule.hpp"

#include <algorithm>
#include <cmath>

namespace hogwild::sgd {

std::vector<float> compute_preconditioner(const std::vector<double>& mean_square,
                                          std::size_t rows) {
  // The floor keeps the result positive for an unused feature. It was chosen by hand as 1 % of the
  // mean square of a feature that has the value 1 in a single row.
  const double floor = 0.01 / static_cast<double>(std::max<std::size_t>(rows, 1));
  std::vector<float> preconditioner(mean_square.size());
  std::transform(mean_square.begin(), mean_square.end(), preconditioner.begin(),
                 [floor](double v) { return static_cast<float>(std::sqrt(std::max(v, floor))); });
  return preconditioner;
}

}  // namespace hogwild::sgd
