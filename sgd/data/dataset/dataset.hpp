#pragma once

// sgd/data/dataset/ represents labeled rows as their source provides them: in source order,
// with the source's feature ids and label values.
//
// A Dataset is a RowMatrix plus labels, row weights and line numbers for error messages. Readers
// (sgd/data/formats/, sgd/data/features/) parse their input in parallel and push small Datasets,
// called batches, into a RowSink. The choice of sink decides what is built:
//
//   reader -> RowSink::take(batch) -> DatasetBuilder      one Dataset in source order
//                                  -> TrainingSetBuilder  a TrainingSet (sgd/data/training/)
//                                  -> TrainTestSplitter   forwards each row to one of two sinks
//
// Batches may arrive in any order. Each carries the index of its first row, so the result does not
// depend on the number of threads.
//
// LabelEncoding decides whether the labels describe a binary, multiclass, multilabel or regression
// problem, and RowLabels holds the labels in the form that the learner reads. SpillPolicy limits
// the memory that rows may use; rows beyond the limit go to temporary files.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/row_matrix.hpp"

namespace hogwild::sgd {

/// Selects the training or the test split of a data set.
enum class DataSplit : std::uint8_t { kTrain, kTest };

/// Maps row indices to line numbers in the source text, for error messages.
///
/// The two differ because blank lines and comments are not rows. It takes 16 bytes per run of
/// skipped lines, and no memory for a file without any.
class LineNumbers {
 public:
  /// Records that `count` lines without a row come directly before row `row`.
  /// REQUIRES: `row` does not decrease between calls.
  void skip(std::uint64_t row, std::uint64_t count);
  /// Appends the skipped lines of `batch`, whose row 0 is row `first_row` of this source.
  /// REQUIRES: batches are appended in row order.
  void append(const LineNumbers& batch, std::uint64_t first_row);
  /// Returns the total number of lines that are not rows.
  [[nodiscard]] std::uint64_t skipped() const {
    return skipped_.empty() ? 0 : skipped_.back().total;
  }
  /// Returns the 1-based line number of the 0-based `row`, by binary search.
  [[nodiscard]] std::uint64_t line_number(std::uint64_t row) const;

 private:
  struct Skipped {
    std::uint64_t row;
    std::uint64_t total;  ///< cumulative count of skipped lines before `row`
  };
  std::vector<Skipped> skipped_;
};

/// One of several text files that are concatenated to form a data set.
struct SourceFile {
  std::string name;
  std::uint64_t lines_before = 0;  ///< total lines in all earlier files
};

/// Converts an error whose line number refers to the concatenation of `files` into an error with
/// the name of the right file and the line within it. Errors without a line are unchanged.
[[nodiscard]] DataError locate_error(const std::vector<SourceFile>& files, DataError error);

/// The label value of an unlabeled row. It is NaN, so test for it with std::isnan().
inline constexpr double kNoLabel = std::numeric_limits<double>::quiet_NaN();

/// The second or a later label of a multilabel row, such as 17 in the line `3,17 5:1`.
struct ExtraLabel {
  std::uint64_t row;
  float label;

  friend bool operator==(const ExtraLabel&, const ExtraLabel&) = default;
};

/// Labeled rows in the order of their source, with the source's feature ids and labels.
///
/// It is move-only. LabelEncoding interprets the labels, and prepare_training() converts a Dataset
/// into the layout that is used for training.
struct Dataset {
  std::string name{};                      ///< the path, "-" or synth:…, for messages
  RowMatrix rows{};                        ///< feature j is svmlight id j + 1
  std::vector<double> label{};             ///< first label of each row, or kNoLabel
  std::vector<ExtraLabel> extra_labels{};  ///< sorted by row; empty unless multilabel
  std::vector<float> weight{};             ///< one per row; empty if all weights are 1
  std::uint32_t feature_count = 0;         ///< the largest 1-based feature id
  std::uint32_t array_columns = 0;         ///< the width of the source if it is an array, or 0
  std::uint64_t fingerprint = 0;           ///< content hash; see partial_fingerprint()
  LineNumbers lines{};                     ///< maps rows to lines of the source text
  std::vector<SourceFile> files{};         ///< the text files that `lines` refers to
  /// A `synth:…` specification from which any node can regenerate the rows, or empty.
  std::string shared_source{};

  [[nodiscard]] std::size_t row_count() const { return rows.row_count(); }
  /// Returns the number of source lines, including blank lines and comments.
  [[nodiscard]] std::uint64_t line_count() const { return row_count() + lines.skipped(); }
  /// Returns all labels of `row` except its first, by binary search.
  [[nodiscard]] std::span<const ExtraLabel> find_extra_labels(std::uint64_t row) const {
    return std::ranges::equal_range(extra_labels, row, {}, &ExtraLabel::row);
  }
};

/// Returns one hash per row, which covers its labels and nonzeros but not its weight:
///
///   mix64(Σ over nonzeros mix64(feature·2³² + bits of value)
///         + Σ over labels mix64(~(bits of label as a float)) + number of nonzeros)
[[nodiscard]] std::vector<std::uint64_t> hash_rows(const Dataset& dataset);

/// Returns the contribution of `batch`, which starts at row `first_row`, to Dataset::fingerprint.
///
/// The fingerprint is mix64(row count) + Σ over rows i of mix64(hash_i + i·0x9e3779b97f4a7c15),
/// modulo 2⁶⁴. hash_i comes from hash_rows(), plus mix64(~(bits of weight)) if the row's weight is
/// not 1. It thus depends on the rows and their order, but not on the file format or the number of
/// threads. It is not cryptographic.
[[nodiscard]] std::uint64_t partial_fingerprint(const Dataset& batch, std::uint64_t first_row);

/// The interface through which readers deliver parsed rows, one batch at a time.
class RowSink {
 public:
  virtual ~RowSink() = default;

  /// Receives a batch of consecutive rows, the first of which is row `first_row` of the source.
  ///
  /// Line numbers in `batch` are relative to the batch; its name and fingerprint are unused. Each
  /// row is delivered exactly once. Either all batches are sparse, or all are dense and have the
  /// same features. May throw std::bad_alloc.
  /// Thread safety: it is called concurrently, with batches in any order.
  virtual void take(Dataset batch, std::uint64_t first_row) = 0;
};

}  // namespace hogwild::sgd
