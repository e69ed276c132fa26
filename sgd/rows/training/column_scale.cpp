#include "sgd/rows/training/column_scale.hpp"

#include <algorithm>
#include <cmath>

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
  scale.extreme = max - mean > mean - min ? max : min;
  return scale;
}

}  // namespace hogwild::sgd
