#include "sgd/refinement/passes/problem.hpp"

#include <algorithm>

#include "sgd/refinement/passes/pass_layout.hpp"

namespace hogwild::sgd {

// The costs in this file are rough estimates, in multiplications.

// Each nonzero is multiplied twice per output: for the score, and for the gradient.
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
  // A row has its mean number of nonzeros, rounded up, and a 1 for the intercept.
  const std::uint64_t entries = std::min(columns, nonzeros / rows + 2);
  return static_cast<double>(count_head_sums(entries, outputs));
}

}  // namespace hogwild::sgd
