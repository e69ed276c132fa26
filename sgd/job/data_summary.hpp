#pragma once

// Every route derives the constants of a run from the same statistics, by the same rules:
//
//   summarize_rows()     returns the DataSummary of loaded rows, and SummaryCollector that of
//                        segments (summary_collector.hpp)
//   derive_constants()   derives the RunConstants from the summary of all rows
//   merge_summaries()    does so from the summaries of several parts
//   remap_shard()        converts a member's rows to these constants
//
// Counts, means and variances can be added up. Medians and outliers cannot, so the frequent columns
// and the regression targets also have a ValueSketch.

#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/data/dataset/spill.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/training/column_summary.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::sgd {

/// The resolution of the sketch of the targets, which need a precise median; see SketchBuilder.
inline constexpr int kTargetResolution = 16;

/// The rows that have one label.
struct ClassCount {
  double label = 0.0;
  std::uint64_t rows = 0;
  double weight = 0.0;  ///< Their total sample weight.

  friend bool operator==(const ClassCount&, const ClassCount&) = default;
};

/// The labels of some rows. While the task is open, they count both as classes and as targets.
struct LabelSummary {
  bool may_be_classes = true;
  bool may_be_targets = true;
  bool is_multilabel = false;
  std::vector<ClassCount> classes{};  ///< By ascending label; valid if `may_be_classes`.
  ValueSketch targets{};              ///< Each row has the weight 1; valid if `may_be_targets`.
  double residual_spread = 0.0;       ///< See estimate_residual_spread(); 0 if it is unknown.

  void set_multilabel() {
    is_multilabel = true;
    may_be_targets = false;
  }

  friend bool operator==(const LabelSummary&, const LabelSummary&) = default;
};

/// The statistics of the training rows, or of some partitions of them. The summaries of all
/// partitions are enough to compute the RunConstants, so no row has to leave its node.
struct DataSummary {
  ColumnSummary columns{};
  LabelSummary labels{};
  std::uint32_t array_columns = 0;  ///< The width of the input if it is an array, or 0.
  /// A hash of the rows, labels and weights. For segments, the index of the first.
  std::uint64_t fingerprint = 0;
  std::uint64_t test_fingerprint = 0;      ///< A hash of the shared test data, or 0 for none.
  std::vector<SegmentSummary> segments{};  ///< The segments that the rows are from, if any.
  std::vector<ColumnRange> ranges{};       ///< For a table; they widen those of the recipe.

  [[nodiscard]] std::uint64_t rows() const { return columns.rows; }

  friend bool operator==(const DataSummary&, const DataSummary&) = default;
};

/// Encodes or decodes `summary`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, DataSummary& summary);

/// Returns the statistics of the rows of all `parts` together. Their order affects only rounding.
/// The fingerprints, segments and ranges of the result are not set.
[[nodiscard]] DataSummary combine_summaries(std::span<const DataSummary* const> parts);

/// Returns the constants of a run with `settings` on the rows that `all` describes, in its feature
/// order. `recipe` is RunSpec::recipe. REQUIRES: `all` describes the labels as `encoding` needs.
[[nodiscard]] RunConstants derive_constants(const DataSummary& all, const LabelEncoding& encoding,
                                            const RunSettings& settings = {},
                                            const SharedRecipe& recipe = {});

/// Returns how labels are read for `loss`, or before it is known.
[[nodiscard]] inline LabelKind to_label_kind(std::optional<Loss> loss) {
  if (!loss) return LabelKind::kGuess;
  return is_regression(*loss) ? LabelKind::kRegression : LabelKind::kClasses;
}

/// Returns derive_constants() for the rows of all `summaries`, which may have any order, and with
/// the labels that the settings declare. `kind` says how to read the labels.
///
/// Returns an error if the summaries are incompatible, or have undeclared labels.
/// REQUIRES: the summaries cover each partition exactly once.
[[nodiscard]] std::expected<RunConstants, std::string> merge_summaries(
    std::span<const DataSummary> summaries, const RunSettings& settings = {},
    const SharedRecipe& recipe = {}, LabelKind kind = LabelKind::kGuess);

/// Returns the centring and scaling of a run's features, for rows that have its feature order and
/// are multiplied by the power of two `row_scale`.
[[nodiscard]] Standardization make_standardization(const RunConstants& constants, float row_scale);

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
