#include "daemon/report/html_report.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <map>

#include "http/body.hpp"
#include "http/util/json.hpp"
#include "sgd/base/strings.hpp"

namespace hogwild::daemon {
namespace {

/// The charts cannot show more evaluations than this. The CSV files have all of them.
constexpr std::size_t kMaxChartRows = 2000;

/// The data from which http/page/report.js builds the report.
struct ReportContent {
  NodeReport report;
  std::vector<http::HistoryRow> history;
  std::vector<std::string> files;
};
BOOST_DESCRIBE_STRUCT(ReportContent, (), (report, history, files))

ReportContent make_content(const NodeReport& report, std::span<const sgd::HistoryPoint> history,
                           std::span<const http::ReportFile> files) {
  const double epochs_per_update =
      report.result.epochs / std::max(1.0, static_cast<double>(report.result.updates.value_or(0)));
  const auto to_row = [&](const sgd::HistoryPoint& point) {
    return make_history_row(point, static_cast<double>(point.updates) * epochs_per_update);
  };
  ReportContent content{report, {}, {}};
  const std::size_t stride = history.size() / kMaxChartRows + 1;
  for (std::size_t i = 0; i < history.size(); ++i) {
    if (i % stride == 0 || i + 1 == history.size()) content.history.push_back(to_row(history[i]));
  }
  for (const http::ReportFile& file : files) {
    if (file.name != "report.html") content.files.push_back(file.name);
  }
  return content;
}

/// Returns the report's title, which consists only of fixed words and numbers.
std::string format_title(const NodeReport& report) {
  const ReportedResult& result = report.result;
  const std::string outcome = result.diverged                   ? "Diverged"
                              : report.node.state != "finished" ? "Not finished"
                              : result.outcome == "incomplete"  ? "Incomplete"
                                                                : "Finished";
  if (report.rmse()) return outcome + ": RMSE " + http::to_display(report.rmse());
  if (!std::isfinite(result.test_accuracy)) return outcome;
  return outcome + ": " + http::format_percent(result.test_accuracy) + " accuracy";
}

/// Formats `value` as JSON for a script element. Without "<", no string can end the element.
std::string format_script_json(const auto& value) {
  std::string text;
  for (const char c : http::format_json(value)) {
    if (c == '<') {
      text += "\\u003c";
    } else {
      text += c;
    }
  }
  return text;
}

std::string_view get_page_file(std::string_view name) {
  const auto file = std::ranges::find(http::embedded_files(), name, &http::EmbeddedFile::name);
  assert(file != http::embedded_files().end());
  return file->uncompressed;
}

/// Replaces each {{NAME}} in `text` by the entry of `values` with that name, or else by the file of
/// the web page with that name. Inserted text is not searched for placeholders.
std::string fill_template(std::string_view text,
                          const std::map<std::string_view, std::string>& values) {
  std::string filled;
  for (auto begin = text.find("{{"); begin != std::string_view::npos; begin = text.find("{{")) {
    const auto end = text.find("}}", begin);
    const std::string_view name = text.substr(begin + 2, end - begin - 2);
    filled += text.substr(0, begin);
    filled += values.contains(name) ? std::string_view(values.at(name)) : get_page_file(name);
    text.remove_prefix(end + 2);
  }
  return filled.append(text);
}

std::vector<ReportedCurve> list_curves(const sgd::LinearModel& model, const sgd::Recipe& recipe) {
  const std::size_t outputs = model.output_count();
  std::vector<ReportedCurve> curves;
  for (const auto& [name, knots, scores] : sgd::compute_curves(model, recipe)) {
    const auto column = std::ranges::find(recipe.columns, name, &sgd::RecipeColumn::name);
    for (std::size_t c = 0; c < outputs; ++c) {
      ReportedCurve& curve = curves.emplace_back();
      curve.column = name;
      curve.unit = column->type.is_duration ? "seconds" : column->unit;
      if (!model.is_regression()) curve.label = sgd::format_label(model.labels[c], recipe.classes);
      for (std::size_t k = 0; k < knots.size(); ++k)
        curve.points.push_back({knots[k], scores[k * outputs + c]});
    }
  }
  return curves;
}

}  // namespace

DataNames explain_model(const sgd::LinearModel& model, const sgd::FeatureInfo& info,
                        std::span<const sgd::ColumnShare> shares, const sgd::Metrics& metrics) {
  DataNames names{.classes = model.class_names};
  for (const auto& [name, label, effect] : sgd::rank_features(model, info, shares))
    names.effects.push_back({name, label, effect});
  for (const auto& [actual, predicted] : metrics.predictions)
    names.predictions.push_back({actual, predicted});
  const auto recipe = sgd::parse_recipe(model.recipe, "recipe");
  if (!recipe) return names;
  names.classes = recipe->classes;
  names.label = recipe->label_column;
  names.curves = list_curves(model, *recipe);
  return names;
}

bool is_html_path(const std::filesystem::path& path) {
  const std::string extension = sgd::to_lower(path.extension().string());
  return extension == ".html" || extension == ".htm";
}

std::string render_html_report(const NodeReport& report, std::span<const sgd::HistoryPoint> history,
                               std::span<const http::ReportFile> files,
                               const std::optional<DataNames>& names) {
  return fill_template(get_page_file("report_template.html"),
                       {{"title", format_title(report)},
                        {"content", format_script_json(make_content(report, history, files))},
                        {"names", format_script_json(names)}});
}

std::optional<DataNames> extract_data_names(std::string_view html) {
  constexpr std::string_view kStartTag = R"(<script id="data-names" type="application/json">)";
  const auto begin = html.find(kStartTag);
  if (begin == std::string_view::npos) return std::nullopt;
  html.remove_prefix(begin + kStartTag.size());
  return http::from_json<std::optional<DataNames>>(http::parse_json(http::take_until(html, '<')));
}

}  // namespace hogwild::daemon
