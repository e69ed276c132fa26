#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace hogwild::http {

/// A Prometheus histogram: the number of observations in each bucket, and their sum.
struct Histogram {
  std::vector<double> bounds;  ///< The inclusive upper bounds of the buckets, finite and ascending.
  /// The count of each bucket, not cumulative. The last bucket is for values above all bounds.
  std::vector<std::uint64_t> counts = std::vector<std::uint64_t>(bounds.size() + 1);
  double sum = 0;

  /// Adds `value` to the first bucket whose bound is at least `value`. Ignores NaN.
  void observe(double value);
};

/// Writes metrics in the Prometheus text exposition format, version 0.0.4.
///
/// Start a metric with counter() or gauge(), then add its values with sample(). A metric without
/// samples is left out. Label values are escaped, so they may contain any bytes.
///
///     out.gauge("members", "Members by state.").sample(3, {{"state", "alive"}});
class MetricsWriter {
 public:
  /// The name and the value of a label.
  using Label = std::pair<std::string_view, std::string_view>;
  using Labels = std::initializer_list<Label>;

  /// Starts a counter metric. REQUIRES: `name` and `help` need no escaping.
  MetricsWriter& counter(std::string_view name, std::string_view help) {
    return begin_metric(name, "counter", help);
  }
  /// Starts a gauge metric. REQUIRES: `name` and `help` need no escaping.
  MetricsWriter& gauge(std::string_view name, std::string_view help) {
    return begin_metric(name, "gauge", help);
  }

  /// Adds a sample to the current metric, which counter() or gauge() started.
  MetricsWriter& sample(double value, Labels labels = {});
  /// Adds an integer sample to the current metric, without rounding it to a double.
  MetricsWriter& sample(std::integral auto value, Labels labels = {}) {
    return append_line("", std::to_string(value), labels);
  }
  /// Adds a sample to the current metric if `value` is set, and otherwise does nothing.
  template <typename T>
  MetricsWriter& sample(const std::optional<T>& value, Labels labels = {}) {
    return value ? sample(*value, labels) : *this;
  }
  /// Adds one sample to the current metric for each (label value, number) pair in `values`. `label`
  /// is the name of the label that distinguishes these samples.
  template <typename Values = std::initializer_list<std::pair<std::string_view, std::uint64_t>>>
  MetricsWriter& samples(std::string_view label, const Values& values) {
    for (const auto& [value, count] : values) sample(count, {{label, value}});
    return *this;
  }
  /// Writes a complete histogram metric: the cumulative buckets, the sum and the count.
  MetricsWriter& histogram(std::string_view name, std::string_view help,
                           const Histogram& histogram);

  /// Returns all lines written so far, and consumes the writer.
  [[nodiscard]] std::string text() && { return std::move(text_); }

 private:
  /// Makes `name` the current metric. Nothing is written until the metric gets a sample.
  MetricsWriter& begin_metric(std::string_view name, std::string_view kind, std::string_view help);
  /// Writes one sample of the current metric, such as `name_bucket{le="0.5"} 7`.
  MetricsWriter& append_line(std::string_view suffix, std::string_view value, Labels labels);

  std::string name_;            // The name of the current metric.
  std::string pending_header_;  // Its HELP and TYPE lines, until its first sample is written.
  std::string text_;
};

/// Writes the `version` of the program, the time at which it began to serve, and the standard
/// `process_*` metrics (CPU, memory, descriptors, threads), read from /proc.
void add_process_metrics(MetricsWriter& out, std::string_view version, double start_unix_s);

}  // namespace hogwild::http
