#pragma once

// sgd/data/dataset/ represents labeled rows as their source provides them: in source order,
// with the source's feature ids and label values.
//
//   Source        reads the segments of one format, and delivers their rows in batches
//   RowBatch      is a RowMatrix with labels, weights and line numbers
//   RowStore      keeps rows in memory, or if they exceed a limit, in temporary files
//   RowSelection  numbers the training rows or the held-out rows of some batches
//
// LabelEncoding decides whether the labels describe a binary, multiclass, multilabel or regression
// problem, and RowLabels holds the labels in the form that the learner reads.

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/row_matrix.hpp"
#include "sgd/data/dataset/row_vector.hpp"

namespace hogwild::sgd {

/// Selects the training or the test split of a data set.
enum class DataSplit : std::uint8_t { kTrain, kTest };

/// The label value of an unlabeled row. It is NaN, so test for it with std::isnan().
inline constexpr double kNoLabel = std::numeric_limits<double>::quiet_NaN();

/// The second or a later label of a multilabel row, such as 17 in the line `3,17 5:1`.
struct ExtraLabel {
  std::uint64_t row;
  float label;

  friend bool operator==(const ExtraLabel&, const ExtraLabel&) = default;
};

struct EntryLists;
class KeptValues;

/// Labeled rows in the order of their source, with the source's feature ids and labels.
///
/// It is move-only. encode_rows() converts it to the form that is used for training.
struct RowBatch {
  std::string name{};                    ///< the path, "-" or synth:…, for messages
  RowMatrix rows{};                      ///< feature j is svmlight id j + 1
  RowVector<double> label{};             ///< first label of each row, or kNoLabel
  RowVector<ExtraLabel> extra_labels{};  ///< sorted by row; empty unless multilabel
  RowVector<float> weight{};             ///< sample weight per row; may be empty if all are 1
  std::uint32_t feature_count = 0;       ///< the largest 1-based feature id
  std::uint32_t array_columns = 0;       ///< the width of the source if it is an array, or 0
  /// For each line that starts no row, such as a comment, the row that follows it.
  RowVector<std::uint32_t> skipped_lines{};
  std::uint64_t lines_before = 0;  ///< the lines from `first_byte` to this batch
  std::uint64_t first_byte = 0;    ///< where the rows' segment starts in a text file
  /// The values that a table of predictions copies from its input. Null unless requested.
  std::shared_ptr<const KeptValues> kept{};
  bool may_be_empty = false;  ///< True if an input with only this batch is valid even without rows.
  /// The exposure of each row, if the rows come from a table with exposures
  /// and are read for prediction.
  std::vector<double> exposure{};
  /// The group id of each row, or empty if the rows have no groups. The rows of a group stay
  /// together when test rows and validation rows are chosen.
  RowVector<std::uint32_t> group{};
  /// For each term of a recipe, the features that it gave to each row. Null unless requested.
  std::shared_ptr<const std::vector<EntryLists>> term_entries{};
  /// Holds the features that the --init model would give these rows in prediction. It is set only
  /// in a run with --init, and only if these features may differ from `rows`.
  std::optional<RowMatrix> rows_as_predicted{};
  bool has_clamped_outliers = false;  ///< True if `rows_as_predicted` hides an extreme value.
  RowVector<std::uint64_t> hash{};    ///< The result of hash_rows(), or empty if it was not kept.
  bool is_spilled = false;            ///< True if a RowStore has put the arrays into files.

  [[nodiscard]] std::size_t row_count() const { return rows.row_count(); }
  /// Returns true if some row has a sample weight other than 1.
  [[nodiscard]] bool has_weights() const {
    return std::ranges::count(weight, 1.0F) != std::ssize(weight);
  }
  [[nodiscard]] float row_weight(std::size_t row) const {
    return weight.empty() ? 1.0F : weight[row];
  }
  [[nodiscard]] std::optional<std::uint32_t> row_group(std::size_t row) const {
    return group.empty() ? std::nullopt : std::optional(group[row]);
  }
  /// Records that `count` lines without a row come directly before `row`, the latest row so far.
  void skip_lines(std::size_t row, std::size_t count);
  /// Returns the 1-based line of `row`, counted from `first_byte`.
  [[nodiscard]] std::uint64_t line_number(std::size_t row) const;
  /// Returns an error at the line of `row`. It reads the file up to `first_byte`, to count lines.
  [[nodiscard]] std::unexpected<DataError> row_error(std::size_t row, std::string reason) const;
  /// Returns all labels of `row` except its first, by binary search.
  [[nodiscard]] std::span<const ExtraLabel> find_extra_labels(std::uint64_t row) const {
    return std::ranges::equal_range(extra_labels, row, {}, &ExtraLabel::row);
  }
  /// Calls visit(label) for each label of `row`.
  template <class Visit>
  void for_each_label(std::size_t row, const Visit& visit) const {
    if (!std::isnan(label[row])) visit(label[row]);
    for (const ExtraLabel& extra : find_extra_labels(row)) visit(double{extra.label});
  }
};

/// Consecutive batches of rows. All are sparse, or all are dense with the features 0, 1, 2, ….
using Batches = std::vector<RowBatch>;

/// Returns one hash per row, of its labels, its nonzeros, its sample weight and its group.
[[nodiscard]] RowVector<std::uint64_t> hash_rows(const RowBatch& batch);

/// A hash of rows and their order. It depends neither on their format nor on their division into
/// batches, and is not cryptographic.
class Fingerprint {
 public:
  /// Adds the next rows, given their hash_rows().
  void add(std::span<const std::uint64_t> hashes);
  [[nodiscard]] std::uint64_t value() const;

 private:
  std::uint64_t rows_ = 0;
  std::uint64_t sum_ = 0;
};

/// Returns the Fingerprint of `batches`. Without RowBatch::hash, it reads all entries.
[[nodiscard]] std::uint64_t compute_fingerprint(std::span<const RowBatch> batches,
                                                unsigned threads);

}  // namespace hogwild::sgd
