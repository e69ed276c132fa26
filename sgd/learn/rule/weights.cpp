#include "sgd/learn/rule/weights.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <limits>
#include <type_traits>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

Weights compute_weights(const SumsSnapshot& snapshot, const UpdateRule& rule) {
  const std::size_t outputs =
      (snapshot.scalars.size() - SumsLayout::kCommonScalars) / SumsLayout::kScalarsPerOutput;
  assert(snapshot.sums.size() == rule.preconditioner.size() * outputs);
  const auto scalar = [&](std::uint32_t cell) {
    return static_cast<double>(snapshot.scalars[cell]);
  };
  const double weighted_updates =
      to_weighted_updates(scalar(SumsLayout::kUpdatesCell), scalar(SumsLayout::kDiscountCell));
  const double denominator = rule.denominator(weighted_updates);
  const double threshold = rule.threshold(weighted_updates);
  std::vector<double> gradient_norm(outputs);
  Weights weights{.w = {}, .unit = rule.target.unit};
  weights.bias.resize(outputs);
  for (std::uint32_t c = 0; c < outputs; ++c) {
    gradient_norm[c] = to_gradient_norm(scalar(SumsLayout::gradient_norm_cell(c)));
    const double bias = scalar(SumsLayout::bias_cell(c)) * kBiasUnit / gradient_norm[c];
    weights.bias[c] = rule.target.centre + rule.target.unit * bias;
  }
  reserve_large(weights.w, snapshot.sums.size());
  weights.w.resize(rule.preconditioner.size() * outputs);
  // A compile-time number of outputs lets the compiler vectorize the single-output case.
  const auto compute = [&, unit = rule.target.unit](auto width) {
    for (std::size_t j = 0; j < rule.preconditioner.size(); ++j) {
      const auto preconditioner = static_cast<double>(rule.preconditioner[j]);
      for (std::size_t c = 0; c < width; ++c) {
        double sum = static_cast<double>(snapshot.sums[j * width + c]) * kSumUnit;
        if (threshold > 0.0) {
          sum = std::copysign(std::max(std::abs(sum) - threshold, 0.0), sum);
        }
        weights.w[j * width + c] = unit * sum / (denominator + preconditioner * gradient_norm[c]);
      }
    }
  };
  constexpr std::integral_constant<std::size_t, 1> kOne;
  outputs == 1 ? compute(kOne) : compute(outputs);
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
