#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/table/features/label_reader.hpp"
#include "sgd/table/readers/table_reader.hpp"

namespace hogwild::sgd {

/// The training rows on which crosses are chosen. Each vector of values has one for each row.
///
/// A *unit* is one independent observation: a group, a row with its copies, or else a single row.
/// The rows that are units of their own come first, and the rows of each other unit are adjacent.
struct SearchSample {
  std::vector<double> labels{};
  std::vector<double> sample_weights{};  ///< Positive; the mean is 1 unless `has_frequencies`.
  bool has_frequencies = false;          ///< True if a sample weight counts the units in its row.
  /// For each column of the recipe, its lanes of CrossValue::position. Some columns have none.
  std::vector<std::vector<std::vector<double>>> positions{};
  /// The first row of each unit that has several, and then the number of all rows.
  std::vector<std::size_t> unit_starts{};
  /// The number of leading rows of the input from which these were drawn, if it has more.
  std::optional<std::uint64_t> prefix_rows{};

  [[nodiscard]] std::size_t row_count() const { return labels.size(); }
  /// Returns how many equal observations `row` stands for.
  [[nodiscard]] double count_observations(std::size_t row) const {
    return has_frequencies ? sample_weights[row] : 1.0;
  }
};

/// A table from which a SearchSample can be drawn.
struct SearchInput {
  const TableSample& sample;
  TableReader& reader;
  std::size_t segments;  ///< The number of its segments.
};

/// Draws up to 50,000 random rows, converted by `recipe` and `options`. It leaves out the rows that
/// `holdout` selects, and those without a label or with the sample weight 0.
///
/// The rows normally come from the sample of the input. They come from its first few million rows
/// instead if the sample is not spread over the files, or if it has gaps and `holdout` needs the
/// row numbers. The result depends neither on the threads nor on the segments.
/// Errors: those of TableReader::read() and RowConverter::convert().
[[nodiscard]] Result<SearchSample> draw_search_sample(const SearchInput& input, Recipe recipe,
                                                      ConversionOptions options,
                                                      const std::optional<Holdout>& holdout,
                                                      unsigned threads);

}  // namespace hogwild::sgd
