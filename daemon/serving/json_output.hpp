#pragma once

#include <expected>
#include <span>
#include <string>
#include <string_view>

#include "daemon/serving/json_input.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::daemon {

/// Bounds a response in any format. It is half of the bytes that the HTTP server buffers for all
/// clients.
inline constexpr std::size_t kMaxResponseBytes = 16U << 20U;

/// The model that answers a request.
struct AnsweringModel {
  const sgd::Predictor& predictor;
  /// The names of the labels 1, 2, …. If it is empty, labels are written as numbers.
  std::span<const std::string> class_names;
  std::string_view digest;
};

/// Predicts the rows of `input`, and returns the JSON response of `POST /v1/predict` with a final
/// newline; docs/reference/serving.md describes it. Also passes each prediction to `observe`.
/// Returns a message if the response would be too long.
[[nodiscard]] std::expected<std::string, std::string> predict_as_json(
    const JsonInput& input, const AnsweringModel& model, const sgd::PredictionDetails& details,
    const sgd::Predictor::Visitor& observe);

}  // namespace hogwild::daemon
