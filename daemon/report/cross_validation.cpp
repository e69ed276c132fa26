#include "daemon/report/cross_validation.hpp"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <functional>

#include "daemon/report/metrics_report.hpp"
#include "sgd/job/advice/advice.hpp"
#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::daemon {
namespace {

using Folds = std::span<const sgd::EvaluationReport>;
using MetricGetter = std::function<double(const sgd::Metrics&)>;

/// Returns the mean of `metric` over the `folds` in which it is known, or NaN if there is none.
/// Each fold counts by the total sample weight of its test rows.
double average(Folds folds, const MetricGetter& metric) {
  sgd::Moments values;
  for (const sgd::EvaluationReport& fold : folds) {
    const double value = metric(fold.metrics);
    if (!std::isnan(value)) values.add(value, fold.metrics.weight);
  }
  return values.weight() > 0 ? values.mean() : sgd::kUnknown;
}

/// Adds `part` to `total` element by element, and extends `total` if necessary.
template <typename Count>
void add_counts(const std::vector<Count>& part, std::vector<Count>& total) {
  total.resize(std::max(total.size(), part.size()));
  for (std::size_t i = 0; i < part.size(); ++i) total[i] += part[i];
}

// The baselines belong to one constant for the rows of all folds. The best constant of each fold
// would be too good: it knows the level of the fold's groups, and is perfect for a single row.

/// Completes the `pooled` metrics of a classifier.
void pool_classes(Folds folds, sgd::Metrics& pooled) {
  // The folds have the same labels, because even a class of held-out rows gets an output.
  for (const sgd::EvaluationReport& fold : folds) {
    pooled.correct += fold.metrics.correct;
    add_counts(fold.metrics.labels, pooled.labels);
    add_counts(fold.metrics.confusion, pooled.confusion);
    add_counts(fold.metrics.probability_bins, pooled.probability_bins);
  }

  pooled.log_loss = average(folds, &sgd::Metrics::log_loss);
  pooled.roc_auc = average(folds, &sgd::Metrics::roc_auc);
  pooled.average_precision = average(folds, &sgd::Metrics::average_precision);
}

/// Returns the Poisson deviance of always predicting `mean` on the rows of `fold`. This exceeds the
/// deviance of the fold's own mean m by 2·(m·ln(m/mean) − m + mean).
double compute_constant_deviance(const sgd::RegressionScores& fold, double mean) {
  const double own_mean = fold.mean_target;
  const double log_term = own_mean > 0 ? own_mean * std::log(own_mean / mean) : 0.0;
  return fold.deviance.value_or(sgd::Deviance()).baseline + 2 * (log_term - own_mean + mean);
}

double get_rmse(const sgd::Metrics& metrics) { return metrics.regression.rmse; }

double get_deviance(const sgd::Metrics& metrics) {
  return metrics.regression.deviance.value_or(sgd::Deviance()).model;
}

/// Completes the `pooled` metrics of a regression.
void pool_regression(Folds folds, sgd::Metrics& pooled) {
  sgd::Moments targets;
  std::vector<sgd::PredictedValue> predictions;
  for (const sgd::EvaluationReport& fold : folds) {
    const sgd::Metrics& metrics = fold.metrics;
    targets.add_group(metrics.regression.mean_target, metrics.regression.null_rmse, metrics.weight);
    predictions.insert(predictions.end(), metrics.predictions.begin(), metrics.predictions.end());
  }

  // Thin the sampled predictions of the folds evenly.
  const std::size_t count = std::min(predictions.size(), sgd::kMaxSampledPredictions);
  for (std::size_t i = 0; i < count; ++i) {
    pooled.predictions.push_back(predictions[i * predictions.size() / count]);
  }

  sgd::RegressionScores& scores = pooled.regression;
  scores.rmse = std::sqrt(
      average(folds, [](const sgd::Metrics& fold) { return std::pow(get_rmse(fold), 2); }));
  scores.mae = average(folds, [](const sgd::Metrics& fold) { return fold.regression.mae; });
  scores.mean_target = targets.mean();
  scores.null_rmse = targets.deviation();
  scores.r2 = scores.null_rmse > 0 ? 1 - std::pow(scores.rmse / scores.null_rmse, 2) : 0.0;
  if (!folds.front().metrics.regression.deviance) return;

  const double baseline = average(folds, [&](const sgd::Metrics& fold) {
    return compute_constant_deviance(fold.regression, targets.mean());
  });
  scores.deviance = sgd::Deviance{average(folds, get_deviance), baseline};
}

}  // namespace

sgd::Metrics pool_folds(Folds folds) {
  const sgd::Metrics& first = folds.front().metrics;
  sgd::Metrics pooled{.mean_loss = average(folds, &sgd::Metrics::mean_loss),
                      .is_multilabel = first.is_multilabel,
                      .positive = first.positive};
  for (const sgd::EvaluationReport& fold : folds) {
    pooled.rows += fold.metrics.rows;
    pooled.weight += fold.metrics.weight;
  }

  if (first.is_regression()) {
    pool_regression(folds, pooled);
  } else {
    pool_classes(folds, pooled);
  }
  return pooled;
}

CrossValidationReport summarize_folds(Folds folds, const sgd::Metrics& pooled,
                                      std::span<const float> labels,
                                      std::span<const std::string> names) {
  const auto summarize = [&](const MetricGetter& metric, std::optional<double> baseline) {
    FoldScores scores{.pooled = metric(pooled), .baseline = baseline};
    sgd::Moments values;
    for (const sgd::EvaluationReport& fold : folds) {
      scores.folds.push_back(metric(fold.metrics));
      values.add(scores.folds.back(), /*sample_weight=*/1);
    }
    scores.stddev = values.deviation();
    return scores;
  };

  CrossValidationReport report{.loss = summarize(&sgd::Metrics::mean_loss, std::nullopt),
                               .warning = sgd::describe_poor_metrics(pooled),
                               .metrics = make_metrics_report(pooled, labels, names)};
  if (pooled.is_regression()) {
    report.rmse = summarize(get_rmse, pooled.regression.null_rmse);
    if (const auto& deviance = pooled.regression.deviance) {
      report.deviance = summarize(get_deviance, deviance->baseline);
    }
    return report;
  }

  const auto majority_accuracy =
      pooled.is_multilabel ? std::nullopt : std::optional(pooled.majority_accuracy());
  report.accuracy = summarize(&sgd::Metrics::accuracy, majority_accuracy);
  if (!std::isnan(pooled.log_loss)) {
    report.log_loss = summarize(&sgd::Metrics::log_loss, pooled.constant_log_loss());
  }
  return report;
}

}  // namespace hogwild::daemon
