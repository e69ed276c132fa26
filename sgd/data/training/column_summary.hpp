#pragma once

// A ColumnSummary holds the statistics from which the order and the scales of the features are
// derived. Summaries can be merged, so it does not matter how the rows are divided among nodes.
//
// The list of features, their counts and their mean squares cover all rows. The distribution of
// each feature comes from a random sample of about two million values, so the cost is nearly
// constant. All values are in the units of the input.

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/data/io/progress.hpp"
#include "sgd/data/training/training_rows.hpp"
#include "sgd/data/training/value_sketch.hpp"

namespace hogwild::sgd {

/// The magnitude and the frequency of one feature, measured over all rows.
struct FeatureSize {
  /// The value at which `count` saturates. A feature with this count is never dropped.
  static constexpr std::uint32_t kMaxCount = UINT32_MAX;

  std::uint32_t id = 0;  ///< 0-based, as the input numbers it.
  float root_mean_square = 0.0F;
  float extreme = 0.0F;  ///< The value of the largest magnitude that was seen, or 0.
  /// The number of rows that have a positive sample weight and a value other than 0.
  std::uint32_t count = 0;

  /// Adds `rows` to `count`, up to kMaxCount.
  void add_count(std::uint64_t rows) {
    count = static_cast<std::uint32_t>(std::min<std::uint64_t>(count + rows, kMaxCount));
  }

  friend bool operator==(const FeatureSize&, const FeatureSize&) = default;
};

/// The statistics of one feature's entries in the sample. Rows count by their sample weights.
struct EntryStats {
  float density = 0.0F;  ///< The fraction of the rows that have an entry.
  float mean = 0.0F;
  float deviation = 0.0F;

  /// Returns the mean of (x − centre)² over all rows. A missing entry counts as 0.
  [[nodiscard]] double mean_square(double centre = 0.0) const;

  friend bool operator==(const EntryStats&, const EntryStats&) = default;
};

/// Returns the statistics of entries with these `moments`, in rows of this `total_sample_weight`.
[[nodiscard]] EntryStats to_entry_stats(const Moments& moments, double total_sample_weight);

/// The distribution of one feature over all rows, with a total weight of 1.
struct ColumnSketch {
  std::uint32_t index = 0;  ///< The position in ColumnSummary::features.
  ValueSketch values{};

  friend bool operator==(const ColumnSketch&, const ColumnSketch&) = default;
};

/// The statistics of the features of some rows.
struct ColumnSummary {
  std::uint64_t rows = 0;
  std::uint64_t sampled_rows = 0;
  std::uint64_t nonzeros = 0;
  double mean_weight = 1.0;  ///< The mean sample weight of the rows.
  double mean_squared_weight = 1.0;
  double max_norm = 0.0;                ///< The norm of the longest row that was seen.
  std::int32_t scale_exponent = 0;      ///< Times 2 to this power, typical row norms are at most 1.
  std::vector<FeatureSize> features{};  ///< In training order: frequent features come first.
  std::vector<EntryStats> entries{};    ///< For the leading `features`; the others are rare.
  std::vector<ColumnSketch> sketches{};  ///< For frequent features that vary, by ascending index.

  [[nodiscard]] double total_weight() const { return mean_weight * static_cast<double>(rows); }
  [[nodiscard]] EntryStats entry_stats(std::uint32_t index) const {
    return index < entries.size() ? entries[index] : EntryStats{};
  }
  /// Returns the distribution of a feature over all rows, with a total weight of about 1. Without a
  /// sketch, it only has the right mean and variance.
  [[nodiscard]] ValueSketch describe(std::uint32_t index) const;

  friend bool operator==(const ColumnSummary&, const ColumnSummary&) = default;
};

/// Returns the exponent e for which 2^e times the positive row `norm` lies in [0.5005, 1.001).
/// Short rows are not enlarged, so the result is at most 0.
[[nodiscard]] std::int32_t to_scale_exponent(double norm);

/// Returns the statistics of `rows`, which are about the fraction `share` of the data. Neither the
/// result nor the bound on the memory depends on `threads`. Advances `progress` by the number of
/// batches.
///
/// Features that occur at least twice in a sample come first, by descending frequency, so their
/// weights share cache lines and the index gaps in deltas are small. The rest follow in the order
/// in which training meets them, so the rare features of a row are adjacent. The features of dense
/// rows keep the order of their ids.
[[nodiscard]] ColumnSummary summarize_columns(const RowSelection& rows, unsigned threads,
                                              double share = 1.0,
                                              ProgressMeter* progress = nullptr);

/// Returns the statistics of the rows of all `parts`. If there are several, the features of their
/// samples come first, by descending frequency and then by id. The rare features follow in the
/// order of their first appearance, so those of one part stay adjacent. Apart from that, the order
/// of the parts affects only rounding.
[[nodiscard]] ColumnSummary combine_columns(std::span<const ColumnSummary* const> parts);

}  // namespace hogwild::sgd
