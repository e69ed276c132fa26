#include "daemon/report/metrics_report.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sgd/data/dataset/labels.hpp"

namespace hogwild::daemon {
namespace {

/// The maximum number of labels in the text tables. More would not fit on a screen.
constexpr std::size_t kMaxPrintedLabels = 12;
/// The maximum number of labels whose metrics are listed in JSON.
constexpr std::size_t kMaxJsonLabels = 1000;
/// The minimum width of a label column, in characters.
constexpr std::size_t kMinLabelWidth = 9;

/// Returns the label of each entry in `metrics.labels`: the model's labels, then unseen labels.
std::vector<float> all_labels(const sgd::Metrics& metrics, std::span<const float> model_labels) {
  std::vector<float> labels(model_labels.begin(), model_labels.end());
  labels.insert(labels.end(), metrics.unseen.begin(), metrics.unseen.end());
  return labels;
}

std::size_t most_frequent_label(const sgd::Metrics& metrics) {
  const auto largest = std::ranges::max_element(metrics.labels, {}, &sgd::LabelCounts::actual);
  return static_cast<std::size_t>(largest - metrics.labels.begin());
}

std::size_t label_column_width(std::span<const std::string> labels) {
  std::size_t width = kMinLabelWidth;
  for (const std::string& label : labels) width = std::max(width, label.size());
  return width;
}

std::string format_label_table(const sgd::Metrics& metrics, std::span<const std::string> labels) {
  const std::size_t width = label_column_width(labels);
  std::string text = fmt::format("{:>{}} {:>10} {:>10} {:>9} {:>9} {:>9}\n",
                                 metrics.is_multilabel ? "label" : "class", width, "rows",
                                 "predicted", "precision", "recall", "F1");
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const sgd::LabelCounts& counts = metrics.labels[i];
    text += fmt::format("{:>{}} {:>10.9g} {:>10.9g} {:>9.4f} {:>9.4f} {:>9.4f}\n", labels[i], width,
                        counts.actual, counts.predicted, sgd::compute_precision(counts),
                        sgd::compute_recall(counts), sgd::compute_f1(counts));
  }
  return text;
}

/// Formats the confusion matrix, with true labels as rows and predicted labels as columns.
std::string format_confusion_matrix(const sgd::Metrics& metrics,
                                    std::span<const std::string> labels) {
  const std::size_t width = label_column_width(labels);
  std::string text = fmt::format("{:>{}}", "true/pred", width);
  for (const std::string& label : labels) text += fmt::format(" {:>{}}", label, width);
  text += '\n';
  for (std::size_t i = 0; i < labels.size(); ++i) {
    text += fmt::format("{:>{}}", labels[i], width);
    for (std::size_t j = 0; j < labels.size(); ++j) {
      text += fmt::format(" {:>{}.8g}", metrics.confusion[i * labels.size() + j], width);
    }
    text += '\n';
  }
  return text;
}

/// Returns the results for each edge of the probability bins at which some row is positive.
std::vector<ThresholdReport> list_thresholds(const sgd::Metrics& metrics, bool has_probabilities) {
  const std::size_t positive = metrics.positive_class();
  const std::size_t bins = metrics.probability_bins.size();
  sgd::LabelCounts counts{.actual = metrics.labels[positive].actual};
  std::vector<ThresholdReport> thresholds;
  for (std::size_t taken = 1; taken < bins; ++taken) {
    const auto& rows = metrics.probability_bins[positive == 1 ? bins - taken : taken - 1].rows;
    counts += {.predicted = rows[0] + rows[1], .true_positives = rows[positive]};
    if (counts.predicted == 0) continue;
    const double edge = sgd::kProbabilityBinEdges[positive == 1 ? bins - taken : taken];
    thresholds.push_back({has_probabilities ? edge : std::log(edge / (1 - edge)), counts.predicted,
                          sgd::compute_precision(counts), sgd::compute_recall(counts)});
  }
  if (positive == 1) std::ranges::reverse(thresholds);
  return thresholds;
}

std::vector<CalibrationReport> list_calibration(std::span<const sgd::ProbabilityBin> bins,
                                                std::size_t positive) {
  std::array<sgd::ProbabilityBin, 10> tenths;
  for (std::size_t i = 0; i < bins.size(); ++i)
    tenths[static_cast<std::size_t>(10 * sgd::kProbabilityBinEdges[i])] += bins[i];
  std::vector<CalibrationReport> points;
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

std::optional<MetricsReport> make_metrics_report(const sgd::Metrics& metrics,
                                                 std::span<const float> model_labels,
                                                 std::span<const std::string> names) {
  if (metrics.rows == 0) return std::nullopt;
  MetricsReport report;
  report.rows = metrics.rows;
  report.weight = metrics.weight;
  if (metrics.is_regression()) {
    report.rmse = metrics.regression.rmse;
    report.mae = metrics.regression.mae;
    report.r2 = metrics.regression.r2;
    report.mean_rmse = metrics.regression.mean_rmse;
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
    report.majority_accuracy = metrics.majority_accuracy();
    report.balanced_accuracy = metrics.balanced_accuracy();
  }
  if (metrics.is_binary()) {
    const std::size_t positive = metrics.positive_class();
    report.positive_class = sgd::format_label(labels[positive], names);
    report.positive = label_reports[positive].label;
    report.precision = label_reports[positive].precision;
    report.recall = label_reports[positive].recall;
    report.f1 = label_reports[positive].f1;
    report.roc_auc = metrics.roc_auc;
    report.average_precision = metrics.average_precision;
    const bool has_probabilities = std::isfinite(metrics.log_loss);
    report.thresholds = list_thresholds(metrics, has_probabilities);
    if (has_probabilities)
      report.calibration = list_calibration(metrics.probability_bins, positive);
  }
  report.log_loss = metrics.log_loss;
  report.macro_precision = metrics.macro_precision();
  report.macro_recall = metrics.macro_recall();
  report.macro_f1 = metrics.macro_f1();
  report.micro_f1 = sgd::compute_f1(metrics.labels).micro;
  if (metrics.confusion.empty()) return report;
  report.confusion.emplace();
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const auto row = std::span(metrics.confusion).subspan(i * labels.size(), labels.size());
    report.confusion->emplace_back(row.begin(), row.end());
  }
  return report;
}

std::string format_metrics(const sgd::Metrics& metrics, std::span<const float> model_labels,
                           std::span<const std::string> names) {
  if (metrics.rows == 0) return {};
  if (const sgd::RegressionScores& scores = metrics.regression; metrics.is_regression()) {
    return fmt::format("RMSE {}, MAE {}, R2 {:.4f}; always predicting the mean has RMSE {}\n",
                       http::format_rounded(scores.rmse), http::format_rounded(scores.mae),
                       scores.r2, http::format_rounded(scores.mean_rmse));
  }
  std::vector<std::string> labels;
  for (const float label : all_labels(metrics, model_labels)) {
    labels.push_back(sgd::format_label(label, names));
  }
  std::string text;
  if (labels.size() <= kMaxPrintedLabels) text += format_label_table(metrics, labels);
  if (metrics.is_multilabel) {
    text += fmt::format("macro precision {:.4f}, macro recall {:.4f}", metrics.macro_precision(),
                        metrics.macro_recall());
  } else {
    if (labels.size() <= kMaxPrintedLabels) text += format_confusion_matrix(metrics, labels);
    text += fmt::format("balanced accuracy {}; always predicting {} gives {}",
                        http::format_percent(metrics.balanced_accuracy(), "%"),
                        labels[most_frequent_label(metrics)],
                        http::format_percent(metrics.majority_accuracy(), "%"));
    text += metrics.is_binary() ? fmt::format("; average precision of {}: {}; ROC AUC {}",
                                              labels[metrics.positive_class()],
                                              http::format_fixed(metrics.average_precision, 4),
                                              http::format_fixed(metrics.roc_auc, 4))
                                : fmt::format("; macro-F1 {:.4f}", metrics.macro_f1());
  }
  if (std::isfinite(metrics.log_loss))
    text += "; log loss " + http::format_fixed(metrics.log_loss, 4);
  return text + "\n";
}

http::HistoryRow make_history_row(const sgd::HistoryPoint& point, double epoch) {
  return {.t_seconds = point.t_seconds,
          .updates = point.updates,
          .train_loss = if_finite(point.train_loss),
          .test_loss = if_finite(point.test_loss),
          .test_accuracy = if_finite(point.test_accuracy),
          .epoch = if_finite(epoch),
          .test_rmse = if_finite(point.test_rmse),
          .test_r2 = if_finite(point.test_r2)};
}

std::string format_evaluation_row(const http::HistoryRow& row, const http::HistoryRow& previous,
                                  bool is_regression, std::optional<double> micro_f1) {
  using http::format_fixed;
  constexpr std::string_view kLine = "{:>9} {:>7} {:>12} {:>8} {:>10} {:>10} {:>9}\n";
  const auto [metric_name, metric_value] =
      is_regression ? std::pair("test_rmse", http::format_rounded(row.test_rmse))
      : micro_f1    ? std::pair("micro_f1", format_fixed(micro_f1, 4))
                    : std::pair("accuracy", http::format_percent(row.test_accuracy, "%"));
  const std::string heading = fmt::format(kLine, "seconds", "epoch", "rows", "rows/s", "train_loss",
                                          "test_loss", metric_name);
  const double seconds = row.t_seconds - previous.t_seconds;
  std::string rate = http::format_si(
      seconds > 0 ? static_cast<double>(row.updates - previous.updates) / seconds : NAN);
  std::erase(rate, ' ');  // Each column is one word, for tools such as awk.
  return (previous.updates == 0 ? heading : "") +
         fmt::format(kLine, format_fixed(row.t_seconds, 4), format_fixed(row.epoch, 2), row.updates,
                     rate, format_fixed(row.train_loss, 5), format_fixed(row.test_loss, 5),
                     metric_value);
}

}  // namespace hogwild::daemon
