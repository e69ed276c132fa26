#pragma once

#include <boost/describe/class.hpp>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/report/report_types.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/model/feature_importance.hpp"

namespace hogwild::daemon {

/// A point of a chart.
struct ChartPoint {
  double x = 0;
  double y = 0;
};
BOOST_DESCRIBE_STRUCT(ChartPoint, (), (x, y))

/// The amount that one column adds to one score of a model with --splines, at each knot.
struct ReportedCurve {
  std::string column;
  std::string unit;
  std::string label;  ///< The class that the score favours. Empty for a regression.
  std::vector<ChartPoint> points;
};
BOOST_DESCRIBE_STRUCT(ReportedCurve, (), (column, unit, label, points))

/// The part of report.html that quotes the user's data. It must not be uploaded.
struct DataNames {
  std::string train{};  ///< The value of --train. Empty if the rows came from a peer.
  std::vector<std::string> classes{};  ///< The names of the labels 1, 2, …, if they have names.
  std::vector<http::FeatureEffect> effects{};  ///< The most important columns and features.
  std::string label{};                         ///< The name of the label's column, if it has one.
  std::string test{};   ///< The value of --test, or the data of `hogwild predict`.
  std::string model{};  ///< The model file of `hogwild predict`.
  std::vector<ChartPoint> predictions{};  ///< Some true (x) and predicted values of a regression.
  std::vector<ReportedCurve> curves{};
};
BOOST_DESCRIBE_STRUCT(DataNames, (),
                      (train, classes, effects, label, test, model, predictions, curves))

/// Returns all that DataNames has on `model` and its test `metrics`, without the names of files.
[[nodiscard]] DataNames explain_model(const sgd::LinearModel& model, const sgd::FeatureInfo& info,
                                      std::span<const sgd::ColumnShare> shares,
                                      const sgd::Metrics& metrics);

/// Returns true if the ending of the --report `path` selects a page instead of JSON.
[[nodiscard]] bool is_html_path(const std::filesystem::path& path);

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
