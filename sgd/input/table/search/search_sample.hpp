#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/input/table/features/label_reader.hpp"
#include "sgd/input/table/readers/table_reader.hpp"

namespace hogwild::sgd {

/// The training rows used to choose crosses. Each vector of values has one element per row.
///
/// A *unit* is one independent observation: a group, a row and its duplicates, or a single row.
/// Single-row units come first, and the rows of every other unit are adjacent.
struct SearchSample {
  std::vector<double> labels{};
  /// The positive sample weight of each row. The mean is 1 unless `has_frequencies` is true.
  std::vector<double> sample_weights{};
  /// True if the sample weights are frequency weights, so that a weight is a count of units.
  bool has_frequencies = false;
  /// The CrossValue::position values, indexed by recipe column, lane and row. Some columns have no
  /// lanes.
  std::vector<std::vector<std::vector<double>>> positions{};
  /// The first row of each multi-row unit, followed by the total row count.
  std::vector<std::size_t> unit_starts{};
  /// If the sample was drawn only from a prefix of the input, this is the number of rows in that
  /// prefix.
  std::optional<std::uint64_t> prefix_rows{};

  [[nodiscard]] std::size_t row_count() const { return labels.size(); }
  /// Returns the number of identical observations that `row` represents.
  [[nodiscard]] double count_observations(std::size_t row) const {
    return has_frequencies ? sample_weights[row] : 1.0;
  }
};

/// A table from which a SearchSample can be drawn.
struct SearchInput {
  const TableSample& sample;
  TableReader& reader;
  std::size_t segments;  ///< The number of segments in the table.
};

/// Draws up to 50,000 random rows, converted with `recipe` and `options`. Skips held-out rows,
/// unlabeled rows and rows with a sample weight of 0.
///
/// The rows are normally drawn from the input's sample. In two cases, they are drawn from the first
/// few million rows of the input instead: if the sample is not spread over the files, or if
/// `holdout` needs row numbers and the sample has gaps. The result does not depend on the number of
/// threads or segments.
/// Errors: any error from TableReader::read() or RowConverter::convert().
[[nodiscard]] Result<SearchSample> draw_search_sample(const SearchInput& input, Recipe recipe,
                                                      ConversionOptions options,
                                                      const std::optional<Holdout>& holdout,
                                                      unsigned threads);

}  // namespace hogwild::sgd
