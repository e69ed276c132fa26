#pragma once

#include <span>

#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {

/// A column is considered nearly constant if less than this fraction of the rows differ from its
/// most common value.
inline constexpr double kMinVaryingShare = 0.05;

/// The location and the spread of one numeric column. Rows without an entry have the value 0.
struct ColumnScale {
  double centre = 0.0;  ///< The mean, excluding outliers.
  /// The divisor used to standardize the column. It is the standard deviation, except that:
  ///  * for a column with two values, it is their distance, so an indicator stays 0 or 1;
  ///  * a column in which under 5 % of the rows differ from the rest is scaled as if 5 % did;
  ///  * for a column with a few outliers, it is capped at 8 times the deviation of the other
  ///    values.
  /// It is 0 for a constant column.
  double unit = 0.0;
  double deviation = 0.0;               ///< The ordinary standard deviation, including outliers.
  double inlier_deviation = deviation;  ///< The standard deviation, excluding outliers.
  double extreme = 0.0;  ///< The minimum or the maximum, whichever is farther from the mean.
};

/// Computes the scale of a column from its `values`. REQUIRES: their total weight is positive.
[[nodiscard]] ColumnScale measure_column_scale(std::span<const WeightedValue> values);

}  // namespace hogwild::sgd
