#pragma once

#include <filesystem>
#include <string>

#include "daemon/report/report_types.hpp"

namespace hogwild::daemon {

/// Returns true if the ending of the --report `path` selects a page instead of JSON.
[[nodiscard]] bool is_html_path(const std::filesystem::path& path);

/// Renders `report` as JSON, or as a page if is_html_path(`path`). The page is one file with the
/// styles and scripts of the web page (http/page/), and `report` as JSON, from which the scripts
/// build the report in the browser.
///
/// A long history is thinned out. Any string may hold any bytes.
[[nodiscard]] std::string render_report(const std::filesystem::path& path, NodeReport report);

}  // namespace hogwild::daemon
