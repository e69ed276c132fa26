#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "http/backend.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::daemon {

/// The model of the newest state, made on the background thread when it is first asked for.
struct CachedModel {
  std::string tag;
  std::chrono::steady_clock::time_point created_at;
  std::function<sgd::LinearModel()> build;
  // Background thread only.
  std::optional<sgd::LinearModel> model{};
  std::optional<sgd::Recipe> recipe{};  ///< once raw rows have come
  /// Of scores and of probabilities; then the same for raw rows, which get names of classes.
  std::array<std::optional<sgd::Predictor>, 4> predictors{};

  [[nodiscard]] http::PredictResult predict(const http::PredictionQuery& query);
};

}  // namespace hogwild::daemon
