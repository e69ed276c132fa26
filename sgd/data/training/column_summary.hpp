#pragma once

// The statistics from which every route derives the order and the scales of the features. They can
// be merged, so it does not matter how the rows are divided.
//
// The list of features and their mean squares cover all rows. The distribution of each feature
// comes from a random sample of about two million values, so the cost is nearly constant and a
// cache need not be read. All values are in the units of the input.

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/data/training/training_rows.hpp"
#include "sgd/data/training/value_sketch.hpp"

namespace hogwild::sgd {

/// Returns the size of the sample of a data set whose rows are like `rows`. Smaller data are
/// measured in full. REQUIRES: `rows` is not empty.
[[nodiscard]] std::uint64_t count_sample_rows(const RowMatrix& rows);

/// What is known about every feature.
struct FeatureSize {
  std::uint32_t id = 0;  ///< 0-based, as the input numbers it.
  float root_mean_square = 0.0F;
  float extreme = 0.0F;  ///< The value of the largest magnitude that was seen, or 0.

  friend bool operator==(const FeatureSize&, const FeatureSize&) = default;
};

/// The entries of one feature in the sample, by sample weight.
struct EntryStats {
  float share = 0.0F;  ///< The fraction of the rows that have an entry.
  float mean = 0.0F;
  float deviation = 0.0F;

  /// Returns the mean of (x − centre)² over all rows. A missing entry counts as 0.
  [[nodiscard]] double mean_square(double centre = 0.0) const;

  friend bool operator==(const EntryStats&, const EntryStats&) = default;
};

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
  double mean_weight = 1.0;              ///< The mean sample weight of the rows.
  double max_norm = 0.0;                 ///< The norm of the longest row that was seen.
  std::int32_t scale_exponent = 0;       ///< The exponent of the RowScale that suits these rows.
  std::vector<FeatureSize> features{};   ///< In training order: frequent features come first.
  std::vector<EntryStats> entries{};     ///< For the leading `features`; the others are rare.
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

/// Returns the statistics of `set`, in its feature order. It reads a sample of the rows, and all
/// rows only if its mean squares are unreliable, or show that the sample lacks some huge value.
[[nodiscard]] ColumnSummary summarize_columns(const TrainingSet& set);

/// Returns the statistics of the rows of all `parts`. Their order affects only rounding. The
/// features are ordered by descending frequency, then by id.
[[nodiscard]] ColumnSummary combine_columns(std::span<const ColumnSummary* const> parts);

/// The sum of squares and the extreme value of each feature in a stream of rows.
class FeatureTotals {
 public:
  /// Adds the `rows` that have a positive weight in `weights`, or all if that is empty.
  void add(const RowMatrix& rows, std::span<const float> weights = {});
  /// Returns the features that occurred, in a data set of `rows` rows.
  [[nodiscard]] std::vector<FeatureSize> list(std::uint64_t rows) const;

 private:
  struct Total {
    double squares = 0.0;
    float extreme = 0.0F;
    bool occurs = false;
  };

  Total& find(std::uint32_t feature);
  void add_dense(const RowMatrix& rows);

  std::vector<Total> small_ids_;  ///< Indexed by feature.
  boost::unordered_flat_map<std::uint32_t, Total> large_ids_;
};

/// Returns the statistics of `rows` unweighted rows with `nonzeros` entries, of which only the
/// `totals` and a `sample` were kept. The weight of a sampled row is the number of rows that it
/// stands for. The sample may be empty.
[[nodiscard]] ColumnSummary summarize_columns(const TrainingSet& sample,
                                              const FeatureTotals& totals, std::uint64_t rows,
                                              std::uint64_t nonzeros);

}  // namespace hogwild::sgd
