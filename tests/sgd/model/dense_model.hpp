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

/// Returns `model`, whose pattern is full, with a pattern that lists only its nonzero weights.
inline LinearModel without_zeros(LinearModel model) {
  const std::vector<double> weight = std::exchange(model.weight, {});
  WeightPattern::Lists lists;
  for (std::size_t i = 0; i < model.feature.size(); ++i) {
    model.row(i).for_each([&](std::size_t position, std::uint32_t output) {
      if (weight[position] == 0.0) return;
      lists.outputs.push_back(static_cast<std::uint16_t>(output));
      model.weight.push_back(weight[position]);
    });
    lists.end_row();
  }
  model.pattern = WeightPattern(std::move(lists));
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
  const Predictor predictor(model);
  outcome.stats =
      predictor.predict(rows, format, predictor.make_line_writer(format, outcome.lines));
  return outcome;
}

}  // namespace hogwild::sgd
