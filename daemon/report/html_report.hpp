#pragma once

#include <span>
#include <string>
#include <string_view>

#include "daemon/report/run_report.hpp"

namespace hogwild::daemon {

/// Renders report.html, a self-contained page with a run's result, charts, settings and members.
/// `val_stats` and `train_stats` are the contents of val_stats.csv and train_stats.csv, which hold
/// the test and training metrics over time. Missing or malformed values are omitted. `files` lists
/// the files in the same directory, which the page links to.
[[nodiscard]] std::string render_html_report(const NodeReport& report, std::string_view val_stats,
                                             std::string_view train_stats,
                                             std::span<const http::ReportFile> files);

}  // namespace hogwild::daemon
