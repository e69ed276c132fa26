#pragma once

#include <boost/describe/class.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/report/report_types.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/model/feature_importance.hpp"

namespace hogwild::daemon {

/// The part of report.html that quotes the user's data. It must not be uploaded.
struct DataNames {
  std::string train;                 ///< The value of --train. Empty if the rows came from a peer.
  std::vector<std::string> classes;  ///< The names of the labels 1, 2, …, if they have names.
  std::vector<http::FeatureEffect> effects;  ///< The most important columns and features.
};
BOOST_DESCRIBE_STRUCT(DataNames, (), (train, classes, effects))

/// Converts the result of sgd::rank_features() to its JSON form.
[[nodiscard]] std::vector<http::FeatureEffect> to_feature_effects(
    std::span<const sgd::FeatureImportance> importances);

/// Renders report.html: one file with the styles and scripts of the web page (http/page/), and the
/// arguments as JSON, from which the scripts build the report in the browser.
///
/// `history` has the run's evaluations; a long history is thinned out. `files` lists the files in
/// the same directory, which the report links to. Pass std::nullopt as `names` for a copy that
/// leaves this machine. Any string may hold any bytes.
[[nodiscard]] std::string render_html_report(const NodeReport& report,
                                             std::span<const sgd::HistoryPoint> history,
                                             std::span<const http::ReportFile> files,
                                             const std::optional<DataNames>& names);

/// Returns the `names` with which render_html_report() rendered `html`, or std::nullopt if there
/// were none. No other file of a run holds them in this form.
[[nodiscard]] std::optional<DataNames> extract_data_names(std::string_view html);

}  // namespace hogwild::daemon
