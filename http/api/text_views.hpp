#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "http/api/types.hpp"

// Human-readable views of the API's response types. Unknown values are shown as "-". Control
// characters are shown as "?", so that a name from the network cannot inject terminal commands.
namespace hogwild::http {

/// Formats the status as one line per field, such as "node.state  training".
[[nodiscard]] std::string format_text(const NodeStatus& status);
/// Formats the members as a table, followed by the number of members in each state.
[[nodiscard]] std::string format_text(const MemberList& list);
/// Formats the history as a table with one row per evaluation.
[[nodiscard]] std::string format_text(const History& history);
/// Formats the model summary as one line per field.
[[nodiscard]] std::string format_text(const ModelSummary& model);
/// Returns the text of the log lines, one per line.
[[nodiscard]] std::string format_text(const Logs& logs);
/// Formats the run's output files as a table with one row per file.
[[nodiscard]] std::string format_text(const ReportStatus& report);
/// Formats the settings as a table with the name, value and source of each.
[[nodiscard]] std::string format_text(const Config& config);

/// Formats the history as CSV with a header line. Unknown values are empty fields.
[[nodiscard]] std::string format_history_csv(const History& history);

/// The text that is shown instead of a test metric if the run has no test data.
inline constexpr std::string_view kNoTestData =
    "unknown without test data; use --test to measure it";
/// Formats an outcome and its reason for people, as in "incomplete: rows missing".
[[nodiscard]] std::string format_outcome(std::optional<std::string_view> outcome,
                                         std::optional<std::string_view> reason);
/// Returns true if the field `task` of a status or a report says that the model predicts numbers.
[[nodiscard]] inline bool is_regression_task(const std::optional<std::string>& task) {
  return task == "regression";
}
/// Returns the name of the main test metric of a `task`: "RMSE" for regression, else "accuracy".
[[nodiscard]] inline std::string_view primary_metric_name(const std::optional<std::string>& task) {
  return is_regression_task(task) ? "RMSE" : "accuracy";
}

/// Formats the status as the multi-line summary that `hogwild status` prints, wrapped at 80
/// columns. `scheme` ("http" or "https") is used to show the node's URL; it may be empty.
[[nodiscard]] std::string format_status_summary(const NodeStatus& status,
                                                std::string_view scheme = "http");

/// Formats the progress of the refinement, such as "exact pass 7 on node-1, node-2".
[[nodiscard]] std::string format_refinement(const RefinementInfo& refinement);

}  // namespace hogwild::http
