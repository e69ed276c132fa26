#pragma once

// sgd/learn/metrics/ measures how good a model is. Its input is a Weights and a TrainingRows.
//
//   evaluate.hpp      evaluate() returns an Evaluation: the mean loss, and the accuracy or the
//                     regression errors. It runs repeatedly during training. objective() adds the
//                     regularization penalty to the loss.
//   metrics.hpp       compute_metrics() returns the detailed Metrics of a classifier for the final
//                     report: precision, recall, confusion matrix, ROC AUC and log loss. The
//                     predictor builds the same Metrics with a MetricsAccumulator.
//   probability.hpp   maps scores to probabilities, and decides by a threshold.
//   history.hpp       HistoryPoint records one evaluation of a run.
//   evaluation_report.hpp
//                     EvaluationRequest and EvaluationReport, by which a Run (sgd/run/) asks its
//                     caller to evaluate a model, and receives the result.
//
// Results do not depend on the number of threads, because chunks of rows are combined in a fixed
// order. The definitions of the metrics follow scikit-learn.

#include <cmath>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>

#include "sgd/data/training/training_rows.hpp"
#include "sgd/learn/metrics/probability.hpp"
#include "sgd/learn/rule/loss.hpp"
#include "sgd/learn/rule/update_rule.hpp"
#include "sgd/learn/rule/weights.hpp"

namespace hogwild::sgd {

/// Returns the outputs for which `row` is positive, in ascending order. With two classes,
/// the result is {0} for a positive row and empty for a negative row.
[[nodiscard]] std::span<const std::uint32_t> positive_outputs(const TrainingRows& rows,
                                                              std::uint64_t row);

/// The averaged F1 scores of a multilabel model, over all labels of the training and evaluated
/// rows. F1 = 2·tp / (2·tp + fp + fn), where 0/0 counts as 0 (scikit-learn's zero_division=0).
struct F1Scores {
  double micro = 0.0;  ///< The F1 score of the counts summed over all labels.
  double macro = 0.0;  ///< The unweighted mean of the per-label F1 scores.

  friend bool operator==(const F1Scores&, const F1Scores&) = default;
};

/// The row counts from which the precision, recall and F1 score of one label are computed.
struct LabelCounts {
  std::uint64_t actual = 0;          ///< Rows that have the label.
  std::uint64_t predicted = 0;       ///< Rows for which the label was predicted.
  std::uint64_t true_positives = 0;  ///< Rows that have the label and for which it was predicted.

  friend bool operator==(const LabelCounts&, const LabelCounts&) = default;
  LabelCounts& operator+=(const LabelCounts& other) {
    actual += other.actual;
    predicted += other.predicted;
    true_positives += other.true_positives;
    return *this;
  }
};

/// Returns the F1 score of one label, the harmonic mean of its precision and recall, or 0 if all
/// counts are 0.
[[nodiscard]] double compute_f1(const LabelCounts& counts);
/// Returns the micro- and macro-averaged F1 scores of `labels`. REQUIRES: `labels` is not empty.
[[nodiscard]] F1Scores compute_f1(std::span<const LabelCounts> labels);

/// The errors of a regression model, in the unit of the targets. All are 0 if there are no rows.
struct RegressionScores {
  double rmse = 0.0;  ///< The root mean squared error.
  double mae = 0.0;   ///< The mean absolute error.
  /// R² = 1 − (rmse / mean_rmse)², or 0 if the targets are constant. Predicting the mean gives 0.
  double r2 = 0.0;
  double mean_rmse = 0.0;  ///< The RMSE of a baseline that always predicts the mean target.
  double mean_target = 0.0;

  friend bool operator==(const RegressionScores&, const RegressionScores&) = default;
};

/// Accumulates RegressionScores from pairs of true and predicted values. Not thread-safe.
class RegressionAccumulator {
 public:
  /// Creates an empty accumulator. Labels are summed relative to `origin`, which should be close to
  /// their mean to avoid cancellation in the variance.
  explicit RegressionAccumulator(double origin = 0.0) : origin_(origin) {}
  /// Adds a row with the true value `label`.
  void add(double label, double prediction) {
    const double residual = label - prediction;
    ++rows_;
    abs_residual_sum_ += std::abs(residual);
    squared_residual_sum_ += residual * residual;
    label_sum_ += label - origin_;
    squared_label_sum_ += (label - origin_) * (label - origin_);
  }
  /// Adds the rows of `other`. REQUIRES: both have the same origin, or this accumulator is empty.
  RegressionAccumulator& operator+=(const RegressionAccumulator& other);
  [[nodiscard]] std::uint64_t rows() const { return rows_; }
  /// Returns RMSE, MAE and R² of the rows added so far.
  [[nodiscard]] RegressionScores scores() const;

 private:
  double origin_;
  std::uint64_t rows_ = 0;
  double abs_residual_sum_ = 0.0;
  double squared_residual_sum_ = 0.0;
  double label_sum_ = 0.0;
  double squared_label_sum_ = 0.0;
};

/// The loss and accuracy of a model on a set of rows, as returned by evaluate().
struct Evaluation {
  std::uint64_t rows = 0;
  /// The number of correctly classified rows. A binary or multilabel output predicts its label if
  /// the DecisionRule says so, and a row is correct only if all outputs are. A multiclass model
  /// predicts the class with the highest score, and ties go to the first class.
  std::uint64_t correct = 0;
  /// The mean loss per row, summed over the outputs and weighted by class and sample weights. It
  /// excludes the regularization penalty.
  double mean_loss = 0.0;
  std::optional<F1Scores> f1{};                  ///< Set only for multilabel data.
  std::optional<RegressionScores> regression{};  ///< Set only for regression.
  double weight = 0.0;                           ///< The total sample weight of the rows.

  /// Returns correct / rows. Returns 0 if there are no rows, and NaN for regression.
  [[nodiscard]] double accuracy() const {
    if (regression) return std::numeric_limits<double>::quiet_NaN();
    return rows == 0 ? 0.0 : static_cast<double>(correct) / static_cast<double>(rows);
  }
};

/// Computes the loss and accuracy of `weights` on all `rows`, using `threads` threads.
///
/// Chunks of rows are summed in a fixed order, so the result does not depend on `threads`.
/// `class_weight` has one entry per output, or is empty if all class weights are 1.
/// Takes O(nonzeros·outputs) time. REQUIRES: `weights` and `rows` have the same number of outputs.
[[nodiscard]] Evaluation evaluate(const Weights& weights, const TrainingRows& rows, Loss loss,
                                  unsigned threads, std::span<const ClassWeight> class_weight = {},
                                  DecisionRule decision = {});

/// The half-open range of row indices [first, last).
struct RowSpan {
  std::uint64_t first = 0;
  std::uint64_t last = 0;

  [[nodiscard]] std::uint64_t count() const { return last - first; }
};

/// Computes the loss and accuracy of `weights` on the rows in `span`, using `threads` threads.
/// `class_weight` has one entry per output, or is empty. REQUIRES: span.last ≤ rows.row_count().
[[nodiscard]] Evaluation evaluate(const Weights& weights, const TrainingRows& rows, RowSpan span,
                                  Loss loss, unsigned threads,
                                  std::span<const ClassWeight> class_weight = {},
                                  DecisionRule decision = {});

/// Returns λ/2·‖W‖² + λ₁·‖W‖₁ for the weights of the standardized features, in units of the loss.
/// λ is that of `rule` times `lambda_ratio`.
[[nodiscard]] double penalty(const Weights& weights, const UpdateRule& rule,
                             double lambda_ratio = 1.0);

/// Returns the objective that training minimizes. `mean_loss` comes from evaluate().
[[nodiscard]] inline double objective(const Weights& weights, const UpdateRule& rule,
                                      double mean_loss) {
  return penalty(weights, rule) + mean_loss;
}

/// Returns the mean loss of the model that a run without --init starts from: all weights are 0, and
/// the intercept is rule.target.centre. Reads only the labels and weights of the rows.
/// REQUIRES: the rows are training rows, so that each label has an output.
[[nodiscard]] double zero_model_loss(const TrainingRows& rows, RowSpan span,
                                     const UpdateRule& rule);

}  // namespace hogwild::sgd
