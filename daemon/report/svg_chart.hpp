#pragma once

#include <string>
#include <utility>
#include <vector>

namespace hogwild::daemon {

/// A curve: points (x, y) by rising x. Points that are not finite, or past 1e30, are left
/// out.
struct Series {
  std::string name;
  std::vector<std::pair<double, double>> points;
};

/// A vertical line with a text.
struct ChartEvent {
  double x = 0;
  std::string text;
  bool is_failure = false;
};

struct Chart {
  std::string title;
  std::string x_label;
  std::string y_label;
  std::vector<Series> series;
  bool allows_log_scale = false;   ///< for y, if it is above 0 and spans a wide range
  std::vector<ChartEvent> events{};  ///< by rising x; those outside the curves are left out
};

/// `text` made printable(), with entities for the characters that have a meaning in HTML.
[[nodiscard]] std::string escape_html(std::string_view text);

/// The numbers for an axis from `least` to `most`, about `count` of them: multiples of 1, 2 or 5
/// times a power of ten. REQUIRES: least < most, both finite.
[[nodiscard]] std::vector<double> compute_axis_ticks(double min, double max, int count);

/// The chart as an `<svg>` element for use within HTML: curves of the classes s0, s1, … whose
/// colours the page's style gives, a legend, a title for screen readers, the values of points as
/// tool tips. Long curves are thinned out, their ends kept. Empty if no series has two points.
[[nodiscard]] std::string render_svg_chart(const Chart& chart);

}  // namespace hogwild::daemon
