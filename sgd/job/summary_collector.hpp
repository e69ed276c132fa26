#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <limits>
#include <map>
#include <span>
#include <vector>

#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/training/training_rows.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {

/// Computes the DataSummary of some rows in one pass.
///
/// Counts, means and variances cover all rows. The sketches of the columns and the spread of the
/// residuals come from a random sample, which is all that the collector keeps of the rows. Besides
/// the sample, it needs about 50 bytes per feature.
///
/// Thread safety: none. Give each thread its own collector, and call combine_summaries().
class SummaryCollector {
 public:
  /// Creates a collector whose sample has at most about `max_sample_entries` entries.
  SummaryCollector(bool is_regression, std::uint64_t max_sample_entries)
      : is_regression_(is_regression), max_sample_entries_(max_sample_entries) {}

  /// Adds the rows of `batch`. Their labels are not validated.
  void add(const Dataset& batch);
  /// Adds the rows of `set`, with the feature ids and values that they had in the input.
  void add(const TrainingSet& set);
  /// Returns the statistics of the added rows, without fingerprints, assignment and segments.
  [[nodiscard]] DataSummary finish() &&;

 private:
  /// The sums over one feature's entries, relative to its first value to avoid cancellation.
  struct FeatureSums {
    std::uint32_t feature = 0;
    float origin = 0.0F;
    float extreme = 0.0F;
    std::uint32_t rows = 0;     ///< Entries beyond the range of this counter are ignored.
    std::uint32_t skipped = 0;  ///< How many of these rows have the weight 0.
    double sum = 0.0;
    double squares = 0.0;

    void add(float value);
    /// Counts an entry in a row of weight 0, whose value has no effect.
    void skip();
    [[nodiscard]] EntryStats stats() const;
  };
  struct Entry {
    std::uint32_t slot = 0;  ///< The index of the feature in features_.
    float value = 0.0F;
  };
  struct SampledRow {
    std::uint64_t key = 0;
    double label = 0.0;
    float weight = 1.0F;
    std::vector<Entry> entries{};
  };

  std::uint32_t find_slot(std::uint32_t feature);
  /// Adds a row with the given `entries`, and the labels and weight of `row` in `metadata`.
  void add_row(std::span<const Entry> entries, const Dataset& metadata, std::size_t row);
  void add_to_sample(SampledRow row);
  /// Returns the slots of the features that occur, by descending frequency. Only the first `count`
  /// are returned.
  [[nodiscard]] std::vector<std::uint32_t> find_frequent_slots(std::size_t count) const;
  [[nodiscard]] std::vector<ColumnSketch> sketch_columns() const;
  [[nodiscard]] double measure_residuals(double median) const;

  // Fixed after construction.
  bool is_regression_;
  std::uint64_t max_sample_entries_;
  // Totals over all rows.
  std::uint64_t rows_ = 0;
  std::uint64_t nonzeros_ = 0;
  double weight_ = 0.0;
  bool is_multilabel_ = false;
  std::map<float, double> label_weights_;
  ValueSketch targets_;
  std::map<std::int32_t, std::uint64_t> norms_;  ///< See NormCount.
  std::vector<FeatureSums> features_;
  boost::unordered_flat_map<std::uint32_t, std::uint32_t> slots_;  ///< By feature id.
  // The sample holds the rows whose key is at most max_key_.
  std::vector<SampledRow> sample_;
  std::uint64_t sample_entries_ = 0;
  std::uint64_t max_key_ = std::numeric_limits<std::uint64_t>::max();
};

/// Returns the summary of a member's private `shard`. `test_fingerprint` is the hash of the test
/// data that the members share, or 0. `held_out` holds the member's private test rows, if any. The
/// summary lists their classes, too, because the model needs an output for each.
[[nodiscard]] DataSummary summarize_shard(const TrainingSet& shard, std::uint64_t test_fingerprint,
                                          const Dataset* held_out = nullptr);

}  // namespace hogwild::sgd
