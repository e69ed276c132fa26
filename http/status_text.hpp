#pragma once

#include <string>
#include <string_view>

#include "http/status.hpp"

/// The same values in aligned columns for people; unknown is "-". Control characters are shown as
/// "?", so that no name from the network can command a terminal.
namespace hogwild::http {

[[nodiscard]] std::string text_of(const NodeStatus& status);
[[nodiscard]] std::string text_of(const MemberList& list);
[[nodiscard]] std::string text_of(const History& history);
[[nodiscard]] std::string text_of(const Deltas& deltas);
[[nodiscard]] std::string text_of(const ModelSummary& model);
/// One line each, as they were logged.
[[nodiscard]] std::string text_of(const Logs& logs);
[[nodiscard]] std::string text_of(const ReportStatus& report);
[[nodiscard]] std::string text_of(const Config& config);

/// Comma-separated with a header line; unknown is an empty field.
[[nodiscard]] std::string history_csv(const History& history);

/// Shown in place of an accuracy.
inline constexpr std::string_view kNoTestData = "unknown without test data, see --test";
/// What a model of this loss is judged by: "RMSE" or "accuracy".
[[nodiscard]] constexpr std::string_view measure_of(std::string_view loss) {
  return loss == "squared" || loss == "huber" ? "RMSE" : "accuracy";
}

/// A summary of 80 columns. `scheme` is that of the node's URL.
[[nodiscard]] std::string status_summary(const NodeStatus& status,
                                         std::string_view scheme = "http");

}  // namespace hogwild::http
