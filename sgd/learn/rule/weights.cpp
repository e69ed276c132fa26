#include "sgd/learn/rule/weights.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <limits>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

// Computes the model from the replicated integers, by dual averaging. S_j is the sum of weight j's
// negative gradients, t counts the trained rows ("updates") by their decay factors, 1/δ is the
// first step size, and G is the norm of all gradients so far, as in AdaGrad:
//
//     w_j = soft(S_j, λ₁·t) / (δ + λ·t + preconditioner_j·G),  soft(z, τ) = sign(z)·max(0, |z| − τ)
Weights compute_weights(const SumsSnapshot& snapshot, const UpdateRule& rule) {
  const std::size_t outputs =
      (snapshot.scalars.size() - SumsLayout::kCommonScalars) / SumsLayout::kScalarsPerOutput;
  assert(snapshot.sums.size() == rule.pattern.size(rule.feature_count(), outputs));
  const auto scalar = [&](std::uint32_t cell) {
    return static_cast<double>(snapshot.scalars[cell]);
  };

  const double weighted_updates =
      to_weighted_updates(scalar(SumsLayout::kUpdatesCell), scalar(SumsLayout::kDiscountCell));
  const double denominator = rule.denominator(weighted_updates);  // δ + λ·t
  const double threshold = rule.threshold(weighted_updates);      // λ₁·t

  // Read each output's gradient norm G, and its intercept, which is stored multiplied by G.
  std::vector<double> gradient_norm(outputs);
  Weights weights{.w = {}, .unit = rule.target.unit, .pattern = rule.pattern};
  weights.bias.resize(outputs);
  for (std::uint32_t c = 0; c < outputs; ++c) {
    gradient_norm[c] = to_gradient_norm(scalar(SumsLayout::gradient_norm_cell(c)));
    const double bias = scalar(SumsLayout::bias_cell(c)) * kBiasUnit / gradient_norm[c];
    weights.bias[c] = rule.target.centre + rule.target.unit * bias;
  }

  // Compute the weights, in the unit of the targets.
  reserve_large(weights.w, snapshot.sums.size());
  weights.w.resize(snapshot.sums.size());
  const auto compute = [&, unit = rule.target.unit](std::size_t j, std::size_t i, std::size_t c) {
    double sum = static_cast<double>(snapshot.sums[i]) * kSumUnit;
    if (threshold > 0.0) sum = std::copysign(std::max(std::abs(sum) - threshold, 0.0), sum);
    weights.w[i] = unit * sum / (denominator + double{rule.preconditioner[j]} * gradient_norm[c]);
  };
  if (outputs == 1) {  // A separate loop, so that it is vectorized across the features.
    for (std::size_t j = 0; j < rule.preconditioner.size(); ++j) compute(j, j, 0);
    return weights;
  }
  for (std::size_t j = 0; j < rule.preconditioner.size(); ++j) {
    weights.row(j).for_each([&](std::size_t i, std::uint32_t c) { compute(j, i, c); });
  }
  return weights;
}

std::vector<double> widen(std::span<const float> values, double factor) {
  std::vector<double> products;
  reserve_large(products, values.size());
  products.assign(values.begin(), values.end());
  for (double& product : products) product *= factor;
  return products;
}

std::optional<std::vector<float>> try_narrow(std::span<const double> values, double factor) {
  constexpr double kMax = std::numeric_limits<float>::max();
  const double inverse = 1.0 / factor;
  std::vector<float> floats;
  reserve_large(floats, values.size());
  for (const double value : values) {
    const auto narrowed = static_cast<float>(std::clamp(value * inverse, -kMax, kMax));
    if (narrowed * factor != value) return std::nullopt;
    floats.push_back(narrowed);
  }
  return floats;
}

}  // namespace hogwild::sgd
