#include "daemon/report/metrics_report.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/data/dataset/labels.hpp"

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

/// Returns the results for each edge of the probability bins at which some row is positive.
std::vector<http::ThresholdReport> list_thresholds(const sgd::Metrics& metrics,
                                                   bool has_probabilities) {
  const std::size_t positive = metrics.positive;
  const std::size_t bins = metrics.probability_bins.size();
  sgd::LabelCounts counts{.actual = metrics.labels[positive].actual};
  std::vector<http::ThresholdReport> thresholds;
  for (std::size_t taken = 1; taken < bins; ++taken) {
    const auto& rows = metrics.probability_bins[positive == 1 ? bins - taken : taken - 1].rows;
    counts += {.predicted = rows[0] + rows[1], .true_positives = rows[positive]};
    if (counts.predicted == 0) continue;
    const double edge = sgd::kProbabilityBinEdges[bins - taken];  // They are symmetric.
    thresholds.push_back({has_probabilities ? edge : std::log(edge / (1 - edge)), counts.predicted,
                          sgd::compute_precision(counts), sgd::compute_recall(counts)});
  }
  std::ranges::reverse(thresholds);
  return thresholds;
}

std::vector<http::CalibrationReport> list_calibration(std::span<const sgd::ProbabilityBin> bins,
                                                      std::size_t positive) {
  std::array<sgd::ProbabilityBin, 10> tenths;
  for (std::size_t i = 0; i < bins.size(); ++i) {
    tenths[static_cast<std::size_t>(10 * sgd::kProbabilityBinEdges[i])] += bins[i];
  }
  std::vector<http::CalibrationReport> points;
  for (const sgd::ProbabilityBin& bin : tenths) {
    const double rows = bin.rows[0] + bin.rows[1];
    if (rows == 0) continue;
    const double mean = bin.probability_sum / rows;
    points.push_back({rows, positive == 1 ? mean : 1 - mean, bin.rows[positive] / rows});
  }
  if (positive == 0) std::ranges::reverse(points);
  return points;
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
    report.rmse = metrics.regression.rmse;
    report.mae = metrics.regression.mae;
    report.r2 = metrics.regression.r2;
    report.mean_rmse = metrics.regression.mean_rmse;
    if (const auto& deviance = metrics.regression.deviance) {
      report.deviance = deviance->model;
      report.null_deviance = deviance->baseline;
    }
    return report;
  }
  const std::vector<float> labels = all_labels(metrics, model_labels);
  auto& label_reports = report.labels.emplace();
  for (std::size_t i = 0; i < std::min(metrics.labels.size(), kMaxJsonLabels); ++i) {
    const sgd::LabelCounts& counts = metrics.labels[i];
    label_reports.push_back({labels[i], counts.actual, counts.predicted,
                             sgd::compute_precision(counts), sgd::compute_recall(counts),
                             sgd::compute_f1(counts)});
  }
  if (!metrics.is_multilabel) {
    const auto largest = std::ranges::max_element(metrics.labels, {}, &sgd::LabelCounts::actual);
    report.majority = labels.begin()[largest - metrics.labels.begin()];
    report.majority_accuracy = metrics.majority_accuracy();
    report.balanced_accuracy = metrics.balanced_accuracy();
  }
  if (metrics.is_binary()) {
    const std::size_t positive = metrics.positive;
    report.positive_class = sgd::format_label(labels[positive], names);
    report.positive = label_reports[positive].label;
    report.precision = label_reports[positive].precision;
    report.recall = label_reports[positive].recall;
    report.f1 = label_reports[positive].f1;
    report.roc_auc = metrics.roc_auc;
    report.average_precision = metrics.average_precision;
    const bool has_probabilities = std::isfinite(metrics.log_loss);
    report.thresholds = list_thresholds(metrics, has_probabilities);
    if (has_probabilities) {
      report.calibration = list_calibration(metrics.probability_bins, positive);
    }
  }
  report.log_loss = metrics.log_loss;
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
