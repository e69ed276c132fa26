#pragma once

#include <span>
#include <string>
#include <string_view>

#include "daemon/report/run_report.hpp"

namespace hogwild::daemon {

/// The report of a run as one HTML file that needs nothing else: result, curves, settings, members,
/// links. `report` is the content of report.json, the others those of val_stats.csv and
/// train_stats.csv; what they lack is left out. `files` are the names of those beside it.
[[nodiscard]] std::string render_html_report(const NodeReport& report, std::string_view val_stats,
                                      std::string_view train_stats,
                                      std::span<const http::ReportFile> files);

}  // namespace hogwild::daemon
