#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/model/model_file.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::sgd {

/// Converts a model whose `weight` lists all features, including zeros, to a valid sparse model.
inline LinearModel dense(LinearModel model) {
  const std::vector<double> weight = std::exchange(model.weight, {});
  const std::size_t outputs = model.output_count();
  model.feature_count = static_cast<std::uint32_t>(weight.size() / outputs);
  for (std::uint32_t i = 0; i < model.feature_count; ++i) {
    const auto row = std::span(weight).subspan(i * outputs, outputs);
    if (std::ranges::count(row, 0.0) == std::ssize(row)) continue;
    model.feature.push_back(i);
    model.weight.insert(model.weight.end(), row.begin(), row.end());
  }
  return model;
}

struct Predictions {
  std::string lines{};
  Result<PredictionStats> stats{};

  [[nodiscard]] Metrics metrics() const { return compute_metrics(stats.value().metrics); }
};

/// Runs a Predictor on `rows`, and returns its output and statistics.
inline Predictions predict(const LinearModel& model, PredictionFormat format,
                           const RowBatch& rows) {
  Predictions outcome;
  outcome.stats = Predictor(model).predict_lines(rows, format, outcome.lines);
  return outcome;
}

}  // namespace hogwild::sgd
