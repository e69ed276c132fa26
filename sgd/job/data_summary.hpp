#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/data/dataset/spill.hpp"
#include "sgd/data/training/training_rows.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::sgd {

/// The segments of text that one member reads in the statistics pass before a --split run: segments
/// `index`, `index + count`, `index + 2·count`, and so on.
struct StatsAssignment {
  std::uint32_t index = 0;
  std::uint32_t count = 0;  ///< the number of members in the pass; 0 means no assignment

  friend bool operator==(const StatsAssignment&, const StatsAssignment&) = default;
};

/// The standardization of one feature: training uses (x − mean)·factor in place of its value x.
struct FeatureScaling {
  std::uint32_t feature = 0;  ///< the 0-based feature id in the input data
  float factor = 1.0F;        ///< a power of two
  float mean = 0.0F;

  friend bool operator==(const FeatureScaling&, const FeatureScaling&) = default;
};

/// The statistics of one member's training rows: its shard with `--shard`, or its
/// assigned segments of text with `--split`. The summaries of all members are enough to compute the
/// RunConstants, so no row has to leave its node.
struct DataSummary {
  std::uint64_t rows = 0;
  std::uint64_t fingerprint = 0;       ///< a hash of the shard; for text, the assignment's index
  std::uint64_t test_fingerprint = 0;  ///< a hash of the member's test data, or 0 for none
  std::int32_t scale_exponent = 0;     ///< all values are multiplied by 2 to this power
  bool is_multilabel = false;
  /// The classes that occur, ascending; empty for regression.
  std::vector<float> labels{};
  TargetStats target_stats{};              ///< location and spread of regression targets
  std::vector<std::uint32_t> features{};   ///< the ids of the features that occur
  std::vector<std::uint32_t> frequency{};  ///< for each of `features`, the rows that have it
  std::vector<double> mean_square{};       ///< for each of `features`; centred, but not scaled
  // The remaining fields are used only for text with --split.
  StatsAssignment assignment{};
  std::vector<SegmentSummary> segments{};  ///< one per assigned segment
  /// The features that need standardization, sorted by id. The means come from a sample of the
  /// whole text, so they are the same in all summaries.
  std::vector<FeatureScaling> scalings{};

  friend bool operator==(const DataSummary&, const DataSummary&) = default;
};

/// Computes the summary of a member's private `shard` in one pass over its rows. `test_fingerprint`
/// is the hash of the member's test data, or 0 if it has none.
[[nodiscard]] DataSummary summarize_shard(const TrainingSet& shard, std::uint64_t test_fingerprint);

/// Encodes or decodes `summary`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, DataSummary& summary);

/// Computes the constants of a run from the summaries of all members, in any order. The result is
/// as if the rows were one data set, with two exceptions: the scale is the smallest of the members'
/// scales, and the median of the targets is a weighted mean of their medians. It also includes the
/// features and labels that `schema` declares.
///
/// Returns an error if the summaries are incompatible, or have features or labels outside `schema`.
/// REQUIRES: the summaries are all of shards, or cover each segment of a text exactly once.
[[nodiscard]] std::expected<RunConstants, std::string> merge_summaries(
    std::span<const DataSummary> summaries, const DeclaredSchema& schema = {});

/// Returns a copy of `shard`, one member's private rows, converted to the feature order, scale and
/// label encoding that all members share in `run`. The order of the rows is unchanged. The copy is
/// in memory, or on disk if `create_file` is given.
///
/// Returns an error if the shard has a label or feature that the run lacks, or needs a smaller
/// scale.
[[nodiscard]] std::expected<TrainingSet, std::string> remap_shard(
    const TrainingSet& shard, const RunConstants& run, const TempFileFactory& create_file = {});

}  // namespace hogwild::sgd
