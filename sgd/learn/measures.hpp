#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "sgd/data/training_rows.hpp"
#include "sgd/learn/evaluate.hpp"
#include "sgd/learn/model.hpp"
#include "sgd/learn/sigmoid.hpp"

namespace hogwild::sgd {

/// Most classes whose table of confusions is kept: it has a number for each pair.
inline constexpr std::size_t kMaxConfusionClasses = 64;

/// tp / (tp + fp); 0 where the label was never predicted, as scikit-learn's zero_division=0.
[[nodiscard]] double compute_precision(const LabelCounts& counts);
/// tp / (tp + fn); 0 where no row has the label.
[[nodiscard]] double compute_recall(const LabelCounts& counts);

/// Measures of a model besides its accuracy. An accuracy of 97 % means little if 97 % of the rows
/// are of one class.
///
/// Labels are in the order of a LabelEncoding: ascending, so that of two classes the second is the
/// positive one. Labels that rows have and the model has not follow them: they are never predicted,
/// and count in every measure, as scikit-learn has it.
struct Metrics {
  std::uint64_t rows = 0;
  bool is_multilabel = false;
  std::vector<LabelCounts> labels{};  ///< one a label
  std::vector<float> unseen{};        ///< what the last of them are called: the model has them not
  /// Of L classes, L at most kMostConfusedClasses: rows of class i that were predicted as class j
  /// at i·L + j. Else empty.
  std::vector<std::uint64_t> confusion{};
  /// Two classes: the probability that a positive row's score is above a negative one's, equal
  /// ones counted half (Mann-Whitney). Exact. NaN where a class has no row.
  double roc_auc = std::numeric_limits<double>::quiet_NaN();
  /// −mean ln P(what the row is), where scores are probabilities: over rows of known classes; over
  /// rows and labels of a multi-label set. No probability counts as less than 2⁻⁵².
  double log_loss = std::numeric_limits<double>::quiet_NaN();
  RegressionScores regression{};  ///< where labels are numbers: then all else but `rows` is unknown

  [[nodiscard]] bool is_regression() const { return rows > 0 && labels.empty(); }

  /// Whether the model has two classes, whatever the rows have.
  [[nodiscard]] bool is_binary() const {
    return !is_multilabel && labels.size() == unseen.size() + 2;
  }
  /// What always saying the most frequent class would get. REQUIRES: rows, not multi-label.
  [[nodiscard]] double majority_accuracy() const;
  /// The mean of the recalls of the classes that have rows: 1/L for saying always the same.
  [[nodiscard]] double balanced_accuracy() const;
  /// Rows whose class won. REQUIRES: not multi-label.
  [[nodiscard]] double accuracy() const;
  /// How much is left of the errors (of numbers: of their squares) of always saying the same.
  [[nodiscard]] double relative_error() const;
  /// Whether always giving the same answer is as good. A model that finds a rare class is better,
  /// although its accuracy may be lower.
  [[nodiscard]] bool is_no_better_than_guessing() const;
  /// Unweighted means over all labels. Classes that are neither actual nor predicted do not count.
  [[nodiscard]] double macro_precision() const;
  [[nodiscard]] double macro_recall() const;
  [[nodiscard]] double macro_f1() const;

  friend bool operator==(const Metrics&, const Metrics&) = default;
};

/// Gathers measures row by row, of parts of a set that are added up in any order with the same
/// result to the bit: losses are summed as integers. Threads: one; each has its own.
/// Cost: 8 bytes a row of two classes (their scores), which finish() sorts.
class MetricsAccumulator {
 public:
  /// Of a row that cannot be right, since it has not one label.
  static constexpr std::uint32_t kNoLabel = LabelEncoding::kNoOutput;

  MetricsAccumulator() = default;
  MetricsAccumulator(std::size_t labels, bool is_multilabel);

  /// Adds a row of the class `actual`, which may be kNoLabel.
  void add_prediction(std::uint32_t actual, std::uint32_t predicted);
  /// The same of a row whose class the model has not.
  void add_unseen_class(float actual, std::uint32_t predicted);
  /// A row of a multi-label set begins; its labels follow one by one.
  void add_row() { ++rows_; }
  void add_label(std::size_t label, bool is_actual, bool is_predicted);
  /// A label of the row that the model has not.
  void add_unseen_label(float label) { ++unseen_[{label, 0}]; }
  /// The score for the positive one of two classes. One that is not a number decides for the other
  /// class, and counts as the lowest.
  void add_score(bool is_positive, double score) {
    (is_positive ? positive_scores_ : negative_scores_)
        .push_back(std::isnan(score) ? -std::numeric_limits<double>::infinity() : score);
  }
  /// What the model gave for what was true.
  void add_probability(double probability);

  MetricsAccumulator& operator+=(MetricsAccumulator&& other);
  [[nodiscard]] Metrics finish() &&;

 private:
  bool is_multilabel_ = false;
  std::uint64_t rows_ = 0;
  std::vector<LabelCounts> labels_;
  std::vector<std::uint64_t> confusion_;
  /// Rows with a label that the model lacks, by label and prediction (0 for sets of labels).
  std::map<std::pair<float, std::uint32_t>, std::uint64_t> unseen_;
  std::vector<double> positive_scores_;
  std::vector<double> negative_scores_;
  std::uint64_t loss_ = 0;  ///< in units of 2⁻²⁶: no sum of 2³¹ rows leaves its range
  std::uint64_t loss_count_ = 0;
};

/// Area under the curve of scores of either class, which are sorted. NaN where one is empty.
[[nodiscard]] double roc_auc(std::vector<double>& positive, std::vector<double>& negative);

/// Measures a model of classes on rows, with `threads` threads, which the result does not depend
/// on. `sigmoids` may be empty. REQUIRES: as many columns in all. Cost: that of evaluate(), and for
/// two classes 8 bytes a row.
[[nodiscard]] Metrics compute_metrics(const Weights& weights, const TrainingRows& rows,
                               const Sigmoids& sigmoids, unsigned threads);

/// The sigmoids of a model by its scores on rows that it was not trained on: a column after the
/// other. REQUIRES: one row at least.
[[nodiscard]] Sigmoids fit_sigmoids(const Weights& weights, const TrainingRows& rows,
                                    RowSpan calibration_rows);

}  // namespace hogwild::sgd
