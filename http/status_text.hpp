#pragma once

#include <string>
#include <string_view>

#include "http/status.hpp"

/// The same values in aligned columns for people; unknown is "-". Control characters are shown as
/// "?", so that no name from the network can command a terminal.
namespace hogwild::http {

[[nodiscard]] std::string format_text(const NodeStatus& status);
[[nodiscard]] std::string format_text(const MemberList& list);
[[nodiscard]] std::string format_text(const History& history);
[[nodiscard]] std::string format_text(const Deltas& deltas);
[[nodiscard]] std::string format_text(const ModelSummary& model);
/// One line each, as they were logged.
[[nodiscard]] std::string format_text(const Logs& logs);
[[nodiscard]] std::string format_text(const ReportStatus& report);
[[nodiscard]] std::string format_text(const Config& config);

/// Comma-separated with a header line; unknown is an empty field.
[[nodiscard]] std::string format_history_csv(const History& history);

/// Shown in place of an accuracy.
inline constexpr std::string_view kNoTestData = "unknown without test data, see --test";
/// What a model of this loss is judged by: "RMSE" or "accuracy".
[[nodiscard]] constexpr std::string_view primary_metric_name(std::string_view loss) {
  return loss == "squared" || loss == "huber" ? "RMSE" : "accuracy";
}

/// A summary of 80 columns. `scheme` is that of the node's URL.
[[nodiscard]] std::string format_status_summary(const NodeStatus& status,
                                         std::string_view scheme = "http");

}  // namespace hogwild::http
