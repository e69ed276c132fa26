#include "sgd/data/training/value_sketch.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <optional>
#include <utility>

namespace hogwild::sgd {
namespace {

/// Returns the median distance from `centre` of the `values` that differ from it, if any does.
std::optional<double> find_typical_distance(const ValueSketch& values, double centre) {
  ValueSketch distances;
  for (const auto [value, weight] : values) {
    if (value != centre) distances.push_back({std::abs(value - centre), weight});
  }
  return distances.empty() ? std::nullopt : std::optional(find_weighted_median(distances));
}

/// Returns about `count` of the `values`, each with the weight of those that it replaces.
ValueSketch thin_out(const ValueSketch& values, std::size_t count) {
  const double step = measure_moments(values).weight() / static_cast<double>(count);
  ValueSketch kept;
  double pending = 0.0;
  for (const auto [value, weight] : values) {
    pending += weight;
    if (pending >= step) kept.push_back({value, std::exchange(pending, 0.0)});
  }
  return kept;
}

/// Appends one or two values with the weight, mean and variance of `bin` to `sketch`.
void append_bin(const Moments& bin, ValueSketch& sketch) {
  constexpr double kMaxValue = std::numeric_limits<float>::max();
  if (bin.weight() == 0.0) return;
  if (bin.deviation() == 0.0) return sketch.push_back({bin.mean(), bin.weight()});
  for (const double value : {bin.mean() - bin.deviation(), bin.mean() + bin.deviation()}) {
    sketch.push_back({std::clamp(value, -kMaxValue, kMaxValue), bin.weight() / 2});
  }
}

}  // namespace

double Moments::deviation() const {
  return std::sqrt(std::max(0.0, squares_ / weight_ - (sum_ / weight_) * (sum_ / weight_)));
}

ValueSketch compress_values(ValueSketch values, int resolution) {
  std::erase_if(values, [](WeightedValue each) { return each.weight <= 0.0; });
  if (values.empty()) return {};
  // The bins need only a rough median, and sorting all values would take most of the time.
  constexpr std::size_t kPilotValuesPerBin = 256;
  ValueSketch pilot = thin_out(values, kPilotValuesPerBin * static_cast<std::size_t>(resolution));
  const double median = find_weighted_median(pilot);
  const double typical_distance =
      find_typical_distance(pilot, median)
          .or_else([&] { return find_typical_distance(values, median); })
          .value_or(1.0);
  Moments zeros;
  std::map<int, Moments> bins;  // Negative keys lie below the median, and 0 is the median.
  for (const auto [value, weight] : values) {
    const double doublings = std::log2(1.0 + std::abs(value - median) / typical_distance);
    const int bin =
        value == median ? 0 : 1 + static_cast<int>(std::min(doublings, 512.0) * resolution);
    (value == 0.0 ? zeros : bins[value < median ? -bin : bin]).add(value, weight);
  }
  ValueSketch sketch;
  append_bin(zeros, sketch);
  for (const auto& [key, bin] : bins) append_bin(bin, sketch);
  return sketch;
}

double find_weighted_median(std::span<WeightedValue> values) {
  std::ranges::sort(values, {},
                    [](WeightedValue each) { return std::pair(each.value, each.weight); });
  double remaining = measure_moments(values).weight() / 2;
  for (const auto [value, weight] : values) {
    remaining -= weight;
    if (remaining < 0.0) return value;
  }
  return values.back().value;
}

Moments measure_moments(std::span<const WeightedValue> values) {
  Moments moments;
  for (const auto [value, weight] : values) moments.add(value, weight);
  return moments;
}

}  // namespace hogwild::sgd
