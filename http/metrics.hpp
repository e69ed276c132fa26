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

/// Counts of observations by size, as Prometheus keeps them.
struct Histogram {
  std::vector<double> bounds;  ///< Finite and ascending.
  /// Per bucket, not cumulated. The last one is for values above all bounds.
  std::vector<std::uint64_t> counts = std::vector<std::uint64_t>(bounds.size() + 1);
  double sum = 0;

  /// Counts `value` under the first bound that it does not exceed. Ignores NaN.
  void observe(double value);
};

/// Writes the Prometheus text exposition, format 0.0.4.
///
/// A metric is begun with its kind and help; samples follow. A metric without samples leaves no
/// trace. Label values are escaped, whatever they hold. Invariant: text() is whole lines.
class MetricsWriter {
 public:
  using Label = std::pair<std::string_view, std::string_view>;
  using Labels = std::initializer_list<Label>;

  /// Begins the metric `name`. REQUIRES: `name` and `help` are constants of the program without
  /// line feeds.
  MetricsWriter& counter(std::string_view name, std::string_view help) {
    return begin_metric(name, "counter", help);
  }
  MetricsWriter& gauge(std::string_view name, std::string_view help) {
    return begin_metric(name, "gauge", help);
  }

  /// Adds a sample to the metric begun last.
  MetricsWriter& sample(double value, Labels labels = {});
  MetricsWriter& sample(std::integral auto value, Labels labels = {}) {
    return append_line("", std::to_string(value), labels);
  }
  /// The same for a value that may be unknown, which adds nothing.
  template <typename T>
  MetricsWriter& sample(const std::optional<T>& value, Labels labels = {}) {
    return value ? sample(*value, labels) : *this;
  }
  /// Adds a sample for each value of `label`.
  template <typename Values = std::initializer_list<std::pair<std::string_view, std::uint64_t>>>
  MetricsWriter& samples(std::string_view label, const Values& values) {
    for (const auto& [value, count] : values) sample(count, {{label, value}});
    return *this;
  }
  /// A whole histogram with cumulated buckets.
  MetricsWriter& histogram(std::string_view name, std::string_view help, const Histogram& histogram);

  [[nodiscard]] std::string text() && { return std::move(text_); }

 private:
  MetricsWriter& begin_metric(std::string_view name, std::string_view kind, std::string_view help);
  MetricsWriter& append_line(std::string_view suffix, std::string_view value, Labels labels);

  std::string name_;
  std::string pending_header_;  // HELP and TYPE of a metric that has no sample yet
  std::string text_;
};

/// Adds the metrics of the process, with the names of Prometheus's own libraries.
void add_process_metrics(MetricsWriter& out);

}  // namespace hogwild::http
