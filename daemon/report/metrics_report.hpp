#pragma once

#include <cmath>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "http/api/types.hpp"
#include "http/util/json.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/learn/metrics/metrics.hpp"

namespace hogwild::daemon {

/// Returns `value`, or std::nullopt if it is NaN or infinite.
[[nodiscard]] inline std::optional<double> if_finite(double value) {
  return std::isfinite(value) ? std::optional(value) : std::nullopt;
}

/// Converts an evaluation after `epoch` epochs to a row for the API, reports and terminals.
[[nodiscard]] http::HistoryRow make_history_row(const sgd::HistoryPoint& point, double epoch);

/// Formats one line of the progress table that `train`, `node` and `watch` print. The rate is that
/// since the line `previous`. If that has no updates, the header line comes first. The last column
/// is the RMSE for a regression, `micro_f1` if that is given, and otherwise the accuracy.
[[nodiscard]] std::string format_evaluation_row(const http::HistoryRow& row,
                                                const http::HistoryRow& previous,
                                                bool is_regression,
                                                std::optional<double> micro_f1 = {});

/// Holds the test metrics of one class or label, as they appear in JSON reports.
struct LabelReport {
  double label = 0;
  double rows = 0;       ///< The number of test rows that have this label (the support).
  double predicted = 0;  ///< The number of test rows for which this label was predicted.
  double precision = 0;
  double recall = 0;
  double f1 = 0;
};
BOOST_DESCRIBE_STRUCT(LabelReport, (), (label, rows, predicted, precision, recall, f1))

/// The result for the positive class at one value of --threshold. Like that option, the threshold
/// applies to the second class, so the first class is predicted at or below it.
struct ThresholdReport {
  double threshold = 0;  ///< A probability, or a score if the model has no probabilities.
  double predicted = 0;  ///< The number of rows that are predicted as positive.
  double precision = 0;
  double recall = 0;
};
BOOST_DESCRIBE_STRUCT(ThresholdReport, (), (threshold, predicted, precision, recall))

/// One point of a calibration plot: the rows in one tenth of the range of probabilities.
struct CalibrationReport {
  double rows = 0;
  double probability = 0;  ///< The mean probability of the positive class.
  double observed = 0;     ///< The share of the rows that are positive.
};
BOOST_DESCRIBE_STRUCT(CalibrationReport, (), (rows, probability, observed))

/// Holds a model's test metrics, as they appear in JSON reports. Metrics that do not apply to the
/// task are omitted from the JSON.
struct MetricsReport {
  using Metric = http::Omissible<double>;

  std::uint64_t rows = 0;  ///< The number of evaluated rows whose weight is not 0.
  double weight = 0;       ///< Their total weight. All other counts of rows are weighted.
  /// Present only for a regression. `mean_rmse` is the RMSE of always predicting the mean.
  Metric rmse, mae, r2, mean_rmse;
  /// Present with one class per row. `majority_accuracy` is the share of the largest class.
  Metric majority_accuracy, balanced_accuracy;
  /// Present only with two classes. `positive` is the label of the rarer class.
  Metric positive, precision, recall, f1, roc_auc, average_precision;
  http::Omissible<std::string> positive_class;                  ///< The name of `positive`.
  http::Omissible<std::vector<ThresholdReport>> thresholds;     ///< In ascending order.
  http::Omissible<std::vector<CalibrationReport>> calibration;  ///< Needs probabilities, too.
  /// Present for every classification.
  Metric log_loss, macro_precision, macro_recall, macro_f1, micro_f1;
  http::Omissible<std::vector<LabelReport>> labels;  ///< The metrics of at most 1,000 labels.
  /// The confusion matrix: the number of test rows, indexed by [true class][predicted class].
  http::Omissible<std::vector<std::vector<double>>> confusion;
};
BOOST_DESCRIBE_STRUCT(MetricsReport, (),
                      (rows, weight, rmse, mae, r2, mean_rmse, majority_accuracy, balanced_accuracy,
                       positive, positive_class, precision, recall, f1, roc_auc, average_precision,
                       thresholds, calibration, log_loss, macro_precision, macro_recall, macro_f1,
                       micro_f1, labels, confusion))

/// Converts `metrics` to their JSON form, or returns std::nullopt if no rows were evaluated.
/// `model_labels` are the model's labels in ascending order. `names`, if given, are the names of
/// the labels 1, 2, …, which must stay out of uploads.
[[nodiscard]] std::optional<MetricsReport> make_metrics_report(
    const sgd::Metrics& metrics, std::span<const float> model_labels,
    std::span<const std::string> names = {});

/// Formats `metrics` as text for a terminal, with a table of labels and a confusion matrix if there
/// are at most 12 classes. Returns an empty string if no rows were evaluated. `model_labels` are
/// the model's labels in ascending order. `names`, if given, are the names of the labels 1, 2, ….
[[nodiscard]] std::string format_metrics(const sgd::Metrics& metrics,
                                         std::span<const float> model_labels,
                                         std::span<const std::string> names = {});

}  // namespace hogwild::daemon
