#pragma once

#include <cmath>
#include <optional>
#include <span>

#include "http/api/result.hpp"
#include "sgd/learn/metrics/metrics.hpp"

namespace hogwild::daemon {

/// Returns `value`, or std::nullopt if it is NaN or infinite.
[[nodiscard]] inline std::optional<double> if_finite(double value) {
  return std::isfinite(value) ? std::optional(value) : std::nullopt;
}

/// Converts `metrics` to their JSON form, or returns std::nullopt if no rows were evaluated.
/// `model_labels` are the model's labels in ascending order. `names`, if there are any, are the
/// names of the labels 1, 2, ….
[[nodiscard]] std::optional<http::MetricsReport> make_metrics_report(
    const sgd::Metrics& metrics, std::span<const float> model_labels,
    std::span<const std::string> names);

}  // namespace hogwild::daemon
