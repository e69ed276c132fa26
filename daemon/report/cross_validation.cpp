#include "daemon/report/cross_validation.hpp"

#include <fmt/format.h>

#include <cmath>
#include <numeric>

#include "http/util/format.hpp"

namespace hogwild::daemon {

CrossValidationReport summarize_folds(std::span<const sgd::EvaluationReport> folds) {
  const auto summarize = [folds](double sgd::EvaluationReport::*metric) {
    FoldScores scores;
    for (const sgd::EvaluationReport& fold : folds) scores.folds.push_back(fold.*metric);
    const auto count = static_cast<double>(folds.size());
    scores.mean = std::accumulate(scores.folds.begin(), scores.folds.end(), 0.0) / count;
    double squares = 0.0;
    for (const double score : scores.folds) squares += std::pow(score - scores.mean, 2);
    scores.stddev = std::sqrt(squares / (count - 1));
    return scores;
  };
  const FoldScores loss = summarize(&sgd::EvaluationReport::test_loss);
  if (folds.front().metrics.is_regression())
    return {.loss = loss, .rmse = summarize(&sgd::EvaluationReport::test_rmse)};
  return {.loss = loss, .accuracy = summarize(&sgd::EvaluationReport::test_accuracy)};
}

std::string format_cross_validation(const CrossValidationReport& report) {
  const FoldScores& scores = report.rmse ? *report.rmse : *report.accuracy;
  const auto format = [&](double score) {
    return report.rmse ? http::format_rounded(score) : http::format_percent(score);
  };
  return fmt::format("{} {} on {} folds (standard deviation {})", report.rmse ? "RMSE" : "accuracy",
                     format(scores.mean), scores.folds.size(), format(scores.stddev));
}

}  // namespace hogwild::daemon
