#include "daemon/report/cross_validation.hpp"

#include <algorithm>
#include <cmath>
#include <functional>

#include "sgd/job/advice/advice.hpp"
#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::daemon {
namespace {

/// Summarizes one `metric` of the folds. The pooled value is (Σ nᵢ·metricᵢ^power / Σ nᵢ)^(1/power),
/// where nᵢ is the total sample weight of the test rows of fold i.
FoldScores summarize_metric(std::span<const sgd::EvaluationReport> folds,
                            const std::function<double(const sgd::EvaluationReport&)>& metric,
                            double power = 1) {
  FoldScores scores;
  sgd::Moments powers;
  sgd::Moments values;
  for (const sgd::EvaluationReport& fold : folds) {
    scores.folds.push_back(metric(fold));
    powers.add_group(std::pow(metric(fold), power), /*deviation=*/0, fold.metrics.weight);
    values.add_group(metric(fold), /*deviation=*/0, /*sample_weight=*/1);
  }

  scores.pooled = std::pow(powers.mean(), 1 / power);
  scores.stddev = values.deviation();
  return scores;
}

// The baselines belong to one constant for the rows of all folds. The best constant of each fold
// would be too good: it knows the level of the fold's groups, and is perfect for a single row.

/// Adds the metrics of a classifier's `folds` to `report`, and completes the `pooled` metrics.
void summarize_class_folds(std::span<const sgd::EvaluationReport> folds, sgd::Metrics& pooled,
                           CrossValidationReport& report) {
  // The folds have the same labels, because even a class of held-out rows gets an output.
  for (const sgd::EvaluationReport& fold : folds) {
    const std::vector<sgd::LabelCounts>& labels = fold.metrics.labels;
    pooled.labels.resize(std::max(pooled.labels.size(), labels.size()));
    for (std::size_t i = 0; i < labels.size(); ++i) pooled.labels[i] += labels[i];
    pooled.correct += fold.metrics.correct;
  }

  report.accuracy = summarize_metric(folds, &sgd::EvaluationReport::test_accuracy);
  if (!pooled.is_multilabel) report.accuracy->baseline = pooled.majority_accuracy();
  if (std::isnan(folds.front().metrics.log_loss)) return;

  report.log_loss = summarize_metric(
      folds, [](const sgd::EvaluationReport& fold) { return fold.metrics.log_loss; });
  pooled.log_loss = report.log_loss->pooled;
  report.log_loss->baseline = pooled.constant_log_loss();
}

/// Returns the Poisson deviance of always predicting `mean` on the rows of `fold`. This exceeds the
/// deviance of the fold's own mean m by 2·(m·ln(m/mean) − m + mean).
double compute_constant_deviance(const sgd::RegressionScores& fold, double mean) {
  const double own_mean = fold.mean_target;
  const double log_term = own_mean > 0 ? own_mean * std::log(own_mean / mean) : 0.0;
  return fold.deviance.value_or(sgd::Deviance()).baseline + 2 * (log_term - own_mean + mean);
}

/// Adds the metrics of a regression's `folds` to `report`, and completes the `pooled` metrics.
void summarize_regression_folds(std::span<const sgd::EvaluationReport> folds, sgd::Metrics& pooled,
                                CrossValidationReport& report) {
  using Report = sgd::EvaluationReport;
  sgd::Moments targets;
  for (const Report& fold : folds) {
    const sgd::RegressionScores& scores = fold.metrics.regression;
    targets.add_group(scores.mean_target, scores.null_rmse, fold.metrics.weight);
  }

  report.rmse = summarize_metric(folds, &Report::test_rmse, /*power=*/2);
  report.rmse->baseline = targets.deviation();
  pooled.regression.r2 = 1 - std::pow(report.rmse->pooled / targets.deviation(), 2);
  if (!folds.front().metrics.regression.deviance) return;

  // Under the log link, the loss is half the deviance.
  report.deviance = summarize_metric(folds, [](const Report& fold) { return 2 * fold.test_loss; });
  const FoldScores constant = summarize_metric(folds, [&](const Report& fold) {
    return compute_constant_deviance(fold.metrics.regression, targets.mean());
  });
  report.deviance->baseline = constant.pooled;
  pooled.regression.deviance = sgd::Deviance{report.deviance->pooled, constant.pooled};
}

}  // namespace

CrossValidationReport summarize_folds(std::span<const sgd::EvaluationReport> folds) {
  const sgd::Metrics& first = folds.front().metrics;
  sgd::Metrics pooled{.is_multilabel = first.is_multilabel};
  for (const sgd::EvaluationReport& fold : folds) {
    pooled.rows += fold.metrics.rows;
    pooled.weight += fold.metrics.weight;
  }

  CrossValidationReport report{.loss = summarize_metric(folds, &sgd::EvaluationReport::test_loss)};
  if (first.is_regression()) {
    summarize_regression_folds(folds, pooled, report);
  } else {
    summarize_class_folds(folds, pooled, report);
  }
  report.warning = sgd::describe_poor_metrics(pooled);
  return report;
}

}  // namespace hogwild::daemon
