#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"

namespace hogwild::sgd {

/// Most columns that a model may have: classes of a set, or labels of a multi-label set.
inline constexpr std::uint32_t kMaxOutputs = 65'536;
/// Most cells (features times columns) that a model may have.
inline constexpr std::uint64_t kMaxCells = std::uint64_t{1} << 31U;

/// What the labels of rows are read as.
enum class LabelKind : std::uint8_t { kClasses, kRegression };

/// What the labels of a training set mean: the columns that a model of it has.
///
///   two classes      one column; positive scores are for the larger label
///   more classes     a column per class, one against the rest; the largest score wins
///   multi-label set  (some row has several labels) a column per label; each decides for itself
///   numbers          one column, whose score is the prediction
///
/// Invariant: labels ascend strictly. Numbers have none, all others at least two.
struct LabelEncoding {
  std::vector<float> labels{-1.0F, 1.0F};  ///< as the file spells them
  bool is_multilabel = false;

  /// Labels that are numbers to predict, such as prices.
  [[nodiscard]] static LabelEncoding regression() { return {.labels = {}}; }

  [[nodiscard]] bool is_regression() const { return labels.empty(); }
  [[nodiscard]] bool is_binary() const { return !is_multilabel && labels.size() == 2; }
  /// Columns of a model: 1 for two classes and for numbers, else one per label.
  [[nodiscard]] std::uint32_t output_count() const {
    return is_binary() || is_regression() ? 1 : static_cast<std::uint32_t>(labels.size());
  }
  /// The two classes. REQUIRES: is_binary().
  [[nodiscard]] float negative() const { return labels[0]; }
  [[nodiscard]] float positive() const { return labels[1]; }

  /// What column_of() returns for a label that the set lacks.
  static constexpr std::uint32_t kNoOutput = 0xffffffffU;
  /// The position of `label` in labels, or kNoColumn. Cost: a binary search.
  [[nodiscard]] std::uint32_t find_output(float label) const;

  friend bool operator==(const LabelEncoding&, const LabelEncoding&) = default;
};

/// The labels of rows as columns of a model: a sign per row if there is one column, else the
/// columns that are positive in each row. Beside them, how much each row counts.
///
/// Owns its arrays. Threads: const, any. Cost: 4 bytes per row with one column; 8 bytes per row and
/// 4 per label with more.
class RowLabels {
 public:
  /// No rows, one column.
  RowLabels() = default;
  /// One column: +1 or −1 a row, or the number that is its label.
  explicit RowLabels(std::vector<float> target) : target_(std::move(target)) {}
  /// Several columns: those of row i are positive[start[i]] … positive[start[i + 1] − 1].
  /// `is_multilabel`: see LabelEncoding. `unseen`: see unseen().
  /// REQUIRES: column_count > 1; start ascends from 0 to positive.size(); columns ascend in a row
  /// and are below column_count + unseen.size().
  RowLabels(std::uint32_t output_count, bool is_multilabel, std::vector<std::uint64_t> start,
            std::vector<std::uint32_t> positive, std::vector<float> unseen = {});

  [[nodiscard]] std::uint32_t output_count() const { return output_count_; }
  /// Whether each column decides for itself; else the best one wins.
  [[nodiscard]] bool is_multilabel() const { return is_multilabel_; }
  [[nodiscard]] std::size_t row_count() const {
    return output_count_ == 1 ? target_.size() : start_.size() - 1;
  }
  /// +1 or −1, or a number as the file has it. REQUIRES: column_count() == 1.
  [[nodiscard]] float target(std::size_t row) const { return target_[row]; }
  /// The positive columns of a row, ascending; all others are negative. A row of a multi-label set
  /// may have none. REQUIRES: column_count() > 1.
  [[nodiscard]] std::span<const std::uint32_t> positives(std::size_t row) const {
    return {positive_.data() + start_[row], positive_.data() + start_[row + 1]};
  }

  /// Labels of test rows that no training row has, ascending. No column of the model stands for
  /// them: positives() has number i of them as column_count() + i. Empty for training rows.
  [[nodiscard]] std::span<const float> unseen() const { return unseen_; }
  /// How often rows have such labels. Cost: reads all labels.
  [[nodiscard]] std::uint64_t unseen_count() const;

  /// Sets how much each row counts beside the others; nothing: all count alike.
  /// REQUIRES: none or one per row, none below 0, some above it.
  void set_weights(std::span<const float> weights);
  /// Empty if all rows count alike.
  [[nodiscard]] std::span<const float> weights() const { return weight_; }
  /// The mean of weights(); 1 if there are none.
  [[nodiscard]] double mean_weight() const { return mean_weight_; }

  /// All signs; empty with several columns.
  [[nodiscard]] std::span<const float> targets() const { return target_; }
  /// Where each row begins in positive(), and its size; empty with one column.
  [[nodiscard]] std::span<const std::uint64_t> starts() const { return start_; }
  [[nodiscard]] std::span<const std::uint32_t> all_positives() const { return positive_; }

  /// How many rows have each column; with one column, each sign. Cost: reads all labels.
  [[nodiscard]] std::vector<std::uint64_t> counts() const;
  /// Share of the rows that have the most frequent label; 0 without rows.
  [[nodiscard]] double majority_fraction() const;
  /// The labels of row source[0], source[1], …. REQUIRES: each < row_count().
  [[nodiscard]] RowLabels select_rows(std::span<const std::size_t> source) const;

  friend bool operator==(const RowLabels&, const RowLabels&) = default;

 private:
  std::uint32_t output_count_ = 1;
  bool is_multilabel_ = false;
  std::vector<float> target_;           ///< with one column
  std::vector<std::uint64_t> start_;  ///< with several
  std::vector<std::uint32_t> positive_;
  std::vector<float> unseen_;
  std::vector<float> weight_;
  double mean_weight_ = 1.0;
};

/// The different labels of `dataset`, with 0 for −0.
[[nodiscard]] std::set<float> distinct_labels(const Dataset& dataset);

/// Finds what the labels of `dataset` mean. Without a `kind` they are numbers only if they cannot
/// be classes. Any two numbers, or one, are two classes: the class that a set of only one lacks is
/// its negation; beside 0 it is 1. More numbers are more classes. A set in which any row has
/// several labels is a multi-label set, and its rows may have none. Errors: no rows; a row without
/// a label in any other set; more than kMostColumns classes.
[[nodiscard]] Result<LabelEncoding> infer_label_encoding(
    const Dataset& dataset, std::optional<LabelKind> kind = LabelKind::kClasses);

/// Translates the labels of `dataset`, in its order, and adds its weights.
///
/// With more than two classes or a multi-label encoding, rows may have labels that it lacks: see
/// RowLabels::unseen(). No model can predict them, so these rows are always wrong.
/// Errors, at the first such row: no label or several ones, unless the encoding is multi-label;
/// with two classes, one that is neither; with more, no known label at all, or more than
/// kMostColumns different ones; a weight below 0 or not finite; no weight above 0.
[[nodiscard]] Result<RowLabels> encode_labels(const Dataset& dataset,
                                              const LabelEncoding& encoding);

/// The inverse: a data set with labels and weights, and without rows.
[[nodiscard]] Dataset decode_labels(const RowLabels& rows, const LabelEncoding& encoding);

/// Renumbers the labels of `rows` from the columns of `from` to the columns of `to`. Labels that
/// `to` lacks become unseen labels. REQUIRES: a binary `to` has each label that a row has; `to` is
/// multi-label if `from` is; `from` is numeric only if `to` is.
[[nodiscard]] RowLabels remap_labels(const RowLabels& rows, const LabelEncoding& from,
                                    const LabelEncoding& to);

/// More labels than this may be numbers to predict.
inline constexpr std::uint64_t kManyClasses = 20;

/// Whether so many different labels of so many rows are rather numbers, or no labels at all.
[[nodiscard]] constexpr bool has_too_many_classes(std::uint64_t labels, std::uint64_t rows) {
  return labels > kManyClasses && labels > rows / 2;
}

/// A label as a file spells it: whole numbers have no point and no exponent. Labels 1, 2, … are
/// written as `names`, if there are so many.
[[nodiscard]] std::string format_label(float label, std::span<const std::string> names = {});

/// Why a model of so many features and columns cannot be; empty if it can.
[[nodiscard]] std::expected<void, std::string> validate_model_size(std::uint64_t features, std::uint64_t outputs);

}  // namespace hogwild::sgd
