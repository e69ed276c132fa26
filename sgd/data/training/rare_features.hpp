#pragma once

// In wide sparse data, most features occur in a single row. Each costs as much memory and traffic
// as a frequent feature, but says little about other rows. --min-count removes such features from
// the merged summary of all rows, before any constant is derived from it. They then get no index,
// so all later steps treat them like features that no training row has.

#include <cstdint>
#include <span>

#include "sgd/data/training/column_summary.hpp"

namespace hogwild::sgd {

/// The size of the part of the data that --min-count removes.
struct RareFeatures {
  std::uint64_t features = 0;
  std::uint64_t nonzeros = 0;  ///< The sum of their counts.

  friend bool operator==(const RareFeatures&, const RareFeatures&) = default;
};

/// Measures the features of `columns` whose count is below `min_count`.
[[nodiscard]] RareFeatures count_rare_features(const ColumnSummary& columns,
                                               std::uint32_t min_count);

/// Removes the features whose count is below `min_count` from `columns`, and measures them. The
/// other features keep their order. ColumnSummary::max_norm becomes an upper bound.
RareFeatures drop_rare_features(std::uint32_t min_count, ColumnSummary& columns);

/// Subtracts the rows `held_out` from the counts of `columns`, and changes no other statistic.
/// REQUIRES: `columns` is the result of summarize_columns() for rows that include them.
void subtract_counts(std::span<const RowSelection> held_out, unsigned threads,
                     ColumnSummary& columns);

}  // namespace hogwild::sgd
