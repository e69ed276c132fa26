#include "sgd/finish/passes/problem.hpp"

#include <algorithm>

#include "sgd/finish/passes/pass_layout.hpp"

namespace hogwild::sgd {

double ProblemSize::cost_per_row() const {
  constexpr double kCostOfLoss = 30;  // loading the label, an exponential and a logarithm
  return static_cast<double>(outputs) * (2.0 * row_length() + kCostOfLoss);
}

double ProblemSize::pass_cost() const {
  constexpr double kCostPerWeight = 40;  // the vector operations of one step of L-BFGS
  return cost_per_row() * static_cast<double>(rows) +
         kCostPerWeight * static_cast<double>(features * outputs);
}

double ProblemSize::hessian_cost_per_row(std::uint64_t columns) const {
  return static_cast<double>(count_head_sums(std::min(columns, nonzeros / rows + 2), outputs));
}

}  // namespace hogwild::sgd
