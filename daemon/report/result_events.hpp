#pragma once

// Turns a report and its upload into log events, which are the same for `hogwild train` and for
// nodes.

#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "daemon/log/log_line.hpp"
#include "daemon/report/report_types.hpp"
#include "daemon/report/run_files.hpp"

namespace hogwild::daemon {

/// Logs the last point of `history` as the event `evaluation`. REQUIRES: `history` is not empty.
void log_last_evaluation(const sgd::RunSpec& spec, std::span<const sgd::HistoryPoint> history,
                         const EventSink& sink);

/// Logs the events `result` and `result_metrics`, which have the known scalar fields of
/// report.result and of its metrics. `directory` has the files of a node.
void log_result(NodeReport report, std::string_view directory, const EventSink& sink);

/// Returns the command with which the user can upload the files in --out later.
[[nodiscard]] std::string format_upload_command(const ResultOptions& options);

/// Logs the event `uploading`, with the server and the files of `plan`.
void log_upload_start(const ResultOptions& options, const UploadPlan& plan, const EventSink& sink);

/// Logs `file_not_uploaded` for each error of `outcome`, and then the error `upload_failed`.
void log_upload_failure(const ResultOptions& options, const http::UploadOutcome& outcome,
                        const EventSink& sink);

/// Logs the event `link` for each file that the server has stored.
void log_links(const http::UploadOutcome& outcome, const EventSink& sink);

}  // namespace hogwild::daemon
