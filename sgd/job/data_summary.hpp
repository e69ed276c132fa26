#pragma once

// With --shard, and with --split on text, no node reads all rows. The constants of the run are then
// derived from statistics that can be merged:
//
//   SummaryCollector     reads one part of the rows and returns its DataSummary
//   combine_summaries()  adds up the summaries of several parts
//   merge_summaries()    derives the RunConstants from them, by the rules that apply to whole data
//   remap_shard()        converts a member's rows to these constants
//
// Counts, means and variances merge exactly. Medians and outliers do not, so the frequent columns
// and the regression targets also have a ValueSketch. The alternative, a second round in which the
// members measure their rows around the merged means, would need another state in every member.

#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/data/dataset/spill.hpp"
#include "sgd/data/training/training_rows.hpp"
#include "sgd/data/training/value_sketch.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::sgd {

/// The statistics of one feature's values in the rows that have it, in the units of the input.
struct EntryStats {
  float mean = 0.0F;
  float deviation = 0.0F;
  float extreme = 0.0F;  ///< the value with the largest magnitude

  friend bool operator==(const EntryStats&, const EntryStats&) = default;
};

/// The distribution of one feature over all rows, by sample weight. A missing entry counts as 0.
struct ColumnSketch {
  std::uint32_t feature = 0;  ///< the 0-based feature id in the input data
  ValueSketch values{};

  friend bool operator==(const ColumnSketch&, const ColumnSketch&) = default;
};

/// The resolutions of the sketches; see compress_values(). Targets need a precise median.
inline constexpr int kColumnResolution = 1;
inline constexpr int kTargetResolution = 16;

/// The number of rows whose norm lies in [2^exponent, 2^(exponent + 1)) times kUnitRowNorm.
struct NormCount {
  std::int32_t exponent = 0;
  std::uint64_t rows = 0;

  friend bool operator==(const NormCount&, const NormCount&) = default;
};

/// The statistics of one part of the training rows: a member's shard with `--shard`, or its
/// assigned segments of text with `--split`. The summaries of all members are enough to compute the
/// RunConstants, so no row has to leave its node.
struct DataSummary {
  std::uint64_t rows = 0;
  /// A hash of the shard's rows, labels and weights. For text, the index of the first segment.
  std::uint64_t fingerprint = 0;
  std::uint64_t test_fingerprint = 0;  ///< a hash of the shared test data, or 0 for none
  double mean_weight = 1.0;            ///< the mean sample weight of the rows
  bool is_multilabel = false;
  std::vector<float> labels{};             ///< the classes, ascending; empty for regression
  std::vector<double> label_weights{};     ///< for each of `labels`, the total weight of its rows
  ValueSketch targets{};                   ///< the regression targets; each row has the weight 1
  double residual_spread = 0.0;            ///< see estimate_residual_spread(); 0 if it is unknown
  std::vector<std::uint32_t> features{};   ///< the ids of the features that occur, ascending
  std::vector<std::uint32_t> frequency{};  ///< for each of `features`, the rows that have it
  std::vector<EntryStats> entries{};       ///< for each of `features`
  std::vector<ColumnSketch> sketches{};    ///< for the most frequent features, by ascending id
  std::vector<NormCount> norms{};          ///< by ascending exponent; zero rows are left out
  std::uint32_t array_columns = 0;         ///< the width of the input if it is an array, or 0
  std::vector<SegmentSummary> segments{};  ///< for text with --split, by ascending index

  [[nodiscard]] double total_weight() const { return mean_weight * static_cast<double>(rows); }
  /// Returns the sketch of the feature with the id `feature`, or null if it has none.
  [[nodiscard]] const ValueSketch* find_sketch(std::uint32_t feature) const;
  /// Returns the distribution of the feature with the id `feature` over all rows. If the feature
  /// has no sketch, the result only has the right mean and variance.
  [[nodiscard]] ValueSketch describe_column(std::uint32_t feature) const;

  friend bool operator==(const DataSummary&, const DataSummary&) = default;
};

/// Encodes or decodes `summary`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, DataSummary& summary);

/// Returns the statistics of the rows of all `parts` together. Their order affects only rounding.
/// The fingerprints and the segments of the result are not set.
[[nodiscard]] DataSummary combine_summaries(std::span<const DataSummary* const> parts);

/// Computes the constants of a run with `settings` from the summaries of all members, in any order.
/// `recipe` is RunSpec::recipe. The objective is that of the rows as one data set, except that
/// medians and the scales of columns with outliers are estimates. The result includes the features
/// and labels that the settings declare.
///
/// Returns an error if the summaries are incompatible, or have undeclared features or labels.
/// REQUIRES: the summaries are all of shards, or cover each segment of a text exactly once.
[[nodiscard]] std::expected<RunConstants, std::string> merge_summaries(
    std::span<const DataSummary> summaries, const RunSettings& settings = {},
    std::string_view recipe = {});

/// Returns what fit_standardization() needs to know about a run with `settings`, whose features are
/// produced by the serialized `recipe`, if that is not empty.
[[nodiscard]] StandardizationOptions make_standardization_options(const RunSettings& settings,
                                                                  std::string_view recipe);

/// Returns a copy of `shard`, one member's private rows, converted to the feature order, global
/// scale, label encoding and mean weight that all members share in `run`. Its columns are not yet
/// standardized, and the order of the rows is unchanged. The copy is in memory, or on disk if
/// it exceeds the limit of `spill`.
///
/// Returns an error if the shard has a label or feature that the run lacks.
/// The shards whose summaries were merged into `run` never cause these errors.
[[nodiscard]] std::expected<TrainingSet, std::string> remap_shard(const TrainingSet& shard,
                                                                  const RunConstants& run,
                                                                  unsigned threads = 1,
                                                                  const SpillPolicy& spill = {});

}  // namespace hogwild::sgd
