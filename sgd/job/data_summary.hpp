#pragma once

// The constants of a run are derived from the same statistics by the same rules, regardless of how
// the rows are divided:
//
//   summarize_rows()   returns the DataSummary of the rows that one process has read
//   merge_summaries()  computes the RunConstants from summaries that cover all rows
//   make_encoding()    converts these constants to the form that encode_rows() applies
//
// Counts, means and variances can be added up. Medians and outliers cannot, so the frequent columns
// and the regression targets also have a ValueSketch.

#include <algorithm>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/input/table/recipe/input_schema.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/rows/survey/close_columns.hpp"
#include "sgd/rows/survey/label_profiles.hpp"
#include "sgd/rows/training/class_pairs.hpp"
#include "sgd/rows/training/column_summary.hpp"
#include "sgd/rows/training/encoding.hpp"

namespace hogwild::sgd {

struct RowEvidence;
struct ShardStatistics;

/// The minimum number of groups in grouped data.
inline constexpr std::size_t kMinGroups = 5;
inline constexpr const char* kMixedGroupsMessage =
    "only some of the rows have groups; expected the group column in all files";

/// Resolution of the sketch of the regression targets, whose median must be precise; see
/// SketchBuilder.
inline constexpr int kTargetResolution = 16;

/// Error messages for data from which nothing can be learned.
inline constexpr const char* kNoFeaturesMessage =
    "no row has any features, so there is nothing to learn from";
inline constexpr const char* kNoWeightMessage =
    "all rows have weight 0; expected at least one positive weight";

/// Row count and weight statistics for one label.
struct ClassCount {
  double label = 0.0;
  std::uint64_t rows = 0;
  double weight = 0.0;              ///< Total sample weight of the rows.
  std::uint64_t weighted_rows = 0;  ///< Number of rows with a positive sample weight.
  double max_weight = 0.0;          ///< The largest sample weight.

  /// Adds the counts in `more`, which must be for the same label.
  void add(const ClassCount& more) {
    rows += more.rows;
    weight += more.weight;
    weighted_rows += more.weighted_rows;
    max_weight = std::max(max_weight, more.max_weight);
  }

  friend bool operator==(const ClassCount&, const ClassCount&) = default;
};

/// Label statistics for a set of rows. Until the task is known, the labels are summarized both as
/// classes and as regression targets.
struct LabelSummary {
  bool may_be_classes = true;
  bool may_be_targets = true;
  bool is_multilabel = false;
  /// The counts for each class, sorted by label. Valid only if `may_be_classes` is true.
  std::vector<ClassCount> classes{};
  /// The distribution of the targets, weighted by row count. Valid only if `may_be_targets` is
  /// true.
  ValueSketch targets{};
  /// The features of each label, for guess_task(). Empty unless the task is still open.
  LabelProfiles profiles{};

  friend bool operator==(const LabelSummary&, const LabelSummary&) = default;
};

/// Statistics for all training rows, or for a subset of their partitions. The summaries of all
/// partitions are enough to compute the RunConstants, so no row has to leave its node.
struct DataSummary {
  ColumnSummary columns{};
  LabelSummary labels{};
  ClosePairs close_pairs{};
  /// The number of columns if the input is an array, and 0 otherwise.
  std::uint32_t array_columns = 0;
  /// A hash of the rows, labels and weights. For a summary of segments, this is the index of the
  /// first segment instead.
  std::uint64_t fingerprint = 0;
  std::uint64_t test_fingerprint = 0;      ///< A hash of the shared test data, or 0 for none.
  std::vector<SegmentSummary> segments{};  ///< The segments that contain the rows, if any.
  /// Value ranges of a table's columns, used to widen the ranges in the recipe.
  std::vector<ColumnRange> ranges{};
  /// This shard's contribution to fitting a recipe jointly with the other shards; see
  /// shard_statistics.hpp.
  std::shared_ptr<const ShardStatistics> shard_statistics{};
  /// The kMinGroups smallest values of RowBatch::group (or all values, if there are fewer),
  /// including those from held-out rows. Used to check that the data has enough groups.
  std::vector<std::uint32_t> groups{};
  /// Set only if the job needs them; see stages/pattern_rule.hpp.
  std::optional<ClassPairs> class_pairs{};
  /// Set while the recipe of a --split run is not confirmed; see row_evidence.hpp. The summary then
  /// only counts the rows.
  std::shared_ptr<const RowEvidence> evidence{};

  [[nodiscard]] std::uint64_t rows() const { return columns.rows; }
  [[nodiscard]] InputSchema schema() const;
  /// Adds `group` to `groups` if it is one of the kMinGroups smallest values seen so far.
  void add_group(std::uint32_t group);

  friend bool operator==(const DataSummary&, const DataSummary&) = default;
};

/// Encodes or decodes `summary`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, DataSummary& summary);

/// Returns the statistics of `rows`, leaving the fingerprints, segments and ranges unset. See
/// summarize_columns() for `share` and `progress`. The result also lists classes that occur only in
/// the held-out rows of the same batches, because the model needs an output for every class. Fails
/// at the first label that is invalid for `kind`, or at an invalid weight.
[[nodiscard]] Result<DataSummary> summarize_rows(const RowSelection& rows, LabelKind kind,
                                                 unsigned threads, double share = 1.0,
                                                 ProgressMeter* progress = nullptr);

/// Checks that every class in `labels` is listed in `declared`, which is sorted in ascending order.
/// An empty list allows all classes.
[[nodiscard]] std::expected<void, std::string> validate_declared_labels(
    const LabelSummary& labels, const std::vector<float>& declared);

/// Merges the statistics in `parts` into one summary. The order of `parts` affects only rounding
/// and the order of the rare features. The fingerprints of the result are not set.
[[nodiscard]] DataSummary combine_summaries(std::span<const DataSummary* const> parts);

/// Returns the statistics of the labels of all `parts` together.
[[nodiscard]] LabelSummary combine_labels(std::span<const DataSummary* const> parts);

/// Returns the ClassPairs of all `parts` together, or nullopt unless every part has them.
[[nodiscard]] std::optional<ClassPairs> combine_class_pairs(
    std::span<const DataSummary* const> parts);

/// Returns the number of classes in the `summaries`, or 0 if their labels are regression targets,
/// or a row has several.
[[nodiscard]] std::size_t count_exclusive_classes(std::span<const DataSummary* const> summaries,
                                                  LabelKind kind);

/// Returns the number of the first row of each segment, counted over the whole input.
/// REQUIRES: the `summaries` cover each segment exactly once.
[[nodiscard]] std::vector<std::uint64_t> find_segment_starts(
    std::span<const std::shared_ptr<const DataSummary>> summaries);

/// Returns how labels are interpreted for `loss`, or LabelKind::kGuess if the loss is not known
/// yet.
[[nodiscard]] inline LabelKind to_label_kind(std::optional<Loss> loss) {
  return loss ? traits(*loss).targets : LabelKind::kGuess;
}

/// Computes the constants of a run from the `summaries`, which may be in any order, and from the
/// labels declared in `settings`. `kind` specifies how labels are interpreted. If `initial` is not
/// null, its rows are also taken into account for the features, their scales and the label
/// statistics.
///
/// Returns an error if the summaries are incompatible, or have undeclared labels.
/// REQUIRES: the summaries cover each partition exactly once.
[[nodiscard]] std::expected<RunConstants, std::string> merge_summaries(
    std::span<const DataSummary* const> summaries, const RunSettings& settings = {},
    const SharedRecipe& recipe = {}, LabelKind kind = LabelKind::kGuess,
    const InitialModel* initial = nullptr);

/// Returns the encoding that converts input rows to training rows for a run with these `constants`.
[[nodiscard]] Encoding make_encoding(const RunConstants& constants, unsigned threads = 1);
/// Returns about how much memory the result of make_encoding() holds.
[[nodiscard]] std::uint64_t estimate_encoding_bytes(const RunConstants& constants);

/// Returns a nonzero hash of the training rows of a run and of their encoding. Rows encoded for one
/// run can be reused by any run with the same hash.
[[nodiscard]] std::uint64_t hash_encoding(const RunConstants& constants);

}  // namespace hogwild::sgd
