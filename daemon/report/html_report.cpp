#include "daemon/report/html_report.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <cmath>
#include <optional>
#include <ranges>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/report/svg_chart.hpp"
#include "http/json.hpp"
#include "http/status_text.hpp"
#include "http/url.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;
using http::decimals;
using http::percent_text;
using http::phrase;
using http::word;

constexpr std::size_t kMostRows = 500;  // of a table; the other files have them all

constexpr std::string_view kStyle = R"(
:root { color-scheme: light dark; --back: #f6f7f9; --card: #fff; --text: #15191e; --soft: #56606c;
        --line: #dfe4e9; --s0: #b45309; --s1: #1f62b8; --s2: #18713a; --bad: #c01f2b; }
@media (prefers-color-scheme: dark) {
  :root { --back: #0f1216; --card: #171b21; --text: #e7ebf0; --soft: #9ea9b5; --line: #2b323a;
          --s0: #f0a35e; --s1: #7ab3f5; --s2: #6fd08c; --bad: #ff8a84; } }
* { box-sizing: border-box; }
body { margin: 0 auto; max-width: 1180px; padding: 20px 12px; background: var(--back);
       color: var(--text); font: 15px/1.45 system-ui, "DejaVu Sans", sans-serif;
       font-variant-numeric: tabular-nums; }
h1 { font-size: 1.5rem; margin: 0; } h2 { font-size: 1rem; margin: 1.2rem 0 .4rem; }
p { margin: 0; overflow-wrap: anywhere; } .soft, th { color: var(--soft); font-weight: normal; }
.tiles, .charts { display: grid; gap: 12px; margin: 12px 0;
                  grid-template-columns: repeat(auto-fit, minmax(150px, 1fr)); }
.charts { grid-template-columns: repeat(auto-fill, minmax(min(100%, 26rem), 1fr)); }
.tiles div, svg { background: var(--card); border: 1px solid var(--line); border-radius: 10px; }
.tiles div { padding: 10px 14px; }
.tiles b { font-size: clamp(1.1rem, 3vw, 1.5rem); display: block; }
svg { width: 100%; height: auto; padding: 8px; overflow: visible; }
svg text { fill: var(--soft); font: 13px system-ui, sans-serif; }
svg .title { fill: var(--text); font-weight: 600; }
svg .x { text-anchor: middle; } svg .y, svg .legend { text-anchor: end; }
svg .grid { stroke: var(--line); } svg .tick { stroke: var(--soft); }
svg path { fill: none; stroke-width: 1.8; stroke-linejoin: round; }
svg path.s0 { stroke: var(--s0); stroke-dasharray: 6 3; } svg path.s1 { stroke: var(--s1); }
svg .legend { font-weight: 600; } svg circle.s0, svg text.s0 { fill: var(--s0); }
svg circle.s1, svg text.s1 { fill: var(--s1); } svg circle.s2, svg text.s2 { fill: var(--s2); }
svg .event line { stroke: var(--soft); stroke-dasharray: 3 3; }
svg .bad line { stroke: var(--bad); } svg .bad text { fill: var(--bad); }
@media (max-width: 480px) { svg text { font-size: 18px; } }
.table { overflow-x: auto; } table { border-collapse: collapse; }
td, th { text-align: left; padding: .2rem 1.2rem .2rem 0; border-bottom: 1px solid var(--line);
         white-space: nowrap; }
summary { cursor: pointer; font-weight: 600; margin-top: 1.2rem; } a { color: var(--s1); }
)";

/// Columns of val_stats.csv and train_stats.csv, which have a row for each evaluation.
enum Column : std::size_t { kSeconds, kUpdates, kLoss, kAccuracy, kRmse, kColumns };
constexpr std::array<std::string_view, kColumns> kColumnNames{"t_seconds", "updates", "loss",
                                                              "accuracy", "rmse"};
using Rows = std::vector<std::array<double, kColumns>>;

/// NaN if the file lacks a column, or a field is not a number.
Rows read_csv(std::string_view text) {
  Rows rows;
  const std::string_view header = http::take_until(text, '\n');
  while (!text.empty()) {
    auto& row = rows.emplace_back();
    row.fill(std::nan(""));
    for (auto names = header, line = http::take_until(text, '\n'); !names.empty();) {
      const auto name = std::ranges::find(kColumnNames, http::take_until(names, ','));
      const auto field = http::take_until(line, ',');
      if (name == kColumnNames.end()) continue;
      row[static_cast<std::size_t>(name - kColumnNames.begin())] =
          http::parse_number(field).value_or(NAN);
    }
  }
  return rows;
}

std::string tile(std::string_view name, std::string_view value, std::string_view note = "") {
  return fmt::format(
      "<div><span class=\"soft\">{}</span><b>{}</b><span class=\"soft\">{}</span></div>\n", name,
      html_text(value), html_text(note));
}

/// The first part of the page: the quality of the model, its time and its nodes.
std::string tiles(const NodeReport& report, const Rows& test) {
  const ReportedResult& result = report.result;
  const auto measures = result.measures.value_or(MeasuresReport());
  // A node that left before the end has no result, but what was measured until then.
  const bool has_left = !result.elapsed_seconds && !test.empty();
  std::string text = "<div class=\"tiles\">\n";
  if (!report.is_tested()) {
    text +=
        tile(phrase("Test {}", http::measure_of(report.setting("loss"))), "-", http::kNoTestData);
  } else if (measures.rmse) {
    text += tile("Test RMSE", word(measures.rmse),
                 phrase("always predicting the mean: {}; MAE of the model: {}", measures.mean_rmse,
                        measures.mae));
  } else if (has_left) {
    text +=
        tile("Test accuracy", percent_text(test.back()[kAccuracy]), "when it was measured last");
  } else {
    text += tile("Test accuracy", percent_text(result.test_accuracy),
                 measures.majority_accuracy ? "always predicting the largest class: " +
                                                  percent_text(measures.majority_accuracy)
                                            : "");
  }
  std::string saved;
  if (result.best_row && *result.best_row < test.size() && report.run && report.run->rows > 0) {
    const double epoch = test[*result.best_row][kUpdates] / static_cast<double>(report.run->rows);
    saved = "the saved model, from epoch " + decimals(epoch, 1);
  }
  text +=
      measures.rmse
          ? tile("Explained variance", percent_text(measures.r2), saved)
          : tile("Test loss", decimals(has_left ? test.back()[kLoss] : result.test_loss, 5), saved);
  const double updates = result.updates ? static_cast<double>(*result.updates) : NAN;
  const double seconds = has_left ? test.back()[kSeconds] : result.elapsed_seconds.value_or(NAN);
  text +=
      tile("Speed",
           seconds > 0 && result.updates ? http::short_number(updates / seconds) + " rows/s" : "-",
           http::short_number(updates) + " rows in " + http::short_duration(seconds));
  const auto dead = std::ranges::count(report.nodes, "dead", &ReportedNode::state);
  text += tile("Nodes",
               report.nodes.empty()
                   ? "-"
                   : phrase("{} of {}", std::ssize(report.nodes) - dead, report.nodes.size()),
               has_left ? "this one left before the end" : "");
  return text + "</div>\n";
}

/// Joins and deaths, in the words of the page.
std::vector<ChartEvent> member_events(const NodeReport& report) {
  std::vector<ChartEvent> events;
  for (const MemberChange& change : report.members) {
    const std::string& event = change.event;
    const std::string verb = event == "member_joined"     ? "joined"
                             : event == "member_returned" ? "came back"
                             : event == "member_failed"   ? "died"
                             : event == "member_left"     ? "left"
                                                          : "";
    if (!std::isfinite(change.t_seconds) || verb.empty() || events.size() == kMostRows) continue;
    events.push_back({change.t_seconds, change.name + " " + verb, event == "member_failed"});
  }
  return events;
}

std::string charts(const NodeReport& report, const Rows& test, Rows train) {
  if (report.setting("loss") == "squared") {  // which is half the mean square
    for (auto& row : train) row[kRmse] = std::sqrt(2 * row[kLoss]);
  }
  const auto curves = [&](Column y, double factor) {
    std::vector<Series> series = {{"train", {}}, {"test", {}}, {"saved", {}}};
    double before = 0;
    for (const auto& row : train) {  // since the last one: figures of a short time are noise
      const double seconds = row[kSeconds] - std::exchange(before, row[kSeconds]);
      if (seconds * 4 * static_cast<double>(train.size()) < train.back()[kSeconds]) continue;
      series[0].points.emplace_back(row[kSeconds], factor * row[y]);
    }
    for (const auto& row : test) series[1].points.emplace_back(row[kSeconds], factor * row[y]);
    const std::size_t saved = report.result.best_row.value_or(test.size());
    if (saved < test.size()) series[2].points.push_back(series[1].points[saved]);
    return series;
  };
  const auto events = member_events(report);
  const std::string text =
      report.rmse()
          ? svg_chart({"RMSE over time", "seconds", "RMSE", curves(kRmse, 1), false, events})
          : svg_chart({"Loss over time", "seconds", "loss", curves(kLoss, 1), true, events}) +
                svg_chart({"Accuracy over time", "seconds", "accuracy, %", curves(kAccuracy, 100),
                           false, events});
  if (text.empty()) return "<p class=\"soft\">There are too few evaluations for curves.</p>\n";
  return "<div class=\"charts\">\n" + text + "</div>\n";
}

std::string cell(std::string_view text) { return "<td>" + html_text(text) + "</td>"; }

/// `scope` is "row" or "col".
std::string heading(std::string_view scope, std::string_view text) {
  return fmt::format("<th scope=\"{}\">{}</th>", scope, html_text(text));
}

/// `head` and each of `rows` are cells.
std::string frame(const std::string& head, const std::vector<std::string>& rows) {
  std::string text = "<div class=\"table\"><table>";
  text += head.empty() ? "<tbody>\n" : "<thead><tr>" + head + "</tr></thead><tbody>\n";
  for (const std::string& row : rows) text += "<tr>" + row + "</tr>\n";
  return text + "</tbody></table></div>\n";
}

/// A table with a column for each member of `Row`, except the one named `hidden`.
template <typename Row>
std::string table(const std::vector<Row>& all, std::string_view hidden = "") {
  std::string head;
  std::vector<std::string> rows(std::min(all.size(), kMostRows));
  http::for_each_member<Row>([&](auto member) {
    if (member.name == hidden) return;
    head += heading("col", member.name);
    for (std::size_t i = 0; i < rows.size(); ++i) rows[i] += cell(word(all[i].*member.pointer));
  });
  const std::size_t more = all.size() - rows.size();
  return frame(head, rows) +
         (more == 0 ? ""
                    : fmt::format("<p class=\"soft\">{} more are in report.json.</p>\n", more));
}

/// A table of the members of an object that are single values, by name.
std::string values(std::string_view title, const json::value& from) {
  if (!from.is_object()) return {};
  std::vector<std::string> rows;
  for (const auto& [key, value] : from.get_object()) {
    if (value.is_primitive()) rows.push_back(heading("row", key) + cell(word(value)));
  }
  return fmt::format("<h2>{}</h2>\n{}", title, frame("", rows));
}

/// Each label's measures and the confusions on the test rows.
std::string by_label(const MeasuresReport& measures) {
  if (!measures.labels || measures.labels->empty()) return {};
  const std::vector<LabelReport>& labels = *measures.labels;
  const std::string text = "<h2>Test rows by label</h2>\n" + table(labels);
  if (!measures.confusion || measures.confusion->size() != labels.size()) return text;
  std::string head = heading("col", "true \\ predicted");
  std::vector<std::string> rows;
  for (std::size_t i = 0; i < labels.size(); ++i) {
    head += heading("col", word(labels[i].label));
    rows.push_back(heading("row", word(labels[i].label)));
    for (const std::uint64_t count : (*measures.confusion)[i]) rows.back() += cell(word(count));
  }
  return text + frame(head, rows);
}

std::string details(const NodeReport& report) {
  const ReportedResult& result = report.result;
  std::string text = "<details><summary>Details</summary>\n";
  if (result.measures) text += by_label(*result.measures);
  return text + values("Result", http::to_json(result)) +
         values("Measures", http::to_json(result.measures)) +
         values("Sampling", http::to_json(result.sampling)) + values("Settings", report.settings) +
         "<h2>Changes of the nodes</h2>\n" + table(report.members, "t_seconds") + "</details>\n";
}

/// The files beside this one, and where they were uploaded to.
std::string file_list(const NodeReport& report, std::span<const http::ReportFile> files) {
  std::string text = "<h2>Files</h2>\n<ul>\n";
  for (const std::string& name : files | std::views::transform(&http::ReportFile::name)) {
    if (name == "report.html") continue;  // this one
    text += fmt::format("<li><a href=\"{0}\">{0}</a>", html_text(name));
    const std::string link = link_of(report.links, name).value_or("");
    if (http::UrlParts(link).is_web())
      text += fmt::format(", <a href=\"{0}\">{0}</a>", html_text(link));
    text += "</li>\n";
  }
  return text +
         "</ul>\n<p class=\"soft\">weights.csv lists the columns and words that matter most. "
         "It has values of your data; this report has none.</p>\n";
}

}  // namespace

std::string html_report(const NodeReport& report, std::string_view val_stats,
                        std::string_view train_stats, std::span<const http::ReportFile> files) {
  const ReportedResult& result = report.result;
  const std::string id = report.run ? report.run->id : "-";
  std::string title = report.node.state == "finished" ? "Finished" : "Not finished";
  if (result.diverged) title = "Diverged";
  if (report.rmse()) {
    title += ": RMSE " + word(report.rmse());
  } else if (std::isfinite(result.test_accuracy)) {
    title += ": " + percent_text(result.test_accuracy) + " accuracy";
  }
  std::string text = fmt::format(
      "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n"
      "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
      "<title>Run {}</title>\n<style>{}</style>\n</head>\n<body>\n<h1>{}</h1>\n"
      "<p class=\"soft\">{}</p>\n",
      html_text(id), kStyle, title,
      html_text(phrase("run {}, seen from {}; stop reason: {}; {} loss, lambda {}", id,
                       report.node.name, result.stop_reason, report.setting("loss"),
                       report.setting("lambda"))));
  if (result.partial)
    text += "<p><strong>Partial: not every node confirmed this model.</strong></p>\n";
  if (result.advice) text += "<p><strong>Note: " + html_text(*result.advice) + "</strong></p>\n";
  const Rows test = read_csv(val_stats);
  return text + tiles(report, test) + charts(report, test, read_csv(train_stats)) +
         "<h2>Nodes</h2>\n" + table(report.nodes, "id") + file_list(report, files) +
         details(report) + "</body>\n</html>\n";
}

}  // namespace hogwild::daemon
