#pragma once

// In wide sparse data, most features occur in only one row. Such a feature costs as much memory and
// network traffic as a frequent feature, but is of little use for predicting other rows.
// --min-count removes these features from the merged summary of all rows, before any constants are
// derived from the summary. Removed features are not assigned an index, so all later steps treat
// them as if they did not occur in the training data.

#include <cstdint>
#include <span>

#include "sgd/rows/training/column_summary.hpp"

namespace hogwild::sgd {

/// The amount of data removed by --min-count.
struct RareFeatures {
  std::uint64_t features = 0;
  std::uint64_t nonzeros = 0;  ///< Total number of occurrences of these features.

  friend bool operator==(const RareFeatures&, const RareFeatures&) = default;
};

/// Counts the features in `columns` that occur fewer than `min_count` times, and their nonzeros.
[[nodiscard]] RareFeatures count_rare_features(const ColumnSummary& columns,
                                               std::uint32_t min_count);

/// Removes the features that occur fewer than `min_count` times from `columns`, and returns the
/// number of features and nonzeros removed. The other features keep their order.
/// ColumnSummary::max_norm becomes an upper bound.
RareFeatures drop_rare_features(std::uint32_t min_count, ColumnSummary& columns);

/// Subtracts the `held_out` rows from the feature counts in `columns`. Other statistics are
/// unchanged.
/// REQUIRES: `columns` was computed by summarize_columns() from rows that include `held_out`.
void subtract_counts(std::span<const RowSelection> held_out, unsigned threads,
                     ColumnSummary& columns);

}  // namespace hogwild::sgd
