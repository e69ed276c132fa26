#pragma once

// The upload of `hogwild train` and `hogwild report`, which wait for it. A node uploads on its
// event loop instead; see RunResults.

#include <functional>
#include <string_view>

#include "daemon/report/run_files.hpp"

namespace hogwild::daemon {

/// Sends the files in --out to --upload, and records the links and errors in `report`. First calls
/// `on_start`, which may change the plan, unless the URL or the proxy is invalid.
[[nodiscard]] http::UploadOutcome upload_results(const ResultOptions& options, NodeReport& report,
                                                 const std::function<void(UploadPlan&)>& on_start);

/// Prints on standard error how much is sent to which server.
void print_upload_start(const ResultOptions& options, const UploadPlan& plan);

/// Prints the name and the link of each stored file on standard output.
void print_links(const http::UploadOutcome& outcome);

/// Prints each error of `outcome` as text on standard error, in the name of `command`.
void print_upload_errors(std::string_view command, const http::UploadOutcome& outcome);

/// Replaces the reports in --out by `report`, and also --report unless that is a stream. Returns
/// kDone, or prints an error of `command` and returns kFailed.
[[nodiscard]] int rewrite_reports(std::string_view command, ResultOptions options,
                                  const NodeReport& report);

}  // namespace hogwild::daemon
