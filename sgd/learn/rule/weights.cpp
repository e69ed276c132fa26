#include "sgd/learn/rule/weights.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <type_traits>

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
  weights.w.resize(rule.preconditioner.size() * outputs);
  if (threshold > 0.0) weights.subgradient.resize(weights.w.size());
  // A compile-time number of outputs lets the compiler vectorize the single-output case.
  const auto compute = [&, unit = rule.target.unit](auto width) {
    for (std::size_t j = 0; j < rule.preconditioner.size(); ++j) {
      const auto preconditioner = static_cast<double>(rule.preconditioner[j]);
      for (std::size_t c = 0; c < width; ++c) {
        double sum = static_cast<double>(snapshot.sums[j * width + c]) * kSumUnit;
        if (threshold > 0.0) {
          weights.subgradient[j * width + c] =
              static_cast<float>(std::clamp(sum / threshold, -1.0, 1.0));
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

std::optional<SumsSnapshot> make_initial_sums(const InitialWeights& start, const UpdateRule& rule) {
  const std::uint32_t outputs = start.weights.output_count();
  const SumsLayout layout(rule.feature_count(), outputs);
  SumsSnapshot snapshot{std::vector<std::int64_t>(layout.scalar_count()),
                        std::vector<std::int32_t>(layout.sum_count())};
  // Half of the overflow limit, so that the sums can still grow during training.
  constexpr double kMaxInitialSum = SharedSums::kMaxSum / 2.0;
  constexpr double kMaxInitialScalar = 0x1p62;
  bool fits = true;
  const auto to_units = [&fits](double amount, double unit, double limit) {
    const double rounded = std::nearbyint(amount / unit);
    fits = fits && std::abs(rounded) <= limit;  // false for NaN
    return fits ? rounded : 0.0;
  };
  for (std::uint32_t c = 0; c < outputs; ++c) {
    const double squared_gradients = start.mean_squared_gradient[c] * rule.initial_gradient_count;
    const double norm_units =
        to_units(std::sqrt(squared_gradients + 1.0) - 1.0, kGradientNormUnit, kMaxInitialScalar);
    snapshot.scalars[SumsLayout::gradient_norm_cell(c)] = static_cast<std::int64_t>(norm_units);
    const double gradient_norm = to_gradient_norm(norm_units);
    const double bias = (start.weights.bias[c] - rule.target.centre) / rule.target.unit;
    snapshot.scalars[SumsLayout::bias_cell(c)] =
        static_cast<std::int64_t>(to_units(bias * gradient_norm, kBiasUnit, kMaxInitialScalar));
    for (std::size_t j = 0; j < rule.preconditioner.size(); ++j) {
      const double w = start.weights.w[j * outputs + c] / rule.target.unit;
      const auto& saved = start.weights.subgradient;
      const double at_zero = saved.empty() ? 0.0 : static_cast<double>(saved[j * outputs + c]);
      const double subgradient = w != 0.0 ? std::copysign(1.0, w) : at_zero;
      const double denominator =
          rule.denominator(0) + static_cast<double>(rule.preconditioner[j]) * gradient_norm;
      const double sum = w * denominator + subgradient * rule.threshold(0);
      snapshot.sums[j * outputs + c] =
          static_cast<std::int32_t>(to_units(sum, kSumUnit, kMaxInitialSum));
    }
  }
  return fits ? std::optional(std::move(snapshot)) : std::nullopt;
}

}  // namespace hogwild::sgd
