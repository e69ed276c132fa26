#pragma once

// sgd/learn/metrics/ measures the quality of a model (Weights) on a set of rows (TrainingRows).
//
//   metric_sums.hpp   MetricSums compares predictions with true labels. Sums from different
//                     chunks or nodes can be added. The Predictor (sgd/model/) also fills them.
//   metrics.hpp       Metrics holds the final metrics, which are computed from these sums.
//   evaluate.hpp      sum_metrics() scores rows, and returns their MetricSums with the loss.
//                     penalty() returns the regularization term of the objective.
//   probability.hpp   maps scores to probabilities, and applies the decision threshold.
//   history.hpp       HistoryPoint records one evaluation of a run.
//   update_test.hpp   UpdateTest records how well an --init model predicts the new rows.
//   term_statistics.hpp
//                     TermStatistics records how much each table column contributes to the model.
//   evaluation_report.hpp
//                     A Run (sgd/cluster/) uses an EvaluationRequest to ask its caller to evaluate
//                     a model, and receives the result as an EvaluationReport.
//
// Results do not depend on the number of threads, because chunks of rows are combined in a fixed
// order. The definitions of the metrics follow scikit-learn.

#include <cstdint>
#include <functional>
#include <span>

#include "sgd/learn/losses/loss.hpp"
#include "sgd/learn/metrics/metric_sums.hpp"
#include "sgd/learn/metrics/probability.hpp"
#include "sgd/learn/rule/update_rule.hpp"
#include "sgd/learn/rule/weights.hpp"
#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::sgd {

struct RowLossOptions;

/// The half-open range of row indices [first, last).
struct RowSpan {
  std::uint64_t first = 0;
  std::uint64_t last = 0;

  [[nodiscard]] std::uint64_t count() const { return last - first; }
};

/// The settings of sum_metrics().
struct MetricOptions {
  Loss loss = Loss::kLogistic;
  unsigned threads = 1;
  /// The class weights of each output, or empty if all are 1. They affect only the loss.
  std::span<const ClassWeight> class_weight{};
  DecisionRule decision{};
  /// If true, the detailed metrics are also computed, using MetricSums::add_scores() or
  /// add_to_sample().
  bool is_detailed = false;
  /// Optional callback that may modify the scores of a span of rows. `scores` has the shape [rows,
  /// outputs]. It is called concurrently from several threads.
  std::function<void(const TrainingRows&, RowSpan, std::span<double> scores)> adjust_scores{};
};

/// Returns the options used to compute the loss shown in reports. Scores are in the units of the
/// targets, hinge losses are not smoothed, and robust losses use the width kHuberWidth·`unit`.
/// `class_weight` must outlive the result.
[[nodiscard]] RowLossOptions describe_reported_loss(Loss loss, std::uint64_t features, double unit,
                                                    std::span<const ClassWeight> class_weight);

/// Evaluates the model `weights` on the rows in `span`. Takes O(nonzeros·outputs) time.
/// REQUIRES: `weights` and `rows` have the same number of outputs; span.last ≤ rows.row_count().
[[nodiscard]] MetricSums sum_metrics(const Weights& weights, const TrainingRows& rows, RowSpan span,
                                     const MetricOptions& options);

/// Returns λ/2·‖W‖² + λ₁·‖W‖₁ for the weights of the standardized features, in units of the loss.
/// λ is rule.lambda times `lambda_ratio`, and W is `weights` divided by `score_factor`.
[[nodiscard]] double penalty(const Weights& weights, const UpdateRule& rule,
                             double lambda_ratio = 1.0, double score_factor = 1.0);

/// Returns the mean loss of the initial model of a run without --init. In that model, all weights
/// are 0 and the intercept is rule.target.centre. Reads only the labels and sample weights of the
/// rows.
/// REQUIRES: the rows are training rows, so that each label has an output.
[[nodiscard]] double zero_model_loss(const TrainingRows& rows, RowSpan span, const UpdateRule& rule,
                                     unsigned threads = 1);

}  // namespace hogwild::sgd
