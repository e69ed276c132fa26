#include "sgd/rows/training/column_scale.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

namespace hogwild::sgd {
namespace {

// The outlier thresholds are heuristics. Lower thresholds would mistake the tail of a skewed column
// for outliers, and higher thresholds would let a few values squeeze all the others together.

/// A value is an outlier if it lies this many standard deviations from the mean.
constexpr double kOutlierDeviations = 5.0;
/// Outliers may make the unit this many times the standard deviation of the other values. Skewed
/// columns such as incomes stay below it.
constexpr double kMaxOutlierInflation = 8.0;
/// The largest standardized value for which the gradient sums stay in range.
constexpr double kMaxStandardizedValue = 32'768;

/// The minimum or the maximum of a column. It may be a placeholder for missing values, such as
/// −999.
struct RangeEnd {
  double value = 0.0;
  double tolerance = 0.0;      ///< Closer values belong to the end, as the code 998 does to 999.
  double sample_weight = 0.0;  ///< The total of the rows that belong to the end.
  double gap = std::numeric_limits<double>::infinity();  ///< The distance to the other values.

  /// Counts the value `other` towards the end if it is close enough, and otherwise narrows the gap.
  void add(double other, double other_sample_weight) {
    const double distance = std::abs(other - value);
    if (distance <= tolerance) {
      sample_weight += other_sample_weight;
    } else {
      gap = std::min(gap, distance);
    }
  }

  /// Returns true if the end lies far from the other values in `all`, and causes much of the
  /// variance. Unlike a distance from the mean, this finds frequent placeholders too.
  [[nodiscard]] bool is_isolated(const Moments& all) const {
    constexpr double kMinGapDeviations = 3.0;
    const double other_share = 1 - sample_weight / all.weight();
    if (value == 0.0 && other_share < 0.5) return false;  // The column is just sparse.

    // If the end has the share p of the rows, the law of total variance gives
    //   variance = (value − mean)²·p / (1 − p) + (1 − p)·other_variance.
    // The first term is the variance that the end causes.
    const double variance = std::pow(all.deviation(), 2);
    const double caused_variance =
        std::pow(value - all.mean(), 2) * (1 - other_share) / other_share;
    const double other_variance = (variance - caused_variance) / other_share;
    return caused_variance > variance / 3 && std::pow(gap / kMinGapDeviations, 2) > other_variance;
  }
};

/// Returns the total sample weight of the `values` that differ from the majority value. If no value
/// has a majority, the result is at least half of the sample weight of all values.
double weigh_unusual_values(std::span<const WeightedValue> values) {
  // Find the majority by the vote of Boyer and Moore (1991): equal values add to the lead of the
  // candidate, others reduce it, and the value that overturns the lead is the next candidate.
  double candidate = 0.0;
  double lead = 0.0;
  for (const auto [value, sample_weight] : values) {
    lead += value == candidate ? sample_weight : -sample_weight;
    if (lead < 0.0) candidate = value;
    lead = std::abs(lead);
  }

  double unusual = 0.0;
  for (const auto [value, sample_weight] : values) {
    unusual += value != candidate ? sample_weight : 0.0;
  }
  return unusual;
}

/// Returns the centre and the unit of a column with the moments `all`, whose values span `range`.
/// These are its mean and its standard deviation, unless a few outliers dominate that deviation.
ColumnScale choose_outlier_resistant_scale(std::span<const WeightedValue> values,
                                           const Moments& all, double range) {
  const double mean = all.mean();
  const double deviation = all.deviation();
  Moments inliers;
  for (const auto [value, sample_weight] : values) {
    if (std::abs(value - mean) <= kOutlierDeviations * deviation) inliers.add(value, sample_weight);
  }

  const double max_unit = kMaxOutlierInflation * inliers.deviation();
  const bool is_dominated_by_outliers = deviation > max_unit;
  if (!is_dominated_by_outliers) return {.centre = mean, .unit = deviation, .deviation = deviation};

  // Scale by the inliers, but do not let the outliers grow so large that gradient sums overflow.
  const double min_unit = std::min(deviation, range / kMaxStandardizedValue);
  return {.centre = inliers.mean(),
          .unit = std::max(max_unit, min_unit),
          .deviation = deviation,
          .inlier_deviation = inliers.deviation()};
}

/// Returns the end of the range [min, max] of `values` that is more likely a placeholder. This is
/// usually the end with the larger gap to the other values.
RangeEnd find_placeholder_candidate(std::span<const WeightedValue> values, double min, double mean,
                                    double max) {
  constexpr double kEndTolerance = 0.002;  // Enough to treat the codes 998 and 999 as one end.
  RangeEnd low{.value = min, .tolerance = kEndTolerance * (mean - min)};
  RangeEnd high{.value = max, .tolerance = kEndTolerance * (max - mean)};
  for (const auto [value, sample_weight] : values) {
    low.add(value, sample_weight);
    high.add(value, sample_weight);
  }

  // If the placeholder is huge, all ordinary values lie within the tolerance of the opposite end.
  // The gap of that end is then the whole range, so the placeholder has the smaller gap.
  const double range = max - min;
  const bool has_only_ends = high.gap >= range - low.tolerance && low.gap >= range - high.tolerance;
  const bool is_high = has_only_ends ? high.gap < low.gap : high.gap > low.gap;
  return is_high ? high : low;
}

}  // namespace

// Chooses how to standardize a column with these `values`, as (value − centre)/unit. Usually the
// centre is the mean, and the unit is the standard deviation.
ColumnScale measure_column_scale(std::span<const WeightedValue> values) {
  const Moments all = measure_moments(values);
  const double mean = all.mean();
  const double deviation = all.deviation();
  const double min = std::ranges::min(values, {}, &WeightedValue::value).value;
  const double max = std::ranges::max(values, {}, &WeightedValue::value).value;
  const double range = max - min;

  // A column with only two values is divided by their distance, so an indicator stays 0 or 1.
  const auto is_end = [&](WeightedValue each) { return each.value == min || each.value == max; };
  if (std::ranges::all_of(values, is_end)) {
    return {.centre = mean, .unit = range, .deviation = deviation};
  }

  // Dividing a nearly constant column by its tiny deviation would inflate the few other values. The
  // deviation grows with the square root of the fraction of rows that differ from the usual value,
  // so use the deviation that the column would have if that fraction were kMinVaryingShare.
  const double varying_share = weigh_unusual_values(values) / all.weight();
  if (varying_share < kMinVaryingShare) {
    const double unit = deviation * std::sqrt(kMinVaryingShare / varying_share);
    return {.centre = mean, .unit = unit, .deviation = deviation};
  }

  ColumnScale scale = choose_outlier_resistant_scale(values, all, range);

  // Record the most suspicious value, for the list of columns with outliers: a placeholder such as
  // −999, which a wide gap separates from all other values, or else the farthest value.
  scale.extreme = max - mean > mean - min ? max : min;
  const RangeEnd end = find_placeholder_candidate(values, min, mean, max);
  if (end.is_isolated(all)) {
    scale.extreme = end.value;
    scale.gap = end.gap / range;
  }
  return scale;
}

}  // namespace hogwild::sgd
