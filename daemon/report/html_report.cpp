#include "daemon/report/html_report.hpp"

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <boost/describe/class.hpp>
#include <cassert>
#include <map>
#include <span>
#include <vector>

#include "http/body.hpp"
#include "http/util/json.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::daemon {
namespace {

/// The charts cannot show more evaluations than this. The CSV files have all of them.
constexpr std::size_t kMaxChartRows = 2000;

std::string name_outcome_for_title(const NodeReport& report) {
  if (report.result.diverged) return "Diverged";
  if (report.node.state != "finished") return "Not finished";
  return report.result.outcome == "incomplete" ? "Incomplete" : "Finished";
}

/// Returns the report's title, which consists only of fixed words and numbers.
std::string format_title(const NodeReport& report) {
  const http::ResultInfo& result = report.result;
  const std::string outcome = name_outcome_for_title(report);
  if (result.metrics && result.metrics->deviance) {
    return outcome + ": deviance " + http::to_display(*result.metrics->deviance);
  }
  if (result.test_rmse) return outcome + ": RMSE " + http::to_display(result.test_rmse);
  if (!result.test_accuracy || result.is_accuracy_misleading) return outcome;
  return outcome + ": " + http::format_percent(result.test_accuracy) + " accuracy";
}

/// A label of the test metrics, and its name in the program's other output.
struct ClassName {
  double label = 0;
  std::string name;
};
BOOST_DESCRIBE_STRUCT(ClassName, (), (label, name))

/// Returns the name of each label in the test metrics of `report`, or else in those of its folds.
std::vector<ClassName> name_classes(const NodeReport& report) {
  std::span<const std::string> known_names;
  if (report.data) known_names = report.data->classes;

  std::vector<ClassName> names;
  const auto add = [&](double label) {
    names.push_back({label, sgd::format_label(static_cast<float>(label), known_names)});
  };
  const auto& folds = http::get_member(report.train, "cross_validation");
  const auto pooled = http::from_json<http::MetricsReport>(http::get_member(folds, "metrics"));
  const http::MetricsReport& metrics = report.result.metrics ? *report.result.metrics : pooled;
  if (metrics.labels) {
    for (const http::LabelReport& each : *metrics.labels) add(each.label);
  }
  if (metrics.majority) add(*metrics.majority);  // The list of labels may be cut off.
  return names;
}

/// Formats `value` as JSON for a script element. Without "<", no string can end the element.
std::string format_script_json(const auto& value) {
  return boost::replace_all_copy(http::format_json(value), "<", "\\u003c");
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

}  // namespace

bool is_html_path(const std::filesystem::path& path) {
  const std::string extension = sgd::to_lower(path.extension().string());
  return extension == ".html" || extension == ".htm";
}

std::string render_report(const std::filesystem::path& path, NodeReport report) {
  if (!is_html_path(path)) return http::format_json(report) + '\n';
  report.history = thin_history(report.history, kMaxChartRows);
  return fill_template(get_page_file("report_template.html"),
                       {{"title", format_title(report)},
                        {"content", format_script_json(report)},
                        {"class_names", format_script_json(name_classes(report))}});
}

}  // namespace hogwild::daemon
