#pragma once

// sgd/rows/dataset/ represents labeled rows as their source provides them: in source order,
// with the source's feature ids and label values.
//
//   Source        reads the segments of one format, and delivers their rows in batches
//   RowBatch      is a RowMatrix with labels, weights and line numbers
//   RowStore      stores rows in memory, or in temporary files if they exceed a limit
//   RowSelection  is a view of either the training rows or the held-out rows in a list of batches
//
// LabelEncoding decides whether the labels describe a binary, multiclass, multilabel or regression
// problem, and RowLabels holds the labels in the form used by the learner.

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
#include "sgd/rows/dataset/row_matrix.hpp"
#include "sgd/rows/dataset/row_vector.hpp"

namespace hogwild::sgd {

/// Selects the training or the test split of a data set.
enum class DataSplit : std::uint8_t { kTrain, kTest };

/// The label value of an unlabeled row. It is NaN, so test for it with std::isnan().
inline constexpr double kNoLabel = std::numeric_limits<double>::quiet_NaN();

/// An additional label of a multilabel row, such as 17 in the line `3,17 5:1`.
struct ExtraLabel {
  std::uint64_t row;
  float label;

  friend bool operator==(const ExtraLabel&, const ExtraLabel&) = default;
};

struct EntryLists;
class KeptValues;

/// The values of the text columns of a recipe, by column and then by row. Other columns are empty.
using ColumnTexts = std::vector<std::vector<std::string>>;

/// Labeled rows in the order of their source, with the source's feature ids and labels.
///
/// It is move-only. encode_rows() converts it to the form that is used for training.
struct RowBatch {
  std::string name{};  ///< the input name to use in messages
  RowMatrix rows{};    ///< the feature values; feature j is svmlight id j + 1
  /// The first label of each row, or kNoLabel if the row is unlabeled.
  RowVector<double> label{};
  /// The additional labels of rows that have more than one label, sorted by row. Empty unless the
  /// data is multilabel.
  RowVector<ExtraLabel> extra_labels{};
  /// True if the source declares its rows multilabel, even if none of these has several labels.
  bool is_multilabel = false;
  RowVector<float> weight{};        ///< sample weight per row; may be empty if all are 1
  std::uint32_t feature_count = 0;  ///< the largest 1-based feature id
  /// The number of columns if the source is an array, and 0 otherwise.
  std::uint32_t array_columns = 0;
  /// Records the skipped input lines, such as comments, so that line numbers can be computed. Each
  /// element is the index of the row that follows a skipped line.
  RowVector<std::uint32_t> skipped_lines{};
  std::uint64_t lines_before = 0;  ///< number of lines between `first_byte` and this batch
  std::uint64_t first_byte = 0;    ///< byte offset of this batch's segment in a text file
  /// Input values that are copied to the prediction table. Null unless requested.
  std::shared_ptr<const KeptValues> kept{};
  /// If true, an input that consists only of this batch is valid even if the batch has no rows.
  bool may_be_empty = false;
  /// The exposure of each row. Set only when a table with exposures is read for prediction.
  std::vector<double> exposure{};
  /// The group id of each row, or empty if the rows have no groups. When test rows and validation
  /// rows are chosen, all rows of a group end up in the same set.
  RowVector<std::uint32_t> group{};
  /// The features that each term of the recipe generated, listed by term and then by row. Null
  /// unless the caller requested them.
  std::shared_ptr<const std::vector<EntryLists>> term_entries{};
  /// The texts from which the features in `term_entries` come. Null if that is null.
  std::shared_ptr<const ColumnTexts> texts{};
  /// The features that the --init model would compute for these rows at prediction time. Set only
  /// in a run with --init, and only if these features may differ from `rows`.
  std::optional<RowMatrix> rows_as_predicted{};
  bool has_clamped_outliers = false;  ///< True if an outlier was clamped in `rows_as_predicted`.
  RowVector<std::uint64_t> hash{};    ///< Cached result of hash_rows(); may be empty.
  bool is_spilled = false;            ///< True if a RowStore has moved the arrays to files.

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
  /// Records that `count` input lines were skipped just before `row`, which must be the latest row.
  void skip_lines(std::size_t row, std::size_t count);
  /// Returns the 1-based line number of `row`, counting lines from the byte offset `first_byte`.
  [[nodiscard]] std::uint64_t line_number(std::size_t row) const;
  /// Returns an error located at the line of `row`. This reads the file up to `first_byte` in order
  /// to count the preceding lines.
  [[nodiscard]] std::unexpected<DataError> row_error(std::size_t row, std::string reason) const;
  /// Returns all labels of `row` except the first. Uses binary search.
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

/// A list of consecutive batches. The batches are either all sparse or all dense. Dense batches
/// have the features 0, 1, 2, and so on.
using Batches = std::vector<RowBatch>;

/// Returns a hash of each row, computed from its labels, nonzeros, sample weight and group.
[[nodiscard]] RowVector<std::uint64_t> hash_rows(const RowBatch& batch);

/// An order-sensitive, non-cryptographic hash of a sequence of rows. It is independent of the file
/// format and of the batch boundaries.
class Fingerprint {
 public:
  /// Appends rows to the fingerprint. `hashes` is the result of hash_rows() for these rows.
  void add(std::span<const std::uint64_t> hashes);
  [[nodiscard]] std::uint64_t value() const;

 private:
  std::uint64_t rows_ = 0;
  std::uint64_t sum_ = 0;
};

/// Returns the Fingerprint of `batches`. Scans all entries unless RowBatch::hash is cached.
[[nodiscard]] std::uint64_t compute_fingerprint(std::span<const RowBatch> batches,
                                                unsigned threads);

}  // namespace hogwild::sgd
