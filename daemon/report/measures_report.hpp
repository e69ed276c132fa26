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
[[nodiscard]] std::string evaluation_text(const http::HistoryRow& row, bool is_numeric,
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
struct MeasuresReport {
  using Figure = http::Omissible<double>;

  std::uint64_t rows = 0;
  Figure rmse, mae, r2, mean_rmse;              ///< If labels are numbers. The others need classes.
  Figure majority_accuracy, balanced_accuracy;  ///< With one label per row.
  Figure positive, precision, recall, f1, roc_auc;  ///< With two classes.
  Figure log_loss, macro_precision, macro_recall, macro_f1, micro_f1;
  http::Omissible<std::vector<LabelReport>> labels;
  http::Omissible<std::vector<std::vector<std::uint64_t>>> confusion;  ///< A row per true label.
};
BOOST_DESCRIBE_STRUCT(MeasuresReport, (),
                      (rows, rmse, mae, r2, mean_rmse, majority_accuracy, balanced_accuracy,
                       positive, precision, recall, f1, roc_auc, log_loss, macro_precision,
                       macro_recall, macro_f1, micro_f1, labels, confusion))

/// Nothing without rows. `of_model` are the model's labels, ascending.
[[nodiscard]] std::optional<MeasuresReport> measures_report(const sgd::Measures& measures,
                                                            std::span<const float> of_model);

/// The same as lines of text, without the tables if there are many classes. Empty without rows.
/// `names` are the names of labels 1, 2, …, if there are any.
[[nodiscard]] std::string measures_text(const sgd::Measures& measures,
                                        std::span<const float> of_model,
                                        std::span<const std::string> names = {});

}  // namespace hogwild::daemon
