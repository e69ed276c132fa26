#include "daemon/report/cross_validation.hpp"

#include <cmath>
#include <functional>

#include "sgd/data/training/value_sketch.hpp"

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
    values.add_group(metric(fold), /*deviation=*/0, /*weight=*/1);
  }

  scores.pooled = std::pow(powers.mean(), 1 / power);
  scores.stddev = values.deviation();
  return scores;
}

}  // namespace

CrossValidationReport summarize_folds(std::span<const sgd::EvaluationReport> folds) {
  using Report = sgd::EvaluationReport;
  const sgd::Metrics& metrics = folds.front().metrics;
  CrossValidationReport report{.loss = summarize_metric(folds, &Report::test_loss)};
  if (metrics.is_regression()) {
    report.rmse = summarize_metric(folds, &Report::test_rmse, /*power=*/2);
  } else {
    report.accuracy = summarize_metric(folds, &Report::test_accuracy);
  }
  if (metrics.regression.deviance) {
    // Under the log link, the loss is half the deviance.
    report.deviance =
        summarize_metric(folds, [](const Report& fold) { return 2 * fold.test_loss; });
  }
  return report;
}

}  // namespace hogwild::daemon
