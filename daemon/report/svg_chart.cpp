#include "daemon/report/svg_chart.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <iterator>
#include <limits>
#include <string_view>

#include "http/util/format.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

// Sizes in SVG user units. The page scales the drawing.
constexpr double kWidth = 520;
constexpr double kHeight = 260;
constexpr double kMarginLeft = 58;
constexpr double kMarginRight = 12;
constexpr double kMarginTop = 26;
constexpr double kMarginBottom = 40;

constexpr std::size_t kMaxCurvePoints = 600;
constexpr std::size_t kMaxMarkers = 60;  // Longer curves have no point markers.
constexpr double kMaxMagnitude = 1e30;
constexpr double kMinLogScaleRatio = 3;  // The ratio max / min from which a log scale is used.

/// Maps data values in [min, max] to drawing coordinates in [from, to].
class Axis {
 public:
  Axis(double min, double max, double from, double to, bool is_logarithmic)
      : is_logarithmic_(is_logarithmic),
        min_(transform(min)),
        max_(transform(max)),
        from_(from),
        to_(to) {}

  [[nodiscard]] double position(double value) const {
    return from_ + (transform(value) - min_) / (max_ - min_) * (to_ - from_);
  }

  [[nodiscard]] std::vector<double> ticks(int count) const {
    if (!is_logarithmic_) return compute_axis_ticks(min_, max_, count);
    std::vector<double> ticks;
    for (double decade = std::floor(min_); decade <= max_; ++decade) {
      for (const double step : {1.0, 2.0, 5.0}) {
        const double tick = step * std::pow(10.0, decade);
        if (transform(tick) >= min_ && transform(tick) <= max_) ticks.push_back(tick);
      }
    }
    return ticks;
  }

 private:
  [[nodiscard]] double transform(double value) const {
    return is_logarithmic_ ? std::log10(value) : value;
  }

  bool is_logarithmic_;
  double min_;
  double max_;
  double from_;
  double to_;
};

struct Bounds {
  double min = std::numeric_limits<double>::infinity();
  double max = -std::numeric_limits<double>::infinity();

  void add(double value) {
    min = std::min(min, value);
    max = std::max(max, value);
  }
};

Series finite_points(const Series& series) {
  Series kept{series.name, {}};
  std::ranges::copy_if(series.points, std::back_inserter(kept.points), [](const auto& point) {
    return std::abs(point.first) < kMaxMagnitude && std::abs(point.second) < kMaxMagnitude;
  });
  return kept;
}

/// Keeps every n-th point and the last point, so that about kMaxCurvePoints remain.
Series downsample(Series series) {
  const std::size_t step = (series.points.size() + kMaxCurvePoints - 1) / kMaxCurvePoints;
  if (step < 2) return series;
  Series kept{std::move(series.name), {}};
  for (std::size_t i = 0; i < series.points.size(); i += step) {
    kept.points.push_back(series.points[i]);
  }
  if (kept.points.back() != series.points.back()) kept.points.push_back(series.points.back());
  return kept;
}

std::string render_curve(const Series& series, std::size_t index, const Axis& x, const Axis& y) {
  std::string path;
  std::string markers;
  for (const auto& [x_value, value] : series.points) {
    const std::string position =
        fmt::format("{:.1f} {:.1f}", x.position(x_value), y.position(value));
    path += (path.empty() ? "M" : "L") + position;
    if (series.points.size() > kMaxMarkers) continue;
    markers += fmt::format(
        "<circle class=\"s{}\" cx=\"{:.1f}\" cy=\"{:.1f}\" r=\"{}\"><title>{}: {:.6g} at "
        "{:.6g}</title></circle>",
        index, x.position(x_value), y.position(value), series.points.size() == 1 ? 5.0 : 2.5,
        escape_html(series.name), value, x_value);
  }
  return fmt::format("<path class=\"s{}\" d=\"{}\"/>{}\n", index, path, markers);
}

/// Renders the event markers. Each label goes on the first of three text lines where it fits. A
/// label that fits nowhere remains available as a tooltip.
std::string render_events(const std::vector<ChartEvent>& events, const Axis& x) {
  std::string svg;
  std::array free_from{kMarginLeft, kMarginLeft, kMarginLeft};
  for (const ChartEvent& event : events) {
    const double position = x.position(event.x);
    if (!(position >= kMarginLeft && position <= kWidth - kMarginRight)) continue;
    svg += fmt::format(
        "<g class=\"event{0}\"><title>{1}</title>"
        "<line x1=\"{2:.1f}\" x2=\"{2:.1f}\" y1=\"{3}\" y2=\"{4}\"/>",
        event.is_failure ? " bad" : "", escape_html(event.text), position, kMarginTop,
        kHeight - kMarginBottom);
    // Estimate the label's width for the larger font that the page uses on phones.
    const double width = 9.5 * static_cast<double>(event.text.size());
    const double start = std::min(position + 4, kWidth - kMarginRight - width);
    const auto line = std::ranges::find_if(free_from, [&](double from) { return start >= from; });
    if (line != free_from.end()) {
      *line = start + width;
      svg += fmt::format("<text x=\"{:.1f}\" y=\"{}\" dy=\"{}em\">{}</text>", start, kMarginTop,
                         line - free_from.begin() + 1, escape_html(event.text));
    }
    svg += "</g>\n";
  }
  return svg;
}

}  // namespace

std::string escape_html(std::string_view text) {
  constexpr std::string_view kSpecial = "&<>\"'";
  constexpr std::string_view kEntities[] = {"&amp;", "&lt;", "&gt;", "&quot;", "&#39;"};
  std::string out;
  for (const char& c : http::to_printable(text)) {
    out += kSpecial.contains(c) ? kEntities[kSpecial.find(c)] : std::string_view(&c, 1);
  }
  return out;
}

std::vector<double> compute_axis_ticks(double min, double max, int count) {
  const double rough_step = (max - min) / count;
  const double power = std::pow(10.0, std::floor(std::log10(rough_step)));
  const double mantissa = rough_step / power;
  const double step = power * (mantissa < 1.5 ? 1 : mantissa < 3.5 ? 2 : mantissa < 7.5 ? 5 : 10);
  std::vector<double> ticks;
  const double first = std::ceil(min / step - 1e-9);
  // Bound the loop, because a step below the precision of the values would never reach `max`.
  for (int i = 0; i <= 2 * count && (first + i) * step <= max + 1e-9 * step; ++i) {
    ticks.push_back((first + i) * step);
  }
  return ticks;
}

std::string render_svg_chart(const Chart& chart) {
  std::vector<Series> curves;
  Bounds x_range;
  Bounds y_range;
  for (const auto& series : chart.series) {
    Series curve = downsample(finite_points(series));
    if (curve.points.empty()) continue;
    for (const auto& [x, y] : curve.points) {
      x_range.add(x);
      y_range.add(y);
    }
    curves.push_back(std::move(curve));
  }
  if (curves.empty() || x_range.min >= x_range.max) return {};
  const bool is_logarithmic =
      chart.allows_log_scale && y_range.min > 0 && y_range.max / y_range.min >= kMinLogScaleRatio;
  // The y axis spans at least 5 % of the largest value, so that it does not magnify noise.
  const double span = y_range.max - y_range.min;
  const double margin = std::max({span * 0.05, (std::abs(y_range.max) * 0.05 - span) / 2, 1e-9});
  const Axis x(x_range.min, x_range.max, kMarginLeft, kWidth - kMarginRight, false);
  const Axis y(is_logarithmic ? y_range.min / 1.05 : y_range.min - margin,
               is_logarithmic ? y_range.max * 1.05 : y_range.max + margin, kHeight - kMarginBottom,
               kMarginTop, is_logarithmic);

  std::string svg =
      fmt::format("<svg viewBox=\"0 0 {} {}\" role=\"img\" aria-label=\"{}\"><title>{}</title>\n",
                  kWidth, kHeight, escape_html(chart.title), escape_html(chart.title));
  for (const double tick : y.ticks(5)) {
    svg += fmt::format(
        "<line class=\"grid\" x1=\"{}\" x2=\"{}\" y1=\"{:.1f}\" y2=\"{:.1f}\"/>"
        "<text class=\"y\" x=\"{}\" y=\"{:.1f}\">{}</text>\n",
        kMarginLeft, kWidth - kMarginRight, y.position(tick), y.position(tick), kMarginLeft - 6,
        y.position(tick) + 4, http::format_axis_tick(tick));
  }
  for (const double tick : x.ticks(6)) {
    svg += fmt::format(
        "<line class=\"tick\" x1=\"{0:.1f}\" x2=\"{0:.1f}\" y1=\"{1}\" y2=\"{2}\"/>"
        "<text class=\"x\" x=\"{0:.1f}\" y=\"{3}\">{4}</text>\n",
        x.position(tick), kHeight - kMarginBottom, kHeight - kMarginBottom + 4,
        kHeight - kMarginBottom + 19, http::format_axis_tick(tick));
  }
  svg += fmt::format("<text class=\"x\" x=\"{}\" y=\"{}\">{}</text>\n",
                     (kMarginLeft + kWidth - kMarginRight) / 2, kHeight - 3,
                     escape_html(chart.x_label));
  svg += fmt::format("<text class=\"title\" x=\"{}\" y=\"16\">{}</text>\n", kMarginLeft,
                     escape_html(chart.y_label + (is_logarithmic ? " (logarithmic)" : "")));
  double legend = kWidth - kMarginRight;
  for (std::size_t i = curves.size(); i-- > 0;) {
    svg += fmt::format("<text class=\"legend s{}\" x=\"{:.0f}\" y=\"16\">{}</text>\n", i, legend,
                       escape_html(curves[i].name));
    legend -= 11.0 * static_cast<double>(curves[i].name.size()) + 14;
  }
  for (std::size_t i = 0; i < curves.size(); ++i) svg += render_curve(curves[i], i, x, y);
  return svg + render_events(chart.events, x) + "</svg>\n";
}

}  // namespace hogwild::daemon
