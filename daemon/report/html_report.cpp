#include "daemon/report/html_report.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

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
#include "http/api/text_views.hpp"
#include "http/url.hpp"
#include "http/util/json.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;
using http::format_display;
using http::format_fixed;
using http::format_percent;
using http::to_display;

constexpr std::size_t kMaxTableRows = 500;  // report.json has the remaining rows.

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

/// The columns of val_stats.csv and train_stats.csv, which have one row per evaluation.
enum StatsColumn : std::size_t { kSeconds, kUpdates, kLoss, kAccuracy, kRmse, kColumnCount };
constexpr std::array<std::string_view, kColumnCount> kColumnNames{"t_seconds", "updates", "loss",
                                                                  "accuracy", "rmse"};
using StatsRows = std::vector<std::array<double, kColumnCount>>;

/// Parses a statistics file. Missing columns and invalid numbers become NaN.
StatsRows parse_stats_csv(std::string_view text) {
  StatsRows rows;
  const std::string_view header = http::take_until(text, '\n');
  while (!text.empty()) {
    auto& row = rows.emplace_back();
    row.fill(std::nan(""));
    for (auto names = header, line = http::take_until(text, '\n'); !names.empty();) {
      const auto name = std::ranges::find(kColumnNames, http::take_until(names, ','));
      const auto field = http::take_until(line, ',');
      if (name == kColumnNames.end()) continue;
      row[static_cast<std::size_t>(name - kColumnNames.begin())] =
          http::parse_finite_double(field).value_or(NAN);
    }
  }
  return rows;
}

std::string render_card(std::string_view name, std::string_view value, std::string_view note = "") {
  return fmt::format(
      "<div><span class=\"soft\">{}</span><b>{}</b><span class=\"soft\">{}</span></div>\n", name,
      escape_html(value), escape_html(note));
}

/// Renders the cards at the top of the page: model quality, speed and node count.
std::string render_summary_cards(const NodeReport& report, const StatsRows& test) {
  const ReportedResult& result = report.result;
  const auto metrics = result.measures.value_or(MetricsReport());
  // A node that left early has no final result, so its last evaluation is shown instead.
  const bool left_early = !result.elapsed_seconds && !test.empty();
  std::string text = "<div class=\"tiles\">\n";
  if (!report.has_test_data()) {
    text +=
        render_card(format_display("Test {}", http::primary_metric_name(report.setting("loss"))),
                    "-", http::kNoTestData);
  } else if (metrics.rmse) {
    text += render_card("Test RMSE", to_display(metrics.rmse),
                        format_display("always predicting the mean: {}; MAE of the model: {}",
                                       metrics.mean_rmse, metrics.mae));
  } else if (left_early) {
    text += render_card("Test accuracy", format_percent(test.back()[kAccuracy]),
                        "at the last evaluation");
  } else {
    text += render_card("Test accuracy", format_percent(result.test_accuracy),
                        metrics.majority_accuracy ? "always predicting the largest class: " +
                                                        format_percent(metrics.majority_accuracy)
                                                  : "");
  }
  std::string saved;
  if (result.best_row && *result.best_row < test.size() && report.run && report.run->rows > 0) {
    const double epoch = test[*result.best_row][kUpdates] / static_cast<double>(report.run->rows);
    saved = "the saved model, from epoch " + format_fixed(epoch, 1);
  }
  text +=
      metrics.rmse
          ? render_card("Explained variance", format_percent(metrics.r2), saved)
          : render_card("Test loss",
                        format_fixed(left_early ? test.back()[kLoss] : result.test_loss, 5), saved);
  const double updates = result.updates ? static_cast<double>(*result.updates) : NAN;
  const double seconds = left_early ? test.back()[kSeconds] : result.elapsed_seconds.value_or(NAN);
  text += render_card(
      "Speed", seconds > 0 && result.updates ? http::format_si(updates / seconds) + " rows/s" : "-",
      http::format_si(updates) + " rows in " + http::format_elapsed(seconds));
  const auto dead = std::ranges::count(report.nodes, "dead", &ReportedNode::state);
  text += render_card(
      "Nodes",
      report.nodes.empty()
          ? "-"
          : format_display("{} of {}", std::ssize(report.nodes) - dead, report.nodes.size()),
      left_early ? "this node left before the end" : "");
  return text + "</div>\n";
}

/// Converts the joins, leaves and failures during the run to chart markers.
std::vector<ChartEvent> to_chart_events(const NodeReport& report) {
  std::vector<ChartEvent> events;
  for (const MemberChange& change : report.members) {
    const std::string& event = change.event;
    const std::string verb = event == "member_joined"     ? "joined"
                             : event == "member_returned" ? "came back"
                             : event == "member_failed"   ? "died"
                             : event == "member_left"     ? "left"
                                                          : "";
    if (!std::isfinite(change.t_seconds) || verb.empty() || events.size() == kMaxTableRows)
      continue;
    events.push_back({change.t_seconds, change.name + " " + verb, event == "member_failed"});
  }
  return events;
}

std::string render_charts(const NodeReport& report, const StatsRows& test, StatsRows train) {
  if (report.setting("loss") == "squared") {  // The squared loss is half the mean squared error.
    for (auto& row : train) row[kRmse] = std::sqrt(2 * row[kLoss]);
  }
  const auto curves = [&](StatsColumn y, double factor) {
    std::vector<Series> series = {{"train", {}}, {"test", {}}, {"saved", {}}};
    double previous_s = 0;
    for (const auto& row : train) {  // Skip short intervals, whose averages are noisy.
      const double seconds = row[kSeconds] - std::exchange(previous_s, row[kSeconds]);
      if (seconds * 4 * static_cast<double>(train.size()) < train.back()[kSeconds]) continue;
      series[0].points.emplace_back(row[kSeconds], factor * row[y]);
    }
    for (const auto& row : test) series[1].points.emplace_back(row[kSeconds], factor * row[y]);
    const std::size_t saved = report.result.best_row.value_or(test.size());
    if (saved < test.size()) series[2].points.push_back(series[1].points[saved]);
    return series;
  };
  const auto events = to_chart_events(report);
  const std::string text =
      report.rmse()
          ? render_svg_chart({"RMSE over time", "seconds", "RMSE", curves(kRmse, 1), false, events})
          : render_svg_chart(
                {"Loss over time", "seconds", "loss", curves(kLoss, 1), true, events}) +
                render_svg_chart({"Accuracy over time", "seconds", "accuracy, %",
                                  curves(kAccuracy, 100), false, events});
  if (text.empty()) return "<p class=\"soft\">There are too few evaluations to draw charts.</p>\n";
  return "<div class=\"charts\">\n" + text + "</div>\n";
}

std::string render_cell(std::string_view text) { return "<td>" + escape_html(text) + "</td>"; }

/// Renders a `<th>` element. `scope` is "row" or "col".
std::string render_header_cell(std::string_view scope, std::string_view text) {
  return fmt::format("<th scope=\"{}\">{}</th>", scope, escape_html(text));
}

/// Renders a table. `head` and each element of `rows` hold the HTML cells of one row.
std::string render_table(const std::string& head, const std::vector<std::string>& rows) {
  std::string text = "<div class=\"table\"><table>";
  text += head.empty() ? "<tbody>\n" : "<thead><tr>" + head + "</tr></thead><tbody>\n";
  for (const std::string& row : rows) text += "<tr>" + row + "</tr>\n";
  return text + "</tbody></table></div>\n";
}

/// Renders a table with one column per field of `Row`, except for the field named `hidden`.
template <typename Row>
std::string render_struct_table(const std::vector<Row>& items, std::string_view hidden = "") {
  std::string head;
  std::vector<std::string> rows(std::min(items.size(), kMaxTableRows));
  http::for_each_member<Row>([&](auto member) {
    if (member.name == hidden) return;
    head += render_header_cell("col", member.name);
    for (std::size_t i = 0; i < rows.size(); ++i)
      rows[i] += render_cell(to_display(items[i].*member.pointer));
  });
  const std::size_t omitted = items.size() - rows.size();
  return render_table(head, rows) +
         (omitted == 0
              ? ""
              : fmt::format("<p class=\"soft\">{} more rows are in report.json.</p>\n", omitted));
}

/// Renders the scalar fields of a JSON object as a table of names and values.
std::string render_key_values(std::string_view title, const json::value& object) {
  if (!object.is_object()) return {};
  std::vector<std::string> rows;
  for (const auto& [key, value] : object.get_object()) {
    if (value.is_primitive())
      rows.push_back(render_header_cell("row", key) + render_cell(to_display(value)));
  }
  return fmt::format("<h2>{}</h2>\n{}", title, render_table("", rows));
}

/// Renders the test metrics of each label, and the confusion matrix.
std::string render_label_metrics(const MetricsReport& metrics) {
  if (!metrics.labels || metrics.labels->empty()) return {};
  const std::vector<LabelReport>& labels = *metrics.labels;
  const std::string text = "<h2>Test metrics by label</h2>\n" + render_struct_table(labels);
  if (!metrics.confusion || metrics.confusion->size() != labels.size()) return text;
  std::string head = render_header_cell("col", "true \\ predicted");
  std::vector<std::string> rows;
  for (std::size_t i = 0; i < labels.size(); ++i) {
    head += render_header_cell("col", to_display(labels[i].label));
    rows.push_back(render_header_cell("row", to_display(labels[i].label)));
    for (const std::uint64_t count : (*metrics.confusion)[i])
      rows.back() += render_cell(to_display(count));
  }
  return text + render_table(head, rows);
}

std::string render_details(const NodeReport& report) {
  const ReportedResult& result = report.result;
  std::string text = "<details><summary>Details</summary>\n";
  if (result.measures) text += render_label_metrics(*result.measures);
  return text + render_key_values("Result", http::to_json(result)) +
         render_key_values("Metrics", http::to_json(result.measures)) +
         render_key_values("Sampling", http::to_json(result.sampling)) +
         render_key_values("Settings", report.settings) + "<h2>Membership changes</h2>\n" +
         render_struct_table(report.members, "t_seconds") + "</details>\n";
}

/// Renders links to the other output files, and to their uploaded copies.
std::string render_file_list(const NodeReport& report, std::span<const http::ReportFile> files) {
  std::string text = "<h2>Files</h2>\n<ul>\n";
  for (const std::string& name : files | std::views::transform(&http::ReportFile::name)) {
    if (name == "report.html") continue;  // Do not link the page to itself.
    text += fmt::format("<li><a href=\"{0}\">{0}</a>", escape_html(name));
    const std::string link = find_link(report.links, name).value_or("");
    if (http::UrlParts(link).is_http())
      text += fmt::format(", <a href=\"{0}\">{0}</a>", escape_html(link));
    text += "</li>\n";
  }
  return text +
         "</ul>\n<p class=\"soft\">weights.csv lists the columns and words that matter most. "
         "It contains values from your data; this report does not.</p>\n";
}

}  // namespace

std::string render_html_report(const NodeReport& report, std::string_view val_stats,
                               std::string_view train_stats,
                               std::span<const http::ReportFile> files) {
  const ReportedResult& result = report.result;
  const std::string id = report.run ? report.run->id : "-";
  std::string title = report.node.state == "finished" ? "Finished" : "Not finished";
  if (result.diverged) title = "Diverged";
  if (report.rmse()) {
    title += ": RMSE " + to_display(report.rmse());
  } else if (std::isfinite(result.test_accuracy)) {
    title += ": " + format_percent(result.test_accuracy) + " accuracy";
  }
  std::string text = fmt::format(
      "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n"
      "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
      "<title>Run {}</title>\n<style>{}</style>\n</head>\n<body>\n<h1>{}</h1>\n"
      "<p class=\"soft\">{}</p>\n",
      escape_html(id), kStyle, title,
      escape_html(format_display("run {}, seen from {}; stop reason: {}; {} loss, lambda {}", id,
                                 report.node.name, result.stop_reason, report.setting("loss"),
                                 report.setting("lambda"))));
  if (result.partial)
    text += "<p><strong>Partial: not every node confirmed this model.</strong></p>\n";
  if (!result.lost.empty()) {
    text += "<p>Lost during the run: " + escape_html(fmt::to_string(fmt::join(result.lost, ", "))) +
            "</p>\n";
  }
  if (result.advice) text += "<p><strong>Note: " + escape_html(*result.advice) + "</strong></p>\n";
  const StatsRows test = parse_stats_csv(val_stats);
  return text + render_summary_cards(report, test) +
         render_charts(report, test, parse_stats_csv(train_stats)) + "<h2>Nodes</h2>\n" +
         render_struct_table(report.nodes, "id") + render_file_list(report, files) +
         render_details(report) + "</body>\n</html>\n";
}

}  // namespace hogwild::daemon
