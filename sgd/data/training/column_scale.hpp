#pragma once

#include <span>

#include "sgd/data/training/value_sketch.hpp"

namespace hogwild::sgd {

/// A column is nearly constant if a smaller share of the rows differs from its usual value.
inline constexpr double kMinVaryingShare = 0.05;

/// The location and the spread of one numeric column. Rows without an entry have the value 0.
struct ColumnScale {
  double centre = 0.0;  ///< The mean, without outliers.
  /// The unit in which the column counts in the objective: its standard deviation, except that
  ///  * a column of two values has their distance, so an indicator stays 0 or 1;
  ///  * a column in which under 5 % of the rows differ from the rest is scaled as if 5 % did;
  ///  * a column with a few outliers has at most 8 times the deviation of its other values.
  /// It is 0 for a constant column.
  double unit = 0.0;
  double deviation = 0.0;               ///< The plain standard deviation.
  double inlier_deviation = deviation;  ///< The standard deviation without outliers.
  /// The smallest or the largest value, whichever lies further from the others.
  double extreme = 0.0;
  /// The empty share of the range next to `extreme`, if that value is isolated like a placeholder
  /// such as −999, and causes much of the variance. Otherwise 0.
  double gap = 0.0;
};

/// Measures a column whose rows have the given `values`. REQUIRES: their total weight is positive.
[[nodiscard]] ColumnScale measure_column_scale(std::span<const WeightedValue> values);

}  // namespace hogwild::sgd
