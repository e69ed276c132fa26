#include "sgd/rows/training/value_sketch.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

/// Returns about `count` of the `values`. Each kept value takes over the sample weights of the
/// values that were skipped before it.
ValueSketch thin_out(const ValueSketch& values, std::size_t count) {
  const double step = measure_moments(values).weight() / static_cast<double>(count);
  ValueSketch kept;
  double pending = 0.0;
  for (const auto [value, sample_weight] : values) {
    pending += sample_weight;
    if (pending >= step) {
      kept.push_back({value, pending});
      pending = 0.0;
    }
  }
  return kept;
}

}  // namespace

double Moments::deviation() const {
  // The variance is E[d²] − E[d]², where d = value − origin. Rounding may make it negative.
  const double mean_offset = sum_ / sample_weight_;
  return std::sqrt(std::max(0.0, squares_ / sample_weight_ - mean_offset * mean_offset));
}

SketchBuilder::SketchBuilder(ValueSketch pilot, int resolution)
    : resolution_(static_cast<std::uint64_t>(resolution)) {
  if (pilot.empty()) return;
  median_ = find_weighted_median(pilot);

  // The typical distance is the median absolute deviation of the values that differ from the
  // median.
  std::erase_if(pilot, [this](WeightedValue each) { return each.value == median_; });
  for (WeightedValue& each : pilot) each.value = std::abs(each.value - median_);
  if (!pilot.empty()) inverse_distance_ = 1.0 / find_weighted_median(pilot);
}

/// Returns the position in bins_ for `value`, which lies at `distance` from the median.
[[gnu::always_inline]] inline std::size_t SketchBuilder::find_bin(double value,
                                                                  double distance) const {
  // level ≈ ⌊resolution · log₂(1 + distance / typical distance)⌋. The bits of a float, minus the
  // bits of 1, approximate its binary logarithm as a fixed-point number with 23 binary places.
  const auto ratio = static_cast<float>(std::min(0x1p100, 1.0 + distance * inverse_distance_));
  const std::uint64_t log_ratio =
      std::bit_cast<std::uint32_t>(ratio) - std::bit_cast<std::uint32_t>(1.0F);
  const std::uint64_t level = log_ratio * resolution_ >> 23U;

  // The first two bins are for 0 and the median. Each level then has one bin above and one below
  // the median.
  std::size_t index = 2 + 2 * level + (value < median_ ? 1 : 0);
  if (distance == 0.0) index = 1;
  if (value == 0.0) index = 0;
  return index;
}

/// Adds a value that lies strictly between the minimum and the maximum so far to its bin.
void SketchBuilder::add_inner(WeightedValue each) {
  // If the pilot gave no typical distance, the first distance above 0 takes that role.
  const double distance = std::abs(each.value - median_);
  if (inverse_distance_ == 0.0 && distance > 0.0) inverse_distance_ = 1.0 / distance;

  const std::size_t index = find_bin(each.value, distance);
  if (index >= bins_.size()) bins_.resize(index + 1);
  Bin& bin = bins_[index];

  // Sum the powers relative to the first value of the bin, which avoids cancellation.
  if (bin.sample_weight == 0.0) bin.origin = each.value;
  const double offset = each.value - bin.origin;
  bin.sample_weight += each.weight;
  bin.sum += each.weight * offset;
  bin.squares += each.weight * offset * offset;
  bin.cubes += each.weight * offset * offset * offset;
}

/// Adds a value at or beyond the minimum or the maximum so far. While all values are equal, they
/// are in `low_`, and `high_` is unused.
void SketchBuilder::add_end(WeightedValue each) {
  if (each.value == low_.value || each.value == high_.value) {
    WeightedValue& end = each.value == low_.value ? low_ : high_;
    end.weight += each.weight;
    return;
  }

  // After a swap, `each` holds the displaced end, which becomes the maximum or an inner value. An
  // unused end has the sample weight 0, and is dropped.
  if (each.value < low_.value) std::swap(each, low_);
  if (each.weight > 0.0 && each.value > high_.value) std::swap(each, high_);
  if (each.weight > 0.0) add_inner(each);
}

/// Appends two values to `sketch` that together have the sample weight, the mean, the variance and
/// the third central moment of `bin`. This is two-point Gaussian quadrature.
void SketchBuilder::append_bin(const Bin& bin, ValueSketch& sketch) const {
  const auto append = [&](double offset, double share) {
    sketch.push_back(
        {std::clamp(bin.origin + offset, low_.value, high_.value), share * bin.sample_weight});
  };

  // Convert the sums to central moments: μ₂ = E[x²] − mean², and μ₃ = E[x³] − 3·mean·μ₂ − mean³.
  const double mean = bin.sum / bin.sample_weight;
  const double variance = bin.squares / bin.sample_weight - mean * mean;
  const double third_moment = bin.cubes / bin.sample_weight - mean * (3 * variance + mean * mean);

  // The two values lie at mean + d, where d solves d² − (μ₃/μ₂)·d − μ₂ = 0: d = shift ± reach.
  const double shift = third_moment / variance / 2;
  const double reach = std::sqrt(variance + shift * shift);
  const bool has_spread = reach > std::abs(shift);  // Also false for NaN, from a variance of 0.
  if (!has_spread) {
    append(mean, 1.0);
    return;
  }

  // These shares add up to 1, and make the mean of d zero.
  append(mean + shift - reach, (reach + shift) / (2 * reach));
  append(mean + shift + reach, (reach - shift) / (2 * reach));
}

ValueSketch SketchBuilder::finish() const {
  ValueSketch sketch;
  for (const WeightedValue end : {low_, high_}) {
    if (end.weight > 0.0) sketch.push_back(end);
  }
  for (const Bin& bin : bins_) {
    if (bin.sample_weight > 0.0) append_bin(bin, sketch);
  }
  return sketch;
}

ValueSketch compress_values(ValueSketch values, int resolution) {
  std::erase_if(values, [](WeightedValue each) { return !(each.weight > 0.0); });

  // The bins need only a rough median, and sorting all values would take most of the time.
  constexpr std::size_t kPilotValues = 1024;
  SketchBuilder builder(thin_out(values, kPilotValues), resolution);
  for (const auto [value, sample_weight] : values) builder.add(value, sample_weight);
  return builder.finish();
}

double find_weighted_median(std::span<WeightedValue> values) {
  std::ranges::sort(values, {},
                    [](WeightedValue each) { return std::pair(each.value, each.weight); });

  double remaining = measure_moments(values).weight() / 2;
  for (const auto [value, sample_weight] : values) {
    remaining -= sample_weight;
    if (remaining < 0.0) return value;
  }
  return values.back().value;
}

Moments measure_moments(std::span<const WeightedValue> values) {
  Moments moments;
  for (const auto [value, sample_weight] : values) moments.add(value, sample_weight);
  return moments;
}

}  // namespace hogwild::sgd
