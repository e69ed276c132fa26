#include "daemon/report/svg_chart.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <iterator>
#include <limits>
#include <string_view>

#include "http/numbers.hpp"
#include "http/text.hpp"

namespace hogwild::daemon {
namespace {

// Of the drawing's own units; the page scales it.
constexpr double kWidth = 520;
constexpr double kHeight = 260;
constexpr double kLeft = 58;
constexpr double kRight = 12;
constexpr double kTop = 26;
constexpr double kBottom = 40;

constexpr std::size_t kMostPoints = 600;  // of a curve
constexpr std::size_t kMostMarks = 60;    // a curve of more shows no single points
constexpr double kLargestShown = 1e30;
constexpr double kLogarithmicSpan = 3;  // largest over smallest value from which it is clearer

/// Values of data to places of the drawing, along one direction.
class Axis {
 public:
  Axis(double least, double most, double from, double to, bool is_logarithmic)
      : is_logarithmic_(is_logarithmic),
        least_(scaled(least)),
        most_(scaled(most)),
        from_(from),
        to_(to) {}

  [[nodiscard]] double place(double value) const {
    return from_ + (scaled(value) - least_) / (most_ - least_) * (to_ - from_);
  }

  [[nodiscard]] std::vector<double> ticks(int count) const {
    if (!is_logarithmic_) return axis_ticks(least_, most_, count);
    std::vector<double> ticks;
    for (double decade = std::floor(least_); decade <= most_; ++decade) {
      for (const double step : {1.0, 2.0, 5.0}) {
        const double tick = step * std::pow(10.0, decade);
        if (scaled(tick) >= least_ && scaled(tick) <= most_) ticks.push_back(tick);
      }
    }
    return ticks;
  }

 private:
  [[nodiscard]] double scaled(double value) const {
    return is_logarithmic_ ? std::log10(value) : value;
  }

  bool is_logarithmic_;
  double least_;
  double most_;
  double from_;
  double to_;
};

struct Bounds {
  double least = std::numeric_limits<double>::infinity();
  double most = -std::numeric_limits<double>::infinity();

  void add(double value) {
    least = std::min(least, value);
    most = std::max(most, value);
  }
};

Series finite_part(const Series& series) {
  Series kept{series.name, {}};
  std::ranges::copy_if(series.points, std::back_inserter(kept.points), [](const auto& point) {
    return std::abs(point.first) < kLargestShown && std::abs(point.second) < kLargestShown;
  });
  return kept;
}

/// Every n-th point, the last one always.
Series thinned(Series series) {
  const std::size_t step = (series.points.size() + kMostPoints - 1) / kMostPoints;
  if (step < 2) return series;
  Series kept{std::move(series.name), {}};
  for (std::size_t i = 0; i < series.points.size(); i += step) {
    kept.points.push_back(series.points[i]);
  }
  if (kept.points.back() != series.points.back()) kept.points.push_back(series.points.back());
  return kept;
}

std::string curve(const Series& series, std::size_t index, const Axis& x, const Axis& y) {
  std::string path;
  std::string marks;
  for (const auto& [at, value] : series.points) {
    const std::string place = fmt::format("{:.1f} {:.1f}", x.place(at), y.place(value));
    path += (path.empty() ? "M" : "L") + place;
    if (series.points.size() > kMostMarks) continue;
    marks += fmt::format(
        "<circle class=\"s{}\" cx=\"{:.1f}\" cy=\"{:.1f}\" r=\"{}\"><title>{}: {:.6g} at "
        "{:.6g}</title></circle>",
        index, x.place(at), y.place(value), series.points.size() == 1 ? 5.0 : 2.5,
        html_text(series.name), value, at);
  }
  return fmt::format("<path class=\"s{}\" d=\"{}\"/>{}\n", index, path, marks);
}

/// Texts go into the first of three lines that has room. The others remain as tool tips.
std::string event_lines(const std::vector<ChartEvent>& events, const Axis& x) {
  std::string svg;
  std::array free_from{kLeft, kLeft, kLeft};
  for (const ChartEvent& event : events) {
    const double at = x.place(event.x);
    if (!(at >= kLeft && at <= kWidth - kRight)) continue;
    svg += fmt::format(
        "<g class=\"event{0}\"><title>{1}</title>"
        "<line x1=\"{2:.1f}\" x2=\"{2:.1f}\" y1=\"{3}\" y2=\"{4}\"/>",
        event.is_bad ? " bad" : "", html_text(event.text), at, kTop, kHeight - kBottom);
    const double width = 9.5 * static_cast<double>(event.text.size());  // on a phone
    const double start = std::min(at + 4, kWidth - kRight - width);
    const auto line = std::ranges::find_if(free_from, [&](double from) { return start >= from; });
    if (line != free_from.end()) {
      *line = start + width;
      svg += fmt::format("<text x=\"{:.1f}\" y=\"{}\" dy=\"{}em\">{}</text>", start, kTop,
                         line - free_from.begin() + 1, html_text(event.text));
    }
    svg += "</g>\n";
  }
  return svg;
}

}  // namespace

std::string html_text(std::string_view text) {
  constexpr std::string_view kSpecial = "&<>\"'";
  constexpr std::string_view kEntities[] = {"&amp;", "&lt;", "&gt;", "&quot;", "&#39;"};
  std::string out;
  for (const char& c : http::printable(text)) {
    out += kSpecial.contains(c) ? kEntities[kSpecial.find(c)] : std::string_view(&c, 1);
  }
  return out;
}

std::vector<double> axis_ticks(double least, double most, int count) {
  const double rough = (most - least) / count;
  const double power = std::pow(10.0, std::floor(std::log10(rough)));
  const double share = rough / power;
  const double step = power * (share < 1.5 ? 1 : share < 3.5 ? 2 : share < 7.5 ? 5 : 10);
  std::vector<double> ticks;
  const double first = std::ceil(least / step - 1e-9);
  // The count is limited, because a step below the precision of the values changes nothing.
  for (int i = 0; i <= 2 * count && (first + i) * step <= most + 1e-9 * step; ++i) {
    ticks.push_back((first + i) * step);
  }
  return ticks;
}

std::string svg_chart(const Chart& chart) {
  std::vector<Series> shown;
  Bounds across;
  Bounds up;
  for (const auto& series : chart.series) {
    Series curve = thinned(finite_part(series));
    if (curve.points.empty()) continue;
    for (const auto& [x, y] : curve.points) {
      across.add(x);
      up.add(y);
    }
    shown.push_back(std::move(curve));
  }
  if (shown.empty() || across.least >= across.most) return {};
  const bool is_logarithmic =
      chart.may_be_logarithmic && up.least > 0 && up.most / up.least >= kLogarithmicSpan;
  // An axis of less than 5 % of the values would magnify noise.
  const double span = up.most - up.least;
  const double margin = std::max({span * 0.05, (std::abs(up.most) * 0.05 - span) / 2, 1e-9});
  const Axis x(across.least, across.most, kLeft, kWidth - kRight, false);
  const Axis y(is_logarithmic ? up.least / 1.05 : up.least - margin,
               is_logarithmic ? up.most * 1.05 : up.most + margin, kHeight - kBottom, kTop,
               is_logarithmic);

  std::string svg =
      fmt::format("<svg viewBox=\"0 0 {} {}\" role=\"img\" aria-label=\"{}\"><title>{}</title>\n",
                  kWidth, kHeight, html_text(chart.title), html_text(chart.title));
  for (const double tick : y.ticks(5)) {
    svg += fmt::format(
        "<line class=\"grid\" x1=\"{}\" x2=\"{}\" y1=\"{:.1f}\" y2=\"{:.1f}\"/>"
        "<text class=\"y\" x=\"{}\" y=\"{:.1f}\">{}</text>\n",
        kLeft, kWidth - kRight, y.place(tick), y.place(tick), kLeft - 6, y.place(tick) + 4,
        http::tick_text(tick));
  }
  for (const double tick : x.ticks(6)) {
    svg += fmt::format(
        "<line class=\"tick\" x1=\"{0:.1f}\" x2=\"{0:.1f}\" y1=\"{1}\" y2=\"{2}\"/>"
        "<text class=\"x\" x=\"{0:.1f}\" y=\"{3}\">{4}</text>\n",
        x.place(tick), kHeight - kBottom, kHeight - kBottom + 4, kHeight - kBottom + 19,
        http::tick_text(tick));
  }
  svg += fmt::format("<text class=\"x\" x=\"{}\" y=\"{}\">{}</text>\n",
                     (kLeft + kWidth - kRight) / 2, kHeight - 3, html_text(chart.x_label));
  svg += fmt::format("<text class=\"title\" x=\"{}\" y=\"16\">{}</text>\n", kLeft,
                     html_text(chart.y_label + (is_logarithmic ? " (logarithmic)" : "")));
  double legend = kWidth - kRight;
  for (std::size_t i = shown.size(); i-- > 0;) {
    svg += fmt::format("<text class=\"legend s{}\" x=\"{:.0f}\" y=\"16\">{}</text>\n", i, legend,
                       html_text(shown[i].name));
    legend -= 11.0 * static_cast<double>(shown[i].name.size()) + 14;
  }
  for (std::size_t i = 0; i < shown.size(); ++i) svg += curve(shown[i], i, x, y);
  return svg + event_lines(chart.events, x) + "</svg>\n";
}

}  // namespace hogwild::daemon
