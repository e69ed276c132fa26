#include "sgd/job/rate_bound.hpp"

#include <algorithm>
#include <cmath>
#include <optional>

#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the positive `number` rounded up to one significant digit.
double round_up_to_one_digit(double number) {
  // Dividing by an exact power of ten gives 0.3, whereas 3 · 0.1 would not.
  const double exponent = std::floor(std::log10(number));
  const double power = std::pow(10.0, std::abs(exponent));
  return exponent < 0 ? std::ceil(number * power) / power : std::ceil(number / power) * power;
}

}  // namespace

std::optional<double> choose_max_rate(const ValueSketch& rates, const LinearModel* initial) {
  // A smaller factor cuts off forecasts of a real trend, and a larger one lets a few rows dominate
  // the deviance. See the jobs `forecast` and `poisson-tail` of the recorded table.
  constexpr double kFactor = 4.0;
  constexpr double kMinRate = 1e-100;  // Keeps the powers of ten finite.
  if (initial != nullptr && !initial->max_rate && !initial->state) return std::nullopt;

  double largest = 0.0;
  for (const WeightedValue rate : rates) largest = std::max(largest, rate.value);
  const std::optional<double> earlier = initial != nullptr ? initial->max_rate : std::nullopt;
  if (largest < kMinRate) return earlier;

  // Rounding keeps the label of the largest row out of the model file.
  return std::max(round_up_to_one_digit(kFactor * largest), earlier.value_or(0.0));
}

}  // namespace hogwild::sgd
