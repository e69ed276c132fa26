#pragma once

// Formats a report for people. `train`, `predict`, `local`, `node`, `watch`, `status` and `report`
// all show their result through these functions.

#include <cstdio>
#include <span>
#include <string>

#include "daemon/report/report_types.hpp"

namespace hogwild::daemon {

/// The warning that follows the names of the lost nodes if http::ResultInfo::may_differ is true.
inline constexpr const char* kMayDifferWarning =
    "if a lost node kept running, its model may differ";

/// The places where the user finds a result. A path is empty if there is no such file.
struct ResultPaths {
  std::string model{};
  std::string report{};
};

/// Returns the few lines that end the output of a job: the quality of the model first, then the
/// time, the files and any warnings. A healthy result has at most eight, whatever the data.
[[nodiscard]] http::Summary summarize_result(const NodeReport& report, const ResultPaths& paths);

/// Returns the row for the `link` to the uploaded file `name`.
[[nodiscard]] http::SummaryRow describe_link(const std::string& name, const std::string& link);

/// Prints `summary` in two columns. On a terminal, wraps it and highlights its first row.
void print_summary(std::FILE* stream, const http::Summary& summary);
/// Prints one more row below a summary, such as a link that was not known before.
void print_summary_row(std::FILE* stream, const http::SummaryRow& row);

/// Formats the metrics that the summary leaves out: the objective, the results by class, the
/// confusion matrix and the effects of the features.
[[nodiscard]] std::string format_details(const NodeReport& report);

/// Formats evaluations as the lines of a table, in which each column is one word.
class EvaluationTable {
 public:
  explicit EvaluationTable(bool is_regression) : is_regression_(is_regression) {}

  /// Returns the lines for the next `rows`. The heading comes before the first row of all.
  [[nodiscard]] std::string format(std::span<const http::HistoryRow> rows);

 private:
  bool is_regression_;
  std::optional<http::HistoryRow> previous_;
};

/// Formats the latest evaluation for a progress line, as in "accuracy 95.14 %".
[[nodiscard]] std::string format_quality(const http::HistoryRow& row);

}  // namespace hogwild::daemon
