#pragma once

#include <boost/describe/class.hpp>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "http/api/result.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::daemon {

/// One metric on each fold of a cross-validation.
struct FoldScores {
  double pooled = 0;  ///< The value for the test rows of all folds together.
  double stddev = 0;  ///< The standard deviation between the folds.
  std::vector<double> folds{};
  std::optional<double> baseline{};  ///< The value of the best constant on all these rows.
};
BOOST_DESCRIBE_STRUCT(FoldScores, (), (pooled, stddev, folds, baseline))

/// The result of --cv.
struct CrossValidationReport {
  FoldScores loss{};
  std::optional<FoldScores> accuracy{};  ///< Only for classes.
  std::optional<FoldScores> rmse{};      ///< Only for regression.
  std::optional<FoldScores> deviance{};  ///< Only under the log link.
  std::optional<FoldScores> log_loss{};  ///< Only with probabilities.
  std::optional<std::string> warning{};  ///< Lists metrics that do not beat the baseline.
  /// All that --test reports, for the rows of all folds. Unset in the reports of older versions.
  std::optional<http::MetricsReport> metrics{};
};
BOOST_DESCRIBE_STRUCT(CrossValidationReport, (),
                      (loss, accuracy, rmse, deviance, log_loss, warning, metrics))

/// Returns the metrics of the test rows of two or more `folds` together. The ROC AUC and the
/// average precision are the means over the folds that have them, because each fold has its own
/// model. REQUIRES: the mean targets of all folds are relative to the same offset.
[[nodiscard]] sgd::Metrics pool_folds(std::span<const sgd::EvaluationReport> folds);

/// Summarizes `folds`, whose pool_folds() is `pooled`. See make_metrics_report() for `labels` and
/// `names`.
[[nodiscard]] CrossValidationReport summarize_folds(std::span<const sgd::EvaluationReport> folds,
                                                    const sgd::Metrics& pooled,
                                                    std::span<const float> labels,
                                                    std::span<const std::string> names);

}  // namespace hogwild::daemon
