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
  std::vector<double> weights{};  ///< Positive, with the mean 1 unless they are frequencies.
  bool has_frequencies = false;   ///< True if each row stands for as many units as its weight.
  /// For each column of the recipe, its lanes of CrossValue::position. Some columns have none.
  std::vector<std::vector<std::vector<double>>> positions{};
  /// The first row of each unit that has several, and then the number of all rows.
  std::vector<std::size_t> unit_starts{};
  /// The number of leading rows of the input from which these were drawn, if it has more.
  std::optional<std::uint64_t> prefix_rows{};

  [[nodiscard]] std::size_t row_count() const { return labels.size(); }
  /// Returns how many equal observations `row` stands for.
  [[nodiscard]] double count_observations(std::size_t row) const {
    return has_frequencies ? weights[row] : 1.0;
  }
};

/// A table from which a SearchSample can be drawn.
struct SearchInput {
  const TableSample& sample;
  TableReader& reader;
  std::size_t segments;  ///< The number of its segments.
};

/// Draws up to 50,000 random rows, converted by `recipe` and `options`. It leaves out the rows that
/// `holdout` selects, and those without a label or a weight.
///
/// The rows come from the sample of the input. But only its number tells if a row is held out, and
/// a sample with gaps has no numbers. Then they come from the first few million rows, as they do if
/// the sample is not spread. The result depends neither on the threads nor on the segments.
/// Errors: those of TableReader::read() and RowConverter::convert().
[[nodiscard]] Result<SearchSample> draw_search_sample(const SearchInput& input, Recipe recipe,
                                                      ConversionOptions options,
                                                      const std::optional<Holdout>& holdout,
                                                      unsigned threads);

}  // namespace hogwild::sgd
