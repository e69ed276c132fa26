#include "sgd/learn/solver/problem_size.hpp"

#include <algorithm>

namespace hogwild::sgd {

double ProblemSize::pass_cost() const {
  constexpr std::uint64_t kCostOfLoss = 30;        // an exponential and a logarithm
  constexpr std::uint64_t kCostPerParameter = 40;  // the vector operations of one L-BFGS step
  return static_cast<double>(outputs) *
         static_cast<double>(2 * nonzeros + kCostOfLoss * rows + kCostPerParameter * features);
}

std::uint64_t ProblemSize::head_features() const {
  if (is_small()) return features;
  return std::max<std::uint64_t>(1, kMaxSmallModelParameters / 4 / outputs) - 1;
}

std::uint64_t ProblemSize::hessian_rows() const {
  constexpr double kNegligibleCost = 3e7;
  constexpr std::uint64_t kMinRowsPerParameter = 8;
  const double affordable = std::max(kNegligibleCost, pass_cost()) / hessian_cost_per_row();
  return std::min(rows, std::max(kMinRowsPerParameter * (head_features() + 1) * outputs,
                                 static_cast<std::uint64_t>(affordable)));
}

double ProblemSize::hessian_cost() const {
  const auto head = static_cast<double>((head_features() + 1) * outputs);
  return static_cast<double>(hessian_rows()) * hessian_cost_per_row() + head * head * head / 6.0 +
         pass_cost();
}

double ProblemSize::hessian_cost_per_row() const {
  const std::uint64_t entries = 1 + std::min(head_features(), nonzeros / rows + 1);
  return static_cast<double>(triangle_size(entries) * triangle_size(outputs));
}

}  // namespace hogwild::sgd
