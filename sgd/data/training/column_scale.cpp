#include "sgd/data/training/column_scale.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

namespace hogwild::sgd {
namespace {

/// A value is an outlier if it lies this many standard deviations from the mean.
constexpr double kOutlierDeviations = 5.0;
/// Outliers may make the unit this many times the standard deviation of the other values. Skewed
/// columns such as incomes stay below it.
constexpr double kMaxOutlierInflation = 8.0;
/// The largest standardized value for which the gradient sums stay in range.
constexpr double kMaxStandardizedValue = 32'768;

/// One end of the range of a column, which may be a placeholder.
struct RangeEnd {
  double value = 0.0;
  double tolerance = 0.0;  ///< Closer values belong to the end, as the code 998 does to 999.
  double weight = 0.0;
  double gap = std::numeric_limits<double>::infinity();  ///< The distance to the other values.

  void add(double other, double other_weight) {
    const double distance = std::abs(other - value);
    if (distance <= tolerance) {
      weight += other_weight;
    } else {
      gap = std::min(gap, distance);
    }
  }

  /// Returns true if the end lies far from the other values in `all`, and causes much of the
  /// variance. Unlike a distance from the mean, this finds frequent placeholders too.
  [[nodiscard]] bool is_isolated(const Moments& all) const {
    constexpr double kMinGapDeviations = 3.0;
    const double other_share = 1 - weight / all.weight();
    if (value == 0.0 && other_share < 0.5) return false;  // The column is just sparse.
    const double variance = std::pow(all.deviation(), 2);
    const double caused = std::pow(value - all.mean(), 2) * (1 - other_share) / other_share;
    return caused > variance / 3 &&
           std::pow(gap / kMinGapDeviations, 2) > (variance - caused) / other_share;
  }
};

/// Returns the weight of the `values` that differ from the value of the majority. Without a
/// majority, it is at least half of their weight. Source: Boyer and Moore (1991).
double weigh_unusual_values(std::span<const WeightedValue> values) {
  double usual = 0.0;
  for (double votes = 0.0; const auto [value, weight] : values) {
    votes += value == usual ? weight : -weight;
    if (votes < 0.0) usual = value;
    votes = std::abs(votes);
  }
  double unusual = 0.0;
  for (const auto [value, weight] : values) unusual += value != usual ? weight : 0.0;
  return unusual;
}

}  // namespace

ColumnScale measure_column_scale(std::span<const WeightedValue> values) {
  const Moments all = measure_moments(values);
  const double mean = all.mean();
  const double deviation = all.deviation();
  const double min = std::ranges::min(values, {}, &WeightedValue::value).value;
  const double max = std::ranges::max(values, {}, &WeightedValue::value).value;
  const double range = max - min;
  const auto is_end = [&](WeightedValue each) { return each.value == min || each.value == max; };
  if (std::ranges::all_of(values, is_end)) return {mean, range, deviation};
  if (const double share = weigh_unusual_values(values) / all.weight(); share < kMinVaryingShare) {
    return {mean, deviation * std::sqrt(kMinVaryingShare / share), deviation};
  }

  constexpr double kEndTolerance = 0.002;
  RangeEnd low{min, kEndTolerance * (mean - min)};
  RangeEnd high{max, kEndTolerance * (max - mean)};
  Moments inliers;
  for (const auto [value, weight] : values) {
    low.add(value, weight);
    high.add(value, weight);
    if (std::abs(value - mean) <= kOutlierDeviations * deviation) inliers.add(value, weight);
  }
  ColumnScale scale{mean, deviation, deviation};
  if (const double max_unit = kMaxOutlierInflation * inliers.deviation(); deviation > max_unit) {
    const double min_unit = std::min(deviation, range / kMaxStandardizedValue);
    scale = {inliers.mean(), std::max(max_unit, min_unit), deviation, inliers.deviation()};
  }
  scale.extreme = max - mean > mean - min ? max : min;
  // Beside a huge placeholder, all other values fit into one end, whose gap is then the range.
  const bool has_only_ends = high.gap >= range - low.tolerance && low.gap >= range - high.tolerance;
  const bool is_high = has_only_ends ? high.gap < low.gap : high.gap > low.gap;
  if (const RangeEnd& end = is_high ? high : low; end.is_isolated(all)) {
    scale.extreme = end.value;
    scale.gap = end.gap / range;
  }
  return scale;
}

}  // namespace hogwild::sgd
