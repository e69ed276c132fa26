#include "daemon/report/cross_validation.hpp"

#include <cmath>

#include "sgd/data/training/value_sketch.hpp"

namespace hogwild::daemon {
namespace {

/// Summarizes one `metric` of the folds. The pooled value is their power mean with the exponent
/// `power`, in which each fold counts by the weight of its rows.
FoldScores summarize_metric(std::span<const sgd::EvaluationReport> folds,
                            double sgd::EvaluationReport::*metric, double power = 1) {
  FoldScores scores;
  sgd::Moments powers;
  sgd::Moments values;
  for (const sgd::EvaluationReport& fold : folds) {
    scores.folds.push_back(fold.*metric);
    powers.add_group(std::pow(fold.*metric, power), 0, fold.metrics.weight);
    values.add_group(fold.*metric, 0, 1);
  }
  scores.pooled = std::pow(powers.mean(), 1 / power);
  scores.stddev = values.deviation();
  return scores;
}

}  // namespace

CrossValidationReport summarize_folds(std::span<const sgd::EvaluationReport> folds) {
  using Report = sgd::EvaluationReport;
  const FoldScores loss = summarize_metric(folds, &Report::test_loss);
  if (folds.front().metrics.is_regression())
    return {.loss = loss, .rmse = summarize_metric(folds, &Report::test_rmse, /*power=*/2)};
  return {.loss = loss, .accuracy = summarize_metric(folds, &Report::test_accuracy)};
}

}  // namespace hogwild::daemon
