#include "sgd/learn/solver/problem.hpp"

#include <algorithm>
#include <cmath>

namespace hogwild::sgd {

double ProblemSize::pass_cost() const {
  constexpr std::uint64_t kCostOfLoss = 30;        // an exponential and a logarithm
  constexpr std::uint64_t kCostPerParameter = 40;  // the vector operations of one L-BFGS step
  return static_cast<double>(outputs) *
         static_cast<double>(2 * nonzeros + kCostOfLoss * rows + kCostPerParameter * features);
}

double ProblemSize::relative_cost() const {
  constexpr double kCostlyPass = 3e7;  // multiplications, which take about 20 ms
  return std::clamp(pass_cost() / kCostlyPass, 0.01, 1.0);
}

// Cheap passes go on far beyond what predictions show.
double ProblemSize::min_gain() const { return kInvisibleGain * std::pow(relative_cost(), 3); }

bool ProblemSize::uses_floats() const { return !is_small() && is_costly(); }

std::size_t ProblemSize::recorded_steps() const {
  constexpr std::size_t kManyParameters = 100'000;
  return parameters() < kManyParameters ? 10 : 4;
}

std::uint64_t ProblemSize::diagonal_rows() const {
  constexpr std::uint64_t kFewRows = 100'000;
  if (is_small()) return has_exact_hessian() ? 0 : rows;
  // The features that a sample misses are so rare that λ makes up most of their curvature.
  return std::max(kFewRows, rows / 4);
}

std::uint64_t ProblemSize::head_columns() const {
  constexpr std::uint64_t kMaxOutputs = 32;
  if (is_small()) return features + 1;
  return outputs <= kMaxOutputs ? kMaxSmallModelParameters / 4 / outputs : 0;
}

std::uint64_t ProblemSize::hessian_rows() const {
  constexpr double kNegligibleCost = 3e7;
  constexpr std::uint64_t kMinRowsPerParameter = 8;
  if (head_columns() == 0) return 0;
  const double affordable =
      (is_small() ? std::max(kNegligibleCost, pass_cost()) : pass_cost() / 8) /
      hessian_cost_per_row();
  return std::min(rows, std::max(kMinRowsPerParameter * head_columns() * outputs,
                                 static_cast<std::uint64_t>(affordable)));
}

double ProblemSize::hessian_cost() const {
  const auto head = static_cast<double>(head_columns() * outputs);
  return static_cast<double>(hessian_rows()) * hessian_cost_per_row() + head * head * head / 6.0 +
         pass_cost();
}

double ProblemSize::hessian_cost_per_row() const {
  const std::uint64_t entries = std::min(head_columns(), nonzeros / rows + 2);
  return static_cast<double>(triangle_size(entries) * triangle_size(outputs));
}

std::uint64_t estimate_solver_bytes(const ProblemSize& size) {
  constexpr std::uint64_t kVectors = 18;  // Three points with gradients, a step, and the sums.
  constexpr std::uint64_t kCovariancePerFeature = 6 * 64;
  const std::uint64_t head = size.head_columns() * size.outputs;
  return sizeof(double) *
         ((kVectors + size.recorded_steps()) * size.parameters() + 4 * head * head +
          (size.is_dense() ? kCovariancePerFeature * size.features : 0));
}

}  // namespace hogwild::sgd
