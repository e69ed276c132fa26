#include "daemon/report/html_report.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <cmath>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/report/svg_chart.hpp"
#include "http/client_text.hpp"
#include "http/json_text.hpp"
#include "http/url.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;
using http::decimals;
using http::number;
using http::part;
using http::percent;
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

/// The first part of the page: the quality of the model, its time and its nodes.
std::string tiles(const json::value& report, const Rows& test) {
  const auto tile = [](std::string_view name, std::string_view value, const std::string& note) {
    return fmt::format(
        "<div><span class=\"soft\">{}</span><b>{}</b><span class=\"soft\">{}</span></div>\n", name,
        html_text(value), html_text(note));
  };
  const double updates = number(report, {"result", "updates"}).value_or(0);
  // A node that left before the end has no result, but what was measured until then.
  const bool has_left = part(report, {"result", "elapsed_seconds"}).is_null() && !test.empty();
  const double seconds =
      has_left ? test.back()[kSeconds] : number(report, {"result", "elapsed_seconds"}).value_or(0);
  const auto row = number(report, {"result", "best_row"});
  const double rows = number(report, {"run", "rows"}).value_or(0);
  const bool is_saved_row = row && *row >= 0 && *row < static_cast<double>(test.size()) && rows > 0;
  const json::array& nodes = http::elements(report, {"nodes"});
  const auto dead = static_cast<std::size_t>(std::ranges::count_if(
      nodes, [](const json::value& node) { return word(node, {"state"}) == "dead"; }));
  const std::string majority = percent(report, {"result", "measures", "majority_accuracy"});
  const auto rmse = number(report, {"result", "measures", "rmse"});
  const bool is_tested = part(report, {"run", "test_fingerprint"}).is_string();
  return "<div class=\"tiles\">\n" +
         (!is_tested
              ? tile(fmt::format("Test {}", http::measure_of(word(report, {"settings", "loss"}))),
                     "-", std::string(http::kNoTestData))
          : rmse ? tile("Test RMSE", http::rounded_text(*rmse),
                        "always predicting the mean: " +
                            word(report, {"result", "measures", "mean_rmse"}) +
                            "; MAE of the model: " + word(report, {"result", "measures", "mae"}))
                 : tile("Test accuracy",
                        has_left ? decimals(100 * test.back()[kAccuracy], 2) + " %"
                                 : percent(report, {"result", "test_accuracy"}),
                        has_left          ? "when it was measured last"
                        : majority == "-" ? ""
                                          : "always predicting the largest class: " + majority)) +
         tile(rmse ? "Explained variance" : "Test loss",
              rmse       ? percent(report, {"result", "measures", "r2"})
              : has_left ? decimals(test.back()[kLoss], 5)
                         : decimals(report, {"result", "test_loss"}, 5),
              is_saved_row ? fmt::format("the saved model, from epoch {:.1f}",
                                         test[static_cast<std::size_t>(*row)][kUpdates] / rows)
                           : "") +
         tile("Speed", seconds > 0 ? http::short_number(updates / seconds) + " rows/s" : "-",
              http::short_number(updates) + " rows in " + http::short_duration(seconds)) +
         tile("Nodes", fmt::format("{} of {}", nodes.size() - dead, nodes.size()),
              has_left ? "this one left before the end" : "") +
         "</div>\n";
}

/// Joins and deaths, in the words of the page.
std::vector<ChartEvent> member_events(const json::value& report) {
  std::vector<ChartEvent> events;
  for (const auto& change : http::elements(report, {"members"})) {
    const std::string event = word(change, {"event"});
    const std::string verb = event == "member_joined"     ? "joined"
                             : event == "member_returned" ? "came back"
                             : event == "member_failed"   ? "died"
                             : event == "member_left"     ? "left"
                                                          : "";
    const auto seconds = number(change, {"t_seconds"});
    if (!seconds || verb.empty() || events.size() == kMostRows) continue;
    events.push_back({*seconds, word(change, {"name"}) + " " + verb, verb == "died"});
  }
  return events;
}

std::string charts(const json::value& report, const Rows& test, Rows train) {
  if (word(report, {"settings", "loss"}) == "squared") {  // which is half the mean square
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
    const double saved = number(report, {"result", "best_row"}).value_or(-1);
    if (saved >= 0 && saved < static_cast<double>(test.size())) {
      series[2].points.push_back(series[1].points[static_cast<std::size_t>(saved)]);
    }
    return series;
  };
  const auto events = member_events(report);
  const std::string text =
      number(report, {"result", "measures", "rmse"})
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

/// A table of the elements of an array, by these of their members.
std::string table(const json::array& all, std::initializer_list<std::string_view> columns) {
  std::string head;
  std::vector<std::string> rows(std::min(all.size(), kMostRows));
  for (const auto column : columns) {
    head += heading("col", column);
    for (std::size_t i = 0; i < rows.size(); ++i) rows[i] += cell(word(all[i], {column}));
  }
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
    if (value.is_primitive()) rows.push_back(heading("row", key) + cell(word(value, {})));
  }
  return fmt::format("<h2>{}</h2>\n{}", title, frame("", rows));
}

/// True and predicted labels, if the report has them.
std::string confusion(const json::value& report) {
  const json::array& counts = http::elements(report, {"result", "measures", "confusion"});
  const json::array& labels = http::elements(report, {"result", "measures", "labels"});
  if (counts.empty() || counts.size() != labels.size()) return {};
  std::string head = heading("col", "true \\ predicted");
  std::vector<std::string> rows;
  for (std::size_t i = 0; i < labels.size(); ++i) {
    head += heading("col", word(labels[i], {"label"}));
    rows.push_back(heading("row", word(labels[i], {"label"})));
    for (const auto& count : http::elements(counts[i], {})) rows.back() += cell(word(count, {}));
  }
  return frame(head, rows);
}

/// The figures of each lambda, if there were several.
std::string candidates(const json::value& report) {
  const json::array& all = http::elements(report, {"result", "candidates"});
  if (all.empty()) return {};
  return "<h2>The choice of lambda</h2>\n" +
         table(all, {"lambda", "test_loss",
                     number(report, {"result", "measures", "rmse"}) ? "test_rmse" : "test_accuracy",
                     "best"});
}

/// Each label's measures and the confusions on the test rows.
std::string by_label(const json::value& report) {
  const json::array& labels = http::elements(report, {"result", "measures", "labels"});
  if (labels.empty()) return {};
  return "<h2>Test rows by label</h2>\n" +
         table(labels, {"label", "rows", "predicted", "precision", "recall", "f1"}) +
         confusion(report);
}

/// The files beside this one, and where they were uploaded to.
std::string file_list(const json::value& report, std::span<const std::string> files) {
  std::string text = "<h2>Files</h2>\n<ul>\n";
  for (const std::string& name : files) {
    if (name == "report.html") continue;  // this one
    text += fmt::format("<li><a href=\"{0}\">{0}</a>", html_text(name));
    const std::string link = word(report, {"links", name});
    if (http::UrlParts(link).is_web())
      text += fmt::format(", <a href=\"{0}\">{0}</a>", html_text(link));
    text += "</li>\n";
  }
  return text +
         "</ul>\n<p class=\"soft\">weights.csv lists the columns and words that matter most. "
         "It has values of your data; this report has none.</p>\n";
}

}  // namespace

std::string html_report(const json::value& report, std::string_view val_stats,
                        std::string_view train_stats, std::span<const std::string> files) {
  const std::string accuracy = percent(report, {"result", "test_accuracy"});
  const auto rmse = number(report, {"result", "measures", "rmse"});
  const Rows test = read_csv(val_stats);
  std::string text = fmt::format(
      "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n"
      "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
      "<title>Run {0}</title>\n<style>{1}</style>\n</head>\n<body>\n<h1>{2}{3}</h1>\n",
      html_text(word(report, {"run", "id"})), kStyle,
      word(report, {"node", "state"}) == "finished" ? "Finished" : "Not finished",
      rmse              ? ": RMSE " + http::rounded_text(*rmse)
      : accuracy == "-" ? ""
                        : ": " + accuracy + " accuracy");
  text += fmt::format(
      "<p class=\"soft\">run {}, seen from {}; stop reason: {}; {} loss, lambda {}</p>\n",
      html_text(word(report, {"run", "id"})), html_text(word(report, {"node", "name"})),
      html_text(word(report, {"result", "stop_reason"})),
      html_text(word(report, {"settings", "loss"})),
      html_text(word(report, {"settings", "lambda"})));
  if (part(report, {"result", "partial"}) == json::value(true)) {
    text += "<p><strong>Partial: not every node confirmed this model.</strong></p>\n";
  }
  if (part(report, {"result", "advice"}).is_string()) {
    text += "<p><strong>Note: " + html_text(word(report, {"result", "advice"})) + "</strong></p>\n";
  }
  text += tiles(report, test) + charts(report, test, read_csv(train_stats));
  text +=
      "<h2>Nodes</h2>\n" + table(http::elements(report, {"nodes"}), {"name", "state", "gossip"});
  text += file_list(report, files) + "<details><summary>Details</summary>\n";
  text += candidates(report) + by_label(report);
  text += values("Result", part(report, {"result"}));
  text += values("Measures", part(report, {"result", "measures"}));
  text += values("Sampling", part(report, {"result", "sampling"}));
  text += values("Settings", part(report, {"settings"}));
  text += "<h2>Changes of the nodes</h2>\n" +
          table(http::elements(report, {"members"}), {"time", "name", "event", "evidence"}) +
          "</details>\n";
  return text + "</body>\n</html>\n";
}

}  // namespace hogwild::daemon
