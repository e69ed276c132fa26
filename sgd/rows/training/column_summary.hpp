#pragma once

// A ColumnSummary holds the statistics used to order and scale the features. Summaries can be
// merged, so it does not matter how the rows are divided among nodes.
//
// The list of features, their counts and their mean squares are computed from all rows. The
// distribution of each feature is estimated from a random sample of about two million values, so
// its cost is nearly constant. All values are in the units of the input.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "sgd/rows/io/progress.hpp"
#include "sgd/rows/training/row_sampler.hpp"
#include "sgd/rows/training/training_rows.hpp"
#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {

/// The magnitude and the frequency of one feature, measured over all rows.
struct FeatureSize {
  /// The value at which `count` saturates. A feature with this count is never dropped.
  static constexpr std::uint32_t kMaxCount = UINT32_MAX;

  std::uint32_t id = 0;  ///< The 0-based feature id in the input.
  float root_mean_square = 0.0F;
  float extreme = 0.0F;  ///< The observed value with the largest magnitude, or 0.
  /// The number of rows with a positive sample weight in which the feature is nonzero.
  std::uint32_t count = 0;

  /// Adds `rows` to `count`, saturating at kMaxCount.
  void add_count(std::uint64_t rows) {
    count = static_cast<std::uint32_t>(std::min<std::uint64_t>(count + rows, kMaxCount));
  }

  friend bool operator==(const FeatureSize&, const FeatureSize&) = default;
};

/// Statistics of one feature's entries in the sample, weighted by the rows' sample weights.
struct EntryStats {
  float density = 0.0F;  ///< The fraction of the rows that have an entry.
  float mean = 0.0F;
  float deviation = 0.0F;

  /// Returns the mean of (x − centre)² over all rows. A missing entry counts as 0.
  [[nodiscard]] double mean_square(double centre = 0.0) const;

  friend bool operator==(const EntryStats&, const EntryStats&) = default;
};

/// Converts the `moments` of a feature's entries to EntryStats. `total_sample_weight` is the total
/// weight of all rows, including rows without an entry.
[[nodiscard]] EntryStats to_entry_stats(const Moments& moments, double total_sample_weight);

/// The distribution of one feature over all rows, with a total weight of 1.
struct ColumnSketch {
  std::uint32_t index = 0;  ///< The position in ColumnSummary::features.
  ValueSketch values{};

  friend bool operator==(const ColumnSketch&, const ColumnSketch&) = default;
};

/// Per-feature statistics for a set of rows.
struct ColumnSummary {
  std::uint64_t rows = 0;
  std::uint64_t sampled_rows = 0;
  std::uint64_t nonzeros = 0;
  double mean_weight = 1.0;  ///< The mean sample weight of the rows.
  double mean_squared_weight = 1.0;
  double max_norm = 0.0;  ///< The largest row norm observed.
  /// The exponent used to scale the rows. After multiplying by 2^scale_exponent, typical row norms
  /// are at most 1.
  std::int32_t scale_exponent = 0;
  /// All features in training order, with the frequent features first.
  std::vector<FeatureSize> features{};
  /// Entry statistics for the frequent features, which come first in `features`. Rare features have
  /// no entry statistics.
  std::vector<EntryStats> entries{};
  /// Distributions of the frequent, non-constant features, sorted by index.
  std::vector<ColumnSketch> sketches{};

  [[nodiscard]] double total_weight() const { return mean_weight * static_cast<double>(rows); }
  [[nodiscard]] EntryStats entry_stats(std::uint32_t index) const {
    return index < entries.size() ? entries[index] : EntryStats{};
  }
  /// Returns the distribution of a feature over all rows, with a total weight of about 1. If the
  /// feature has no sketch, only the mean and variance of the result are accurate.
  [[nodiscard]] ValueSketch describe(std::uint32_t index) const;

  friend bool operator==(const ColumnSummary&, const ColumnSummary&) = default;
};

/// Returns the exponent e such that 2^e·norm lies in [0.5005, 1.001), for a positive row `norm`.
/// Rows with a small norm are not scaled up, so the result is at most 0.
[[nodiscard]] std::int32_t to_scale_exponent(double norm);

/// Receives the random sample of summarize_columns(), in its original order, and the result.
using SampleVisitor = std::function<void(std::span<const SampledRow>, const ColumnSummary&)>;

/// Computes the statistics of `rows`. `share` is the approximate fraction of the whole data set
/// that these rows represent. Neither the result nor the memory bound depends on `threads`.
/// Advances `progress` by the number of batches. Calls `visit_sample` once, if it is set and there
/// are rows.
///
/// Features that occur at least twice in the sample come first, by descending frequency, so that
/// their weights share cache lines and the index gaps in deltas are small. The rest follow in the
/// order in which training first encounters them, so that the rare features of a row are adjacent.
/// The features of dense rows stay in id order.
[[nodiscard]] ColumnSummary summarize_columns(const RowSelection& rows, unsigned threads,
                                              double share = 1.0, ProgressMeter* progress = nullptr,
                                              const SampleVisitor& visit_sample = {});

/// Merges the summaries `parts` into one. If there are several parts, the sampled features come
/// first, sorted by descending frequency and then by id. The rare features follow in order of first
/// appearance, so that each part's rare features stay adjacent. Apart from that, the order of the
/// parts affects only rounding.
[[nodiscard]] ColumnSummary combine_columns(std::span<const ColumnSummary* const> parts);

}  // namespace hogwild::sgd
