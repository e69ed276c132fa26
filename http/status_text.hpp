#pragma once

#include <boost/json/value.hpp>
#include <string>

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
[[nodiscard]] std::string text_of(const Settings& settings);
/// One value in a cell: lists joined by commas, objects as key=value. Null is an empty text.
[[nodiscard]] std::string cell_of(const boost::json::value& value);

/// Comma-separated with a header line; unknown is an empty field.
[[nodiscard]] std::string history_csv(const History& history);

}  // namespace hogwild::http
