#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/stats/table_stats.hpp"
#include "sgd/rows/dataset/spelling.hpp"
#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {

class Codec;

/// A fitted recipe lists at most this many values of one categorical column.
inline constexpr std::size_t kMaxCategories = 10'000;

/// The maximum number of dimensions in an embedding.
inline constexpr std::uint32_t kMaxEmbeddingLength = 65'536;

/// The maximum number of bins that a column can be divided into.
inline constexpr unsigned kMaxBins = 256;

/// Specifies which summaries of a numeric column are needed. A shard reveals only these summaries.
struct NumberUses {
  bool has_knots = false;   ///< True if ColumnSample::quantiles is needed.
  bool has_bins = false;    ///< True if ColumnSample::histogram is needed.
  bool has_values = false;  ///< True if ColumnSample::frequent_values is needed.

  [[nodiscard]] bool has_any() const { return has_knots || has_bins || has_values; }
};

/// A category and its row count.
struct CategoryCount {
  std::string key{};  ///< See to_key().
  double rows = 0.0;
};

/// Counts the number of rows in each category.
/// Thread safety: not thread-safe.
class CategoryCounter {
 public:
  /// Adds `rows` to the count of the category `key`.
  void add(std::string_view key, double rows = 1.0);
  /// Merges the categories that have the same fold_value(), under the first of their spellings.
  void merge_spellings(SpellingRules rules);
  /// Returns the categories in order of first occurrence.
  [[nodiscard]] std::span<const CategoryCount> counts() const { return counts_; }

 private:
  [[nodiscard]] std::uint64_t& find_slot(std::uint64_t hash, std::string_view key);

  std::vector<CategoryCount> counts_;
  /// A hash table with linear probing. Each slot packs the upper half of a hash together with a
  /// one-based index into `counts_`.
  std::vector<std::uint64_t> slots_;
};

/// The values collected from one column of a sample chunk, used to fit the column's parameters.
struct ColumnValues {
  std::vector<double> numbers{};
  CategoryCounter categories{};
  std::vector<std::uint32_t> terms{};      ///< The hash buckets of all texts, with repeats.
  std::vector<std::uint32_t> term_ends{};  ///< The end offset of each text in `terms`.
  std::vector<std::uint32_t> text_rows{};  ///< The row of each text within the chunk.
  std::vector<NumberStats> dimensions{};   ///< Statistics for each dimension of an embedding.
};

/// Sample statistics used, together with NumberStats, to fit a column's parameters. They are small,
/// and can be merged across shards.
struct ColumnSample {
  /// Candidate knots for a curve, each weighted by the number of nearby rows. Empty without
  /// --splines.
  ValueSketch quantiles{};
  /// Up to kMaxCategories categories with their row counts, sorted by key.
  std::vector<CategoryCount> categories{};
  double terms = 0.0;  ///< The number of distinct terms per text, summed over all texts.
  /// A histogram with up to kMaxBins bins, in ascending order. Each bin is stored as its lowest
  /// value and its row count.
  ValueSketch histogram{};
  ValueSketch frequent_values{};  ///< Up to kMaxCategories sorted numbers, with their row counts.
  std::vector<NumberStats> dimensions{};  ///< Statistics for each dimension of an embedding.
  /// The rules by which `categories` with the same fold_value() have got their first spelling.
  SpellingRules spelling = SpellingRules::kNone;

  /// Computes the statistics of one column from its `chunks`. The terms are not counted.
  [[nodiscard]] static ColumnSample from_values(std::span<const ColumnValues* const> chunks,
                                                NumberUses uses, SpellingRules spelling);
  /// Merges the statistics in `parts`, by the `spelling` of the first. REQUIRES: there is a part.
  [[nodiscard]] static ColumnSample merge(std::span<const ColumnSample* const> parts);
  /// Multiplies all row counts by `factor`. `terms` is not scaled.
  void scale(double factor);
};

/// Encodes or decodes `sample`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, ColumnSample& sample);

/// Returns up to kMaxKnots strictly ascending quantiles of `values`, including both extremes. Each
/// quantile carries the total weight of the values near it.
/// REQUIRES: the values are finite, and their weights are positive numbers of rows.
[[nodiscard]] ValueSketch choose_quantiles(ValueSketch values);

}  // namespace hogwild::sgd
