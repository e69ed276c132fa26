#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "http/api/backend.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/row_converter.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::daemon {

/// Caches a model and its predictors across POST /v1/predict requests. The model is built lazily,
/// by the first call of predict().
///
/// Thread safety: `tag` and `created_at` never change, so any thread may read them. Everything else
/// belongs to the background thread.
struct CachedModel {
  /// A string that changes whenever the model changes, to detect that this cache is stale.
  std::string tag;
  std::chrono::steady_clock::time_point created_at;
  std::function<sgd::LinearModel()> build;  ///< Builds the model. Cleared after the first call.
  std::optional<sgd::LinearModel> model{};
  /// The conversion of CSV or text to features. Parsed for the first such request.
  std::optional<sgd::Recipe> recipe{};
  std::optional<sgd::RowConverter> converter{};  ///< Applies `recipe`.
  /// The predictors, indexed by 2 × (the input is CSV or text) + (probabilities are requested).
  std::array<std::optional<sgd::Predictor>, 4> predictors{};

  /// Parses the rows in `query`, and returns one line of predictions per row. Returns a 400 error
  /// if the rows are malformed or too many, or if the model does not support the query.
  [[nodiscard]] http::PredictResult predict(const http::PredictionQuery& query);
};

}  // namespace hogwild::daemon
