#include "daemon/report/metrics_report.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::daemon {
namespace {

/// The maximum number of labels whose metrics are listed in JSON.
constexpr std::size_t kMaxJsonLabels = 1000;

/// Returns the label of each entry in `metrics.labels`: the model's labels, then unseen labels.
std::vector<float> all_labels(const sgd::Metrics& metrics, std::span<const float> model_labels) {
  std::vector<float> labels(model_labels.begin(), model_labels.end());
  labels.insert(labels.end(), metrics.unseen.begin(), metrics.unseen.end());
  return labels;
}

/// Returns the precision and the recall for each edge of the probability bins as the threshold, in
/// ascending order. Omits thresholds at which no row is predicted as positive.
std::vector<http::ThresholdReport> list_thresholds(const sgd::Metrics& metrics,
                                                   bool has_probabilities) {
  const std::size_t positive = metrics.positive;
  const std::size_t bins = metrics.probability_bins.size();

  // Lower the threshold bin by bin, starting with the rows that are most likely positive. The bins
  // are ordered by the probability of class 1.
  sgd::LabelCounts counts{.actual = metrics.labels[positive].actual};
  std::vector<http::ThresholdReport> thresholds;
  for (std::size_t taken = 1; taken < bins; ++taken) {
    const std::size_t bin = positive == 1 ? bins - taken : taken - 1;
    const auto& rows = metrics.probability_bins[bin].rows;  // by true class
    counts += {.predicted = rows[0] + rows[1], .true_positives = rows[positive]};
    if (counts.predicted == 0) continue;

    // The edges are symmetric about 1/2, so this one holds for either positive class. A model
    // without probabilities gets the corresponding score, ln(p/(1 − p)).
    const double edge = sgd::kProbabilityBinEdges[bins - taken];
    thresholds.push_back({.threshold = has_probabilities ? edge : std::log(edge / (1 - edge)),
                          .predicted = counts.predicted,
                          .precision = sgd::compute_precision(counts),
                          .recall = sgd::compute_recall(counts)});
  }

  std::ranges::reverse(thresholds);
  return thresholds;
}

double count_rows(const sgd::ProbabilityBin& bin) { return bin.rows[0] + bin.rows[1]; }

/// Merges neighbouring `bins` into at most `count` groups with about equally many rows. A bin is
/// never split, so there are fewer groups if one bin has a large share of the rows.
std::vector<sgd::ProbabilityBin> merge_to_quantiles(std::span<const sgd::ProbabilityBin> bins,
                                                    std::size_t count) {
  double total_rows = 0;
  for (const sgd::ProbabilityBin& bin : bins) total_rows += count_rows(bin);

  // Each bin joins the quantile in which its middle row lies.
  std::vector<sgd::ProbabilityBin> groups(count);
  double rows_before = 0;
  for (const sgd::ProbabilityBin& bin : bins) {
    if (count_rows(bin) == 0) continue;
    const double middle = (rows_before + count_rows(bin) / 2) / total_rows;
    const auto quantile = static_cast<std::size_t>(middle * static_cast<double>(count));
    groups[std::min(quantile, count - 1)] += bin;
    rows_before += count_rows(bin);
  }

  std::erase_if(groups, [](const sgd::ProbabilityBin& group) { return count_rows(group) == 0; });
  return groups;
}

/// Returns the predicted and the observed share of the class `positive`, for each tenth of the
/// rows. The `bins` hold probabilities of class 1.
std::vector<http::CalibrationReport> list_calibration(std::span<const sgd::ProbabilityBin> bins,
                                                      std::size_t positive) {
  constexpr std::size_t kMaxPoints = 10;
  std::vector<http::CalibrationReport> points;
  for (const sgd::ProbabilityBin& bin : merge_to_quantiles(bins, kMaxPoints)) {
    const double rows = count_rows(bin);
    const double mean = bin.probability_sum / rows;
    points.push_back({.rows = rows,
                      .probability = positive == 1 ? mean : 1 - mean,
                      .observed = bin.rows[positive] / rows});
  }
  if (positive == 0) std::ranges::reverse(points);
  return points;
}

void add_regression_metrics(const sgd::RegressionScores& scores, http::MetricsReport& report) {
  report.rmse = scores.rmse;
  report.mae = scores.mae;
  report.r2 = scores.r2;
  report.null_rmse = scores.null_rmse;
  if (scores.deviance) {
    report.deviance = scores.deviance->model;
    report.null_deviance = scores.deviance->baseline;
  }
}

/// Returns the metrics of each of the first kMaxJsonLabels `labels`.
std::vector<http::LabelReport> list_label_reports(const sgd::Metrics& metrics,
                                                  std::span<const float> labels) {
  std::vector<http::LabelReport> reports;
  for (std::size_t i = 0; i < std::min(metrics.labels.size(), kMaxJsonLabels); ++i) {
    const sgd::LabelCounts& counts = metrics.labels[i];
    reports.push_back({.label = labels[i],
                       .rows = counts.actual,
                       .predicted = counts.predicted,
                       .precision = sgd::compute_precision(counts),
                       .recall = sgd::compute_recall(counts),
                       .f1 = sgd::compute_f1(counts)});
  }
  return reports;
}

/// Adds the metrics of the positive one of two classes. REQUIRES: report.labels is set.
void add_binary_metrics(const sgd::Metrics& metrics, http::MetricsReport& report) {
  const http::LabelReport& positive = (*report.labels)[metrics.positive];
  report.positive = positive.label;
  report.precision = positive.precision;
  report.recall = positive.recall;
  report.f1 = positive.f1;
  report.roc_auc = metrics.roc_auc;
  report.average_precision = metrics.average_precision;

  const bool has_probabilities = std::isfinite(metrics.log_loss);
  report.thresholds = list_thresholds(metrics, has_probabilities);
  if (has_probabilities) {
    report.calibration = list_calibration(metrics.probability_bins, metrics.positive);
  }
}

}  // namespace

std::optional<http::MetricsReport> make_metrics_report(const sgd::Metrics& metrics,
                                                       std::span<const float> model_labels,
                                                       std::span<const std::string> names) {
  if (metrics.rows == 0) return std::nullopt;

  http::MetricsReport report;
  report.rows = metrics.rows;
  report.weight = metrics.weight;
  if (metrics.is_regression()) {
    add_regression_metrics(metrics.regression, report);
    return report;
  }

  const std::vector<float> labels = all_labels(metrics, model_labels);
  report.labels = list_label_reports(metrics, labels);
  if (!metrics.is_multilabel) {
    const auto largest = std::ranges::max_element(metrics.labels, {}, &sgd::LabelCounts::actual);
    report.majority = labels.begin()[largest - metrics.labels.begin()];
    report.majority_accuracy = metrics.majority_accuracy();
    report.balanced_accuracy = metrics.balanced_accuracy();
  }
  if (metrics.is_binary()) {
    report.positive_class = sgd::format_label(labels[metrics.positive], names);
    add_binary_metrics(metrics, report);
  }

  report.log_loss = metrics.log_loss;
  report.null_log_loss = metrics.constant_log_loss();
  report.macro_precision = metrics.macro_precision();
  report.macro_recall = metrics.macro_recall();
  report.macro_f1 = metrics.macro_f1();
  report.micro_f1 = metrics.micro_f1();

  if (metrics.confusion.empty()) return report;
  report.confusion.emplace();
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const auto row = std::span(metrics.confusion).subspan(i * labels.size(), labels.size());
    report.confusion->emplace_back(row.begin(), row.end());
  }
  return report;
}

}  // namespace hogwild::daemon
