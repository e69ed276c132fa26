#pragma once

#include <expected>
#include <span>
#include <string>

#include "daemon/serving/json_input.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::daemon {

/// Bounds a response in any format. It is half of the bytes that the HTTP server buffers for all
/// clients.
inline constexpr std::size_t kMaxResponseBytes = 16U << 20U;

/// Predicts the rows of `input`, and returns the JSON response of `POST /v1/predict` with a final
/// newline; docs/reference/serving.md describes it. `class_names` names the labels 1, 2, …; if it
/// is empty, labels are written as numbers. Returns a message if the response would be too long.
[[nodiscard]] std::expected<std::string, std::string> predict_as_json(
    const JsonInput& input, const sgd::Predictor& predictor,
    std::span<const std::string> class_names, sgd::TopCount top);

}  // namespace hogwild::daemon
