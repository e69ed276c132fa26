#pragma once

#include <string>
#include <utility>
#include <vector>

namespace hogwild::daemon {

/// A named curve of a chart, with (x, y) points in ascending order of x. Points that are not finite
/// or whose magnitude is 1e30 or more are not drawn.
struct Series {
  std::string name;
  std::vector<std::pair<double, double>> points;
};

/// A labelled vertical line that marks an event in a chart.
struct ChartEvent {
  double x = 0;
  std::string text;
  bool is_failure = false;  ///< True to draw the marker in the error colour.
};

/// Describes a line chart for render_svg_chart().
struct Chart {
  std::string title;  ///< Used for screen readers and as a tooltip.
  std::string x_label;
  std::string y_label;
  std::vector<Series> series;
  bool allows_log_scale = false;  ///< Allows a log y axis if all y are positive and vary widely.
  /// In ascending order of x. Events off the x axis are omitted.
  std::vector<ChartEvent> events{};
};

/// Replaces the unprintable characters in `text`, and escapes `&<>"'` as HTML entities.
[[nodiscard]] std::string escape_html(std::string_view text);

/// Returns about `count` evenly spaced tick values between `min` and `max`. The step is 1, 2 or 5
/// times a power of ten. REQUIRES: min < max, and both are finite.
[[nodiscard]] std::vector<double> compute_axis_ticks(double min, double max, int count);

/// Renders `chart` as an inline `<svg>` element with axes, a legend and tooltips. The curves have
/// the CSS classes s0, s1, …, which the page must style. Long curves are downsampled, keeping both
/// endpoints. Returns an empty string unless the points have at least two distinct x values.
[[nodiscard]] std::string render_svg_chart(const Chart& chart);

}  // namespace hogwild::daemon
