#include "sgd/learn/metrics/evaluation_report.hpp"

#include <algorithm>
#include <cmath>
#include <map>
#include <vector>

#include "sgd/data/training/value_sketch.hpp"

namespace hogwild::sgd {
namespace {

using Reports = std::span<const EvaluationReport* const>;

/// Returns the mean of value(report) with the weights weight(report), or kUnknown if all are 0.
double average(Reports reports, const auto& value, const auto& weight) {
  double sum = 0.0;
  double total = 0.0;
  for (const EvaluationReport* report : reports) {
    const auto share = static_cast<double>(weight(*report));
    if (share == 0.0) continue;
    sum += share * value(*report);
    total += share;
  }
  return total > 0.0 ? sum / total : kUnknown;
}

std::uint64_t count_test_rows(const EvaluationReport& report) { return report.metrics.rows; }

/// Returns the number of rows that Metrics::log_loss is the mean of.
std::uint64_t count_log_loss_rows(const EvaluationReport& report) {
  const Metrics& metrics = report.metrics;
  if (metrics.is_multilabel) return metrics.rows;
  std::uint64_t rows = 0;
  for (std::size_t i = 0; i + metrics.unseen.size() < metrics.labels.size(); ++i)
    rows += metrics.labels[i].actual;
  return rows;
}

RegressionScores merge_regression_scores(Reports reports) {
  Moments targets;
  for (const EvaluationReport* report : reports) {
    const RegressionScores& scores = report->metrics.regression;
    targets.add_group(scores.mean_target, scores.mean_rmse,
                      static_cast<double>(report->metrics.rows));
  }
  const double squared_error = average(
      reports, [](const auto& report) { return std::pow(report.metrics.regression.rmse, 2); },
      count_test_rows);
  const double variance = std::pow(targets.deviation(), 2);
  return {.rmse = std::sqrt(squared_error),
          .mae = average(
              reports, [](const auto& report) { return report.metrics.regression.mae; },
              count_test_rows),
          .r2 = variance > 0.0 ? 1.0 - squared_error / variance : 0.0,
          .mean_rmse = targets.deviation(),
          .mean_target = targets.mean()};
}

/// Sets the labels, their counts and the confusion matrix of `all`.
void merge_label_counts(Reports reports, Metrics& all) {
  const Metrics& first = reports.front()->metrics;
  const std::size_t known = first.labels.size() - first.unseen.size();
  std::map<float, std::size_t> unseen_index;
  for (const EvaluationReport* report : reports) {
    for (const float label : report->metrics.unseen) unseen_index.emplace(label, 0);
  }
  for (auto& [label, index] : unseen_index) {
    index = known + all.unseen.size();
    all.unseen.push_back(label);
  }
  const std::size_t labels = known + all.unseen.size();
  all.is_multilabel = first.is_multilabel;
  all.labels.resize(labels);
  if (!all.is_multilabel && labels <= kMaxConfusionClasses) all.confusion.resize(labels * labels);
  for (const EvaluationReport* report : reports) {
    const Metrics& part = report->metrics;
    const auto to_merged = [&](std::size_t i) {
      return i < known ? i : unseen_index.at(part.unseen[i - known]);
    };
    const std::size_t size = part.labels.size();
    for (std::size_t i = 0; i < size; ++i) all.labels[to_merged(i)] += part.labels[i];
    for (std::size_t i = 0; !all.confusion.empty() && i < part.confusion.size(); ++i) {
      all.confusion[to_merged(i / size) * labels + to_merged(i % size)] += part.confusion[i];
    }
  }
}

/// Sets the probability bins of `all`, and estimates its ranking metrics from the score quantiles.
void merge_scores(Reports reports, Metrics& all) {
  // The number of negative and of positive rows that each score stands for.
  std::map<float, std::array<double, 2>, std::greater<>> rows_by_score;
  for (const EvaluationReport* report : reports) {
    const Metrics& part = report->metrics;
    for (const std::size_t label : {0U, 1U}) {
      const std::vector<float>& scores = part.score_quantiles[label];
      const auto start = [&](std::size_t i) {
        return count_rows_below_quantile(i, scores.size(), part.labels[label].actual);
      };
      for (std::size_t i = 0; i < scores.size(); ++i)
        rows_by_score[scores[i]][label] += static_cast<double>(start(i + 1) - start(i));
    }
    if (all.probability_bins.empty()) all.probability_bins.resize(part.probability_bins.size());
    for (std::size_t i = 0; i < part.probability_bins.size(); ++i)
      all.probability_bins[i] += part.probability_bins[i];
  }
  RankingAccumulator ranking;
  for (const auto& [score, rows] : rows_by_score) ranking.add(rows[1], rows[0]);
  all.roc_auc = ranking.roc_auc();
  all.average_precision = ranking.average_precision();
}

Metrics merge_metrics(Reports reports) {
  Metrics all;
  for (const EvaluationReport* report : reports) all.rows += report->metrics.rows;
  if (reports.front()->metrics.is_regression()) {
    all.regression = merge_regression_scores(reports);
    return all;
  }
  merge_label_counts(reports, all);
  merge_scores(reports, all);
  all.log_loss = average(
      reports, [](const auto& report) { return report.metrics.log_loss; }, count_log_loss_rows);
  return all;
}

}  // namespace

void set_test_results(const Evaluation& evaluation, EvaluationReport& report) {
  report.test_loss = evaluation.mean_loss;
  report.test_accuracy = evaluation.accuracy();
  report.test_weight = evaluation.weight;
  if (evaluation.regression) {
    report.test_rmse = evaluation.regression->rmse;
    report.test_r2 = evaluation.regression->r2;
    report.metrics = {.rows = evaluation.rows, .regression = *evaluation.regression};
  }
  if (evaluation.f1) {
    report.micro_f1 = evaluation.f1->micro;
    report.macro_f1 = evaluation.f1->macro;
  }
}

EvaluationReport merge_test_results(EvaluationReport own,
                                    std::span<const EvaluationReport> others) {
  std::vector<const EvaluationReport*> reports;
  if (own.metrics.rows > 0) reports.push_back(&own);
  for (const EvaluationReport& other : others) {
    if (other.metrics.rows > 0) reports.push_back(&other);
  }
  if (reports.empty()) return own;

  EvaluationReport all = own;
  all.metrics = merge_metrics(reports);
  all.test_loss = average(
      reports, [](const auto& report) { return report.test_loss; },
      [](const auto& report) { return report.test_weight; });
  all.test_accuracy = average(
      reports, [](const auto& report) { return report.test_accuracy; }, count_test_rows);
  all.test_weight = 0.0;
  for (const EvaluationReport* report : reports) all.test_weight += report->test_weight;
  if (all.metrics.is_regression()) {
    all.test_rmse = all.metrics.regression.rmse;
    all.test_r2 = all.metrics.regression.r2;
  } else if (all.metrics.is_multilabel) {
    const F1Scores f1 = compute_f1(all.metrics.labels);
    all.micro_f1 = f1.micro;
    all.macro_f1 = f1.macro;
  }
  return all;
}

}  // namespace hogwild::sgd
