#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/rows/dataset/row_batch.hpp"
#include "sgd/rows/dataset/row_selection.hpp"
#include "sgd/rows/dataset/spelling.hpp"

namespace hogwild::sgd {

/// The maximum number of features, and thus the largest feature id.
inline constexpr std::uint32_t kMaxFeatures = 0x7fffffffU;
/// The maximum number of outputs of a model, and thus of distinct classes or labels.
inline constexpr std::uint32_t kMaxOutputs = 65'536;
/// The largest allowed magnitude of a class label. Larger integers may round to the same float.
inline constexpr float kMaxClassLabel = 16'777'215;
/// The maximum number of weights (features × outputs) in a model.
inline constexpr std::uint64_t kMaxCells = std::uint64_t{1} << 31U;

/// Selects whether labels are interpreted as classes or as regression targets.
enum class LabelKind : std::uint8_t {
  kClasses,
  kRegression,
  kCounts,  ///< Regression targets that must not be negative.
  /// Treated as regression targets or as classes, as guess_task() decides.
  kGuess,
};

/// Returns true if labels of this `kind` are known to be regression targets.
[[nodiscard]] constexpr bool is_regression(LabelKind kind) {
  return kind != LabelKind::kClasses && kind != LabelKind::kGuess;
}

/// Describes the type of learning problem implied by a data set's labels, and the model's outputs.
///
///   binary      one output; a positive score predicts the larger label
///   multiclass  one output per class (one-vs-rest); the largest score wins
///   multilabel  one output per label, each an independent decision; a row may have several labels
///   regression  one output, whose score is the prediction
///
/// Invariant: `labels` is strictly ascending. It is empty for regression, and otherwise has at
/// least two elements.
struct LabelEncoding {
  /// The distinct label values that occur in the source.
  std::vector<float> labels{-1.0F, 1.0F};
  bool is_multilabel = false;
  /// Offset subtracted from regression targets before they are rounded to floats; see
  /// choose_label_offset(). It is added back to the intercept when the model is exported.
  double offset = 0.0;

  /// Returns the encoding of a regression problem.
  [[nodiscard]] static LabelEncoding regression(double offset = 0.0) {
    return {.labels = {}, .offset = offset};
  }

  [[nodiscard]] bool is_regression() const { return labels.empty(); }
  /// Returns true if there are exactly two classes and each row has one of them.
  [[nodiscard]] bool is_binary() const { return !is_multilabel && labels.size() == 2; }
  /// Returns the number of model outputs: 1 for binary and regression, otherwise one per label.
  [[nodiscard]] std::uint32_t output_count() const {
    return is_binary() || is_regression() ? 1 : static_cast<std::uint32_t>(labels.size());
  }
  /// Returns the label of the negative class, the smaller of the two. REQUIRES: is_binary().
  [[nodiscard]] float negative() const { return labels[0]; }
  /// Returns the label of the positive class, the larger of the two. REQUIRES: is_binary().
  [[nodiscard]] float positive() const { return labels[1]; }

  /// The result of find_output() for an unknown label.
  static constexpr std::uint32_t kNoOutput = 0xffffffffU;
  /// Returns the index of `label` in `labels`, or kNoOutput if it is unknown. For multiclass and
  /// multilabel problems, this is the label's model output. Uses binary search.
  [[nodiscard]] std::uint32_t find_output(float label) const;

  friend bool operator==(const LabelEncoding&, const LabelEncoding&) = default;
};

/// The arrays that back a RowLabels object. Unused arrays are empty.
struct LabelArrays {
  Array<float> targets{};
  /// The offset of each row in `positives`, followed by the end offset.
  Array<std::uint64_t> starts{};
  Array<std::uint32_t> positives{};
  Array<float> sample_weights{};
  Array<std::uint32_t> groups{};
};

/// The labels and sample weights of a set of rows, encoded for the learner.
///
/// With one model output, each row has a float target (4 bytes per row). With several outputs, each
/// row has a list of the outputs for which it is positive (8 bytes per row and 4 per label). Copies
/// share the arrays.
/// Thread safety: const members may be called from any thread.
class RowLabels {
 public:
  /// Creates an empty set of labels with one output.
  RowLabels() = default;
  /// Creates single-output labels with one target per row: +1 or −1, or a regression target.
  explicit RowLabels(std::vector<float> target);
  /// Creates multi-output labels in CSR form: the positive outputs of row i are the elements
  /// [start[i], start[i + 1]) of `positive`. `unseen` lists labels without an output; see unseen().
  /// REQUIRES: output_count > 1; `start` ascends from 0 to positive.size(); each row's outputs
  /// ascend and are below output_count + unseen.size().
  RowLabels(std::uint32_t output_count, bool is_multilabel, std::vector<std::uint64_t> start,
            std::vector<std::uint32_t> positive, std::vector<float> unseen = {});
  /// Takes ownership of `arrays`.
  /// REQUIRES: the arrays match `encoding` and satisfy the preconditions of the other constructors
  /// and the setters.
  RowLabels(LabelArrays arrays, const LabelEncoding& encoding, std::vector<float> unseen,
            unsigned threads);

  /// Returns the number of scores per row. This is 1 for binary classification and regression, and
  /// the number of labels otherwise.
  [[nodiscard]] std::uint32_t output_count() const { return output_count_; }
  /// Returns true if each output is predicted independently, and false if the prediction is the
  /// class with the highest score.
  [[nodiscard]] bool is_multilabel() const { return is_multilabel_; }
  [[nodiscard]] std::size_t row_count() const {
    return output_count_ == 1 ? target_.size() : start_.size() - 1;
  }
  /// Returns the target of `row`: +1 or −1, or a regression target. REQUIRES: output_count() == 1.
  [[nodiscard]] float target(std::size_t row) const { return target_[row]; }
  /// Returns the outputs for which `row` is positive, in ascending order; all others are negative.
  /// A multilabel row may have none. REQUIRES: output_count() > 1.
  [[nodiscard]] std::span<const std::uint32_t> positives(std::size_t row) const {
    return {positive_.data() + start_[row], positive_.data() + start_[row + 1]};
  }

  /// Returns the labels that occur in these test rows but not in the training data, in ascending
  /// order. The model has no output for them; positives() reports the i-th as output_count() + i.
  /// Empty for training rows.
  [[nodiscard]] std::span<const float> unseen() const { return unseen_; }
  /// Counts the occurrences of labels that were not seen in training. Scans all labels.
  [[nodiscard]] std::uint64_t unseen_count() const;

  /// Sets the sample weight of each row. An empty vector gives all rows equal weight.
  /// REQUIRES: `sample_weights` is empty, or has one non-negative weight per row.
  void set_weights(std::vector<float> sample_weights);
  /// Returns the sample weight of each row, or an empty span if all rows have equal weight.
  [[nodiscard]] std::span<const float> weights() const { return sample_weight_; }
  /// Sets the group id of each row; see RowBatch::group.
  void set_groups(std::vector<std::uint32_t> groups);
  /// Returns the group of each row, or an empty span if the rows have none.
  [[nodiscard]] std::span<const std::uint32_t> groups() const { return group_; }
  /// Sets the `mean` and `mean_square` of the sample weights over the whole data set. Use this when
  /// these rows are only a part of the data set.
  /// REQUIRES: mean > 0, and the rows have weights unless `mean` is 1.
  void set_mean_weight(double mean, double mean_square);
  [[nodiscard]] double mean_squared_weight() const { return mean_squared_weight_; }
  /// Returns the mean sample weight, or 1 if the rows are unweighted. Training divides each weight
  /// by this mean.
  [[nodiscard]] double mean_weight() const { return mean_weight_; }

  /// Returns the target of each row, or an empty span if there are several outputs.
  [[nodiscard]] std::span<const float> targets() const { return target_; }

  /// Returns the number of positive rows for each output, followed by the count for each unseen
  /// label. If there is only one output, returns {rows with target <= 0, rows with target > 0}
  /// instead. Scans all labels.
  [[nodiscard]] std::vector<std::uint64_t> counts() const;
  /// Returns the fraction of rows that have the most frequent label, or 0 if there are no rows.
  [[nodiscard]] double majority_fraction() const;
  /// Returns the distinct groups() in ascending order, or a uniform sample of them if there are
  /// more than kMaxListedGroups.
  [[nodiscard]] std::vector<std::uint32_t> list_groups() const;
  static constexpr std::size_t kMaxListedGroups = 1U << 18U;

 private:
  /// Takes ownership of `values` (a vector or an Array), and returns a span of its elements.
  template <class Values>
  auto adopt(Values values) {
    const auto owner = std::make_shared<const Values>(std::move(values));
    owners_.push_back(owner);
    return std::span(owner->data(), owner->size());
  }
  void measure_weights(unsigned threads);

  /// Owns the arrays. It is declared first because the spans below point into these arrays.
  std::vector<std::shared_ptr<const void>> owners_;
  std::uint32_t output_count_ = 1;
  bool is_multilabel_ = false;
  std::span<const float> target_;  ///< Each row's target, if there is one output.
  /// Each row's offset in positive_, if there are several outputs.
  std::span<const std::uint64_t> start_;
  std::span<const std::uint32_t> positive_;
  std::vector<float> unseen_;
  std::span<const float> sample_weight_;
  std::span<const std::uint32_t> group_;
  double mean_weight_ = 1.0;
  double mean_squared_weight_ = 1.0;
};

/// Returns an error for the first row of `batch` whose sample weight is negative or not finite.
[[nodiscard]] Result<void> validate_weights(const RowBatch& batch);

/// Returns an error for the first row of `batch` whose label is out of range for `kind`.
[[nodiscard]] Result<void> validate_targets(const RowBatch& batch, LabelKind kind);

/// Returns an error for the first row of `batch` that does not have exactly one label. `expected`
/// describes the required label in the error message.
[[nodiscard]] Result<void> validate_single_labels(const RowBatch& batch,
                                                  const std::string& expected);

/// Returns the labels in multiclass or multilabel `rows` that are missing from `encoding`, in
/// ascending order; see RowLabels::unseen(). The model cannot predict these labels, so their rows
/// always count as misclassified. Fails if the total number of known and unknown labels exceeds
/// kMaxOutputs.
[[nodiscard]] Result<std::vector<float>> list_unseen_labels(const RowSelection& rows,
                                                            const LabelEncoding& encoding,
                                                            unsigned threads = 1);

/// Encodes the labels, sample weights and groups of `batch` for the learner, preserving the row
/// order. `unseen` is the result of list_unseen_labels().
///
/// Fails if a row does not have exactly one label (unless the problem is multilabel), if a label is
/// in neither `encoding` nor `unseen`, or if a weight is negative or not finite.
[[nodiscard]] Result<RowLabels> encode_labels(const RowBatch& batch, const LabelEncoding& encoding,
                                              const std::vector<float>& unseen = {});

/// The error message for training rows whose features or labels are not in the run's encoding.
inline constexpr const char* kUncoveredRowsMessage =
    "has features or labels that were not in the training data when the run began";

/// Returns the error message for a `label` that cannot be used as a class, either because its
/// magnitude exceeds kMaxClassLabel or because there are already kMaxOutputs other classes.
[[nodiscard]] std::string describe_unfit_class(float label);

/// The hint appended to error messages about labels that cannot be used as classes.
inline constexpr std::string_view kRegressionHint = ", or --loss squared to predict numbers";

/// Numeric labels with more than this many distinct values may be regression targets rather than
/// classes.
inline constexpr std::uint64_t kManyClasses = 20;

/// Returns true if there are too many distinct labels for them to be plausible classes. `labels` is
/// the number of distinct labels, and `rows` is the number of rows. The result is true if `labels`
/// exceeds both kManyClasses and half of `rows`. Such labels are probably regression targets or
/// ids.
[[nodiscard]] constexpr bool has_too_many_classes(std::uint64_t labels, std::uint64_t rows) {
  return labels > kManyClasses && labels > rows / 2;
}
/// Returns an error message suggesting regression if has_too_many_classes() is true.
[[nodiscard]] std::expected<void, std::string> validate_class_count(std::uint64_t labels,
                                                                    std::uint64_t rows);

/// Fails if more than kManyClasses of the distinct `classes` lie strictly between 0 and 1. Such
/// labels are rates or probabilities, and the error message explains how to train on them using
/// sample weights.
[[nodiscard]] std::expected<void, std::string> reject_rates(std::span<const float> classes);

/// Returns true if numeric labels by themselves look more like regression targets than like
/// classes. `counts` maps each label to its number of rows. guess_task() also asks the features.
[[nodiscard]] bool look_like_targets(const std::map<double, std::uint64_t>& counts);

/// Chooses LabelEncoding::offset for regression targets in the range [min, max]. Returns the
/// midpoint of the range if floats are too imprecise to distinguish the targets, as with Unix
/// timestamps. Otherwise returns 0.
[[nodiscard]] double choose_label_offset(double min, double max);

/// Returns the canonical key used to compare categories and classes, so that spellings from
/// different programs match: "True" and "TRUE" become "true" (likewise for "false"), and "17.0" and
/// "17.00" become "17". Other values are returned unchanged, because "017", "1.10" and "12e3" may
/// be codes. The result is valid as long as `value` is.
[[nodiscard]] std::string_view to_key(std::string_view value, char decimal_separator = '.');

/// Orders class names by to_key(), so that a set or a map keeps the first spelling of each class.
struct KeyLess {
  bool operator()(std::string_view a, std::string_view b) const { return to_key(a) < to_key(b); }
};

/// Finds a class by any of its spellings.
class ClassIndex {
 public:
  explicit ClassIndex(std::span<const std::string> names,
                      SpellingRules rules = SpellingRules::kKeepsCodes);

  /// Returns the index of the name that has the same to_key() as `text`.
  [[nodiscard]] std::optional<std::size_t> find_exactly(std::string_view text) const;
  /// Returns find_exactly(), or else the index of the only name with the same fold_value(), or
  /// else with the same fold_case().
  [[nodiscard]] std::optional<std::size_t> find(std::string_view text) const;

 private:
  using Indices = std::map<std::string, std::optional<std::size_t>, std::less<>>;

  SpellingRules rules_;
  Indices by_key_;
  Indices by_folded_key_;    ///< The index is unset if several names have that key.
  Indices by_caseless_key_;  ///< Likewise.
};

/// Returns true if `text` has a leading zero that would be lost if it were parsed as a number, as
/// in the code "017".
[[nodiscard]] bool has_leading_zero(std::string_view text);
/// Parses a numeric class label from a command-line option. Returns nullopt if `text` must be
/// treated as a class name. Codes such as "017" and long ids are treated as names, because a float
/// would not preserve them.
[[nodiscard]] std::optional<float> parse_numeric_class(std::string_view text);

/// Formats a label for display. Integers are printed without a decimal point or exponent. A label
/// k with 1 <= k <= names.size() is printed as the class name names[k − 1]. If there are names, any
/// other label is printed as "(unknown)".
[[nodiscard]] std::string format_label(float label, std::span<const std::string> names = {});

/// Checks that a model of `features` × `outputs` weights is within kMaxCells and kMaxOutputs.
/// Returns a human-readable error if it is not.
[[nodiscard]] std::expected<void, std::string> validate_model_size(std::uint64_t features,
                                                                   std::uint64_t outputs);

/// Returns `labels` as a comma-separated list, such as "-1,1".
[[nodiscard]] std::string format_label_list(std::span<const float> labels);

/// Parses a comma-separated list of 2 to kMaxOutputs distinct numeric classes, and sorts it.
/// Returns an empty list for empty text, and nullopt for invalid text.
[[nodiscard]] std::optional<std::vector<float>> parse_label_list(std::string_view text);

/// Identifies the positive class by its name. If exactly one of the two `names` is a word such as
/// "yes", "true" or "positive", returns its index, and otherwise returns nullopt. If `names` does
/// not have exactly two elements, returns 1, because numeric classes have no names and the larger
/// number is the positive class.
[[nodiscard]] std::optional<std::uint32_t> find_positive_by_name(
    std::span<const std::string> names);

/// Returns true if the user-supplied `text` refers to `label`. If the classes have names,
/// names[k − 1] is the name of label k.
[[nodiscard]] bool is_label(std::string_view text, float label, std::span<const std::string> names);

}  // namespace hogwild::sgd
