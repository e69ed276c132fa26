#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/data/row_room.hpp"
#include "sgd/data/training_rows.hpp"
#include "sgd/replica/run_info.hpp"
#include "sgd/replica/wire.hpp"

namespace hogwild::sgd {

/// The segments of split text that one member surveys before the run: every `count`-th one, from
/// `index` on. A count of 0 stands for no share.
struct StatsAssignment {
  std::uint32_t index = 0;
  std::uint32_t count = 0;

  friend bool operator==(const StatsAssignment&, const StatsAssignment&) = default;
};

/// How a feature is centred and scaled for training, see RunConstants.
struct FeatureScaling {
  std::uint32_t feature = 0;
  float factor = 1.0F;
  float mean = 0.0F;

  friend bool operator==(const FeatureScaling&, const FeatureScaling&) = default;
};

/// A summary of a private part of the training data (`--shard`), or of its share of
/// split text: enough to make the constants of a run of all parts, and no row.
struct DataSummary {
  std::uint64_t rows = 0;
  std::uint64_t fingerprint = 0;
  std::uint64_t test_fingerprint = 0;  ///< 0: it has no test data
  std::int32_t scale_exponent = 0;
  bool is_multilabel = false;
  std::vector<float> labels{};             ///< that some row has; ascending; none of numbers
  TargetStats target_stats{};                   ///< of labels that are numbers
  std::vector<std::uint32_t> features{};   ///< that some row has
  std::vector<std::uint32_t> frequency{};  ///< rows that have it, for each of `features`
  std::vector<double> mean_square{};       ///< for each of `features`: centred, but not scaled
  // Of split text only.
  StatsAssignment assignment{};
  std::vector<SegmentSummary> segments{};  ///< of the share
  /// Ascending. Those that are centred follow from a sample of the text, and are in all summaries.
  std::vector<FeatureScaling> scalings{};

  friend bool operator==(const DataSummary&, const DataSummary&) = default;
};

/// Cost: one pass over the rows.
[[nodiscard]] DataSummary summarize_shard(const TrainingSet& shard, std::uint64_t test_fingerprint);

void code(Codec& codec, DataSummary& summary);

/// The constants of a run of all parts: as if their rows were one set, but for the scale, which is
/// the smallest of the parts' own, and medians of labels, which are the means of the parts' own.
/// Any order of the parts gives the same. It has room for what `shape` declares, too. Errors: parts
/// that cannot be one set, or have more than was declared. REQUIRES: private parts, or each share
/// of a text once.
[[nodiscard]] std::expected<RunConstants, std::string> merge_summaries(
    std::span<const DataSummary> summaries, const DeclaredSchema& shape = {});

/// `part` in the run's order of features, scale and columns. Rows stay in their order.
/// Errors: a label, feature or scale that the run has no place for. Cost: the rows are in memory
/// twice for a while; with `new_file` the new ones are on disk.
[[nodiscard]] std::expected<TrainingSet, std::string> remap_shard(const TrainingSet& shard,
                                                                   const RunConstants& run,
                                                                   const TempFileFactory& new_file = {});

}  // namespace hogwild::sgd
