#include "sgd/data/training/value_sketch.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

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

}  // namespace

double Moments::deviation() const {
  return std::sqrt(std::max(0.0, squares_ / weight_ - (sum_ / weight_) * (sum_ / weight_)));
}

SketchBuilder::SketchBuilder(ValueSketch pilot, int resolution)
    : resolution_(static_cast<std::uint64_t>(resolution)) {
  if (pilot.empty()) return;
  median_ = find_weighted_median(pilot);
  std::erase_if(pilot, [this](WeightedValue each) { return each.value == median_; });
  for (WeightedValue& each : pilot) each.value = std::abs(each.value - median_);
  if (!pilot.empty()) inverse_distance_ = 1.0 / find_weighted_median(pilot);
}

void SketchBuilder::add_inner(WeightedValue each) {
  const double distance = std::abs(each.value - median_);
  if (inverse_distance_ == 0.0 && distance > 0.0) inverse_distance_ = 1.0 / distance;
  // The bits of a float are a piecewise linear logarithm, with 23 binary places.
  const auto ratio = static_cast<float>(std::min(0x1p100, 1.0 + distance * inverse_distance_));
  const std::uint64_t doublings =
      std::bit_cast<std::uint32_t>(ratio) - std::bit_cast<std::uint32_t>(1.0F);
  std::size_t index = 2 + 2 * (doublings * resolution_ >> 23U) + (each.value < median_ ? 1 : 0);
  if (distance == 0.0) index = 1;
  if (each.value == 0.0) index = 0;
  if (index >= bins_.size()) bins_.resize(index + 1);
  Bin& bin = bins_[index];
  if (bin.weight == 0.0) bin.origin = each.value;
  const double offset = each.value - bin.origin;
  bin.weight += each.weight;
  bin.sum += each.weight * offset;
  bin.squares += each.weight * offset * offset;
  bin.cubes += each.weight * offset * offset * offset;
}

// While all values are equal, they are in `low_`. An end that is displaced becomes an inner value.
void SketchBuilder::add_end(WeightedValue each) {
  if (each.value == low_.value || each.value == high_.value) {
    (each.value == low_.value ? low_ : high_).weight += each.weight;
    return;
  }
  if (each.value < low_.value) std::swap(each, low_);
  if (each.weight > 0.0 && each.value > high_.value) std::swap(each, high_);
  if (each.weight > 0.0) add_inner(each);
}

void SketchBuilder::append_bin(const Bin& bin, ValueSketch& sketch) const {
  const auto append = [&](double offset, double share) {
    sketch.push_back(
        {std::clamp(bin.origin + offset, low_.value, high_.value), share * bin.weight});
  };
  const double mean = bin.sum / bin.weight;
  const double variance = bin.squares / bin.weight - mean * mean;
  const double third = bin.cubes / bin.weight - mean * (3 * variance + mean * mean);
  const double shift = third / variance / 2;
  const double reach = std::sqrt(variance + shift * shift);
  if (!(reach > std::abs(shift))) return append(mean, 1.0);  // The bin has no measurable spread.
  append(mean + shift - reach, (reach + shift) / (2 * reach));
  append(mean + shift + reach, (reach - shift) / (2 * reach));
}

ValueSketch SketchBuilder::finish() const {
  ValueSketch sketch;
  for (const WeightedValue end : {low_, high_}) {
    if (end.weight > 0.0) sketch.push_back(end);
  }
  for (const Bin& bin : bins_) {
    if (bin.weight > 0.0) append_bin(bin, sketch);
  }
  return sketch;
}

ValueSketch compress_values(ValueSketch values, int resolution) {
  std::erase_if(values, [](WeightedValue each) { return !(each.weight > 0.0); });
  // The bins need only a rough median, and sorting all values would take most of the time.
  constexpr std::size_t kPilotValues = 1024;
  SketchBuilder builder(thin_out(values, kPilotValues), resolution);
  for (const auto [value, weight] : values) builder.add(value, weight);
  return builder.finish();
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
