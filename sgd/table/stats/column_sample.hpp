#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/training/value_sketch.hpp"
#include "sgd/table/stats/table_stats.hpp"

namespace hogwild::sgd {

class Codec;

/// A fitted recipe lists at most this many values of one categorical column.
inline constexpr std::size_t kMaxCategories = 10'000;

/// An embedding has at most this many numbers.
inline constexpr std::uint32_t kMaxEmbeddingLength = 65'536;

/// A column can be cut into at most this many bins.
inline constexpr unsigned kMaxBins = 256;

/// Says which summaries of a column's numbers are needed. A shard reveals only these summaries.
struct NumberUses {
  bool has_knots = false;   ///< For ColumnSample::quantiles.
  bool has_bins = false;    ///< For ColumnSample::histogram.
  bool has_values = false;  ///< For ColumnSample::frequent_values.

  [[nodiscard]] bool has_any() const { return has_knots || has_bins || has_values; }
};

/// A category, with the number of rows that have it.
struct CategoryCount {
  std::string key{};  ///< See to_key().
  double rows = 0.0;
};

/// Counts the rows of each category. Thread safety: not thread-safe.
class CategoryCounter {
 public:
  /// Adds `rows` rows with the category `key`.
  void add(std::string_view key, double rows = 1.0);
  /// Returns the categories in the order of their first rows.
  [[nodiscard]] std::span<const CategoryCount> counts() const { return counts_; }

 private:
  [[nodiscard]] std::uint64_t& find_slot(std::uint64_t hash, std::string_view key);

  std::vector<CategoryCount> counts_;
  /// A hash table with linear probing. A slot has the upper half of a hash and 1 + an index.
  std::vector<std::uint64_t> slots_;
};

/// The values that a column has picked from one chunk of a sample, for its parameters.
struct ColumnValues {
  std::vector<double> numbers{};
  CategoryCounter categories{};
  std::vector<std::uint32_t> terms{};      ///< The hash buckets of all texts, with repeats.
  std::vector<std::uint32_t> term_ends{};  ///< For each row, the end of its terms.
  std::vector<NumberStats> dimensions{};   ///< For each position in an embedding.
};

/// The statistics of a sample from which a column takes its parameters, besides its NumberStats.
/// They are small, and those of several shards can be merged.
struct ColumnSample {
  /// The knots that a curve would get, each with the rows around it. Empty without --splines.
  ValueSketch quantiles{};
  std::vector<CategoryCount> categories{};  ///< Up to kMaxCategories, by ascending key.
  double terms = 0.0;                       ///< The sum of the distinct terms of each text.
  /// Up to kMaxBins ascending bins, each given by its lowest number and its number of rows.
  ValueSketch histogram{};
  ValueSketch frequent_values{};  ///< Up to kMaxCategories ascending numbers, with their rows.
  std::vector<NumberStats> dimensions{};  ///< For each position in an embedding.

  /// Returns the statistics of the `chunks` of one column, except for its terms.
  [[nodiscard]] static ColumnSample from_values(std::span<const ColumnValues* const> chunks,
                                                NumberUses uses);
  /// Returns the statistics of all `parts` together.
  [[nodiscard]] static ColumnSample merge(std::span<const ColumnSample* const> parts);
  /// Lets each row of the sample stand for `factor` rows, except in the terms.
  void scale(double factor);
};

/// Encodes or decodes `sample`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, ColumnSample& sample);

/// Returns up to kMaxKnots strictly ascending quantiles of `values`, including both extremes. Each
/// has the weight of the values around it.
/// REQUIRES: the values are finite, and their weights are positive numbers of rows.
[[nodiscard]] ValueSketch choose_quantiles(ValueSketch values);

}  // namespace hogwild::sgd
