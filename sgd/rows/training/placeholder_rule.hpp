#pragma once

// Decides which values of a column are placeholders, such as −999 for an unknown age, or 9999-12-31
// for an open end. Taken as a number, a placeholder flattens the slope of its column.
//
// This is the only such rule. A table gives each placeholder its own indicator, and numeric rows
// get a warning. docs/reference/data.md states the rule for users.

#include <vector>

#include "sgd/rows/training/extreme_values.hpp"

namespace hogwild::sgd {

/// Describes a column to find_placeholders().
struct PlaceholderContext {
  bool is_date = false;  ///< If true, the values are days, whose digits mean nothing.
  /// True if a cross multiplies the column. A genuine value would lose its part in that product.
  bool is_crossed = false;
};

/// A value that repeats, and stands apart from the ordinary values of its column.
struct Placeholder {
  double value = 0.0;
  double gap = 0.0;  ///< The distance from the ordinary values, in widths of their range. Positive.
};

/// Returns the placeholders among `extremes`, in ascending order.
[[nodiscard]] std::vector<Placeholder> find_placeholders(const ExtremeValues& extremes,
                                                         PlaceholderContext context = {});

}  // namespace hogwild::sgd
