#pragma once

// Turns a report into log events, which are the same for `hogwild train` and for nodes.

#include <functional>
#include <span>
#include <string_view>

#include "daemon/log/log_line.hpp"
#include "daemon/report/report_types.hpp"

namespace hogwild::daemon {

/// Writes one event to a log.
using EventSink = std::function<void(LogLevel, std::string_view event, std::span<const LogField>)>;

/// Logs the last point of `history` as the event `evaluation`. REQUIRES: `history` is not empty.
void log_last_evaluation(const sgd::RunSpec& spec, std::span<const sgd::HistoryPoint> history,
                         const EventSink& sink);

/// Logs the events `result` and `result_metrics`, which have the known scalar fields of
/// report.result and of its measures. `directory` has the files of a node.
void log_result(NodeReport report, std::string_view directory, const EventSink& sink);

}  // namespace hogwild::daemon
