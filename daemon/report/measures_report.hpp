#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "http/json.hpp"
#include "http/status.hpp"
#include "sgd/learn/measures.hpp"

namespace hogwild::daemon {

/// A line of the table that train, node and watch print, below the heading if it `is_first`.
[[nodiscard]] std::string format_evaluation_row(const http::HistoryRow& row, bool is_regression,
                                          bool is_first, std::optional<double> micro_f1 = {});

struct LabelReport {
  double label = 0;
  std::uint64_t rows = 0;
  std::uint64_t predicted = 0;
  double precision = 0;
  double recall = 0;
  double f1 = 0;
};
BOOST_DESCRIBE_STRUCT(LabelReport, (), (label, rows, predicted, precision, recall, f1))

/// Measures as reports have them.
struct MetricsReport {
  using Metric = http::Omissible<double>;

  std::uint64_t rows = 0;
  Metric rmse, mae, r2, mean_rmse;              ///< If labels are numbers. The others need classes.
  Metric majority_accuracy, balanced_accuracy;  ///< With one label per row.
  Metric positive, precision, recall, f1, roc_auc;  ///< With two classes.
  Metric log_loss, macro_precision, macro_recall, macro_f1, micro_f1;
  http::Omissible<std::vector<LabelReport>> labels;
  http::Omissible<std::vector<std::vector<std::uint64_t>>> confusion;  ///< A row per true label.
};
BOOST_DESCRIBE_STRUCT(MetricsReport, (),
                      (rows, rmse, mae, r2, mean_rmse, majority_accuracy, balanced_accuracy,
                       positive, precision, recall, f1, roc_auc, log_loss, macro_precision,
                       macro_recall, macro_f1, micro_f1, labels, confusion))

/// Nothing without rows. `of_model` are the model's labels, ascending.
[[nodiscard]] std::optional<MetricsReport> make_metrics_report(const sgd::Metrics& metrics,
                                                            std::span<const float> model_labels);

/// The same as lines of text, without the tables if there are many classes. Empty without rows.
/// `names` are the names of labels 1, 2, …, if there are any.
[[nodiscard]] std::string format_metrics(const sgd::Metrics& metrics,
                                        std::span<const float> model_labels,
                                        std::span<const std::string> names = {});

}  // namespace hogwild::daemon
