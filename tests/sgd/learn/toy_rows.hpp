#pragma once

#include <cmath>
#include <cstdint>
#include <random>
#include <utility>
#include <vector>

#include "sgd/learn/rule/weights.hpp"
#include "sgd/rows/training/training_rows.hpp"
#include "tests/sgd/rows/training_set.hpp"

namespace hogwild::sgd {

/// One sparse row, as pairs of feature index and value.
using Entries = std::vector<std::pair<std::uint32_t, float>>;

inline TrainingRows make_rows(const std::vector<Entries>& rows, RowLabels labels,
                              std::uint32_t feature_count) {
  std::size_t size = 0;
  for (const Entries& row : rows) size += row.size();
  RowMatrix sparse(rows.size(), size);
  for (std::size_t row = 0, at = 0; row < rows.size(); sparse.starts()[++row] = at) {
    for (const auto& [feature, value] : rows[row]) {
      sparse.all_features()[at] = feature;
      sparse.all_values()[at++] = value;
    }
  }
  return {std::move(sparse), std::move(labels), feature_count};
}

/// Returns one row with a single feature of `value`. `positive` lists which of 3 outputs it has.
inline TrainingRows one_row(float value, std::vector<std::uint32_t> positive,
                            bool is_multilabel = false) {
  const std::uint64_t size = positive.size();
  return make_rows({{{0, value}}}, RowLabels(3, is_multilabel, {0, size}, std::move(positive)), 1);
}

/// Returns a binary training set, including the mean squares of its features.
inline TrainingSet make_training_set(const std::vector<Entries>& rows, std::vector<float> targets,
                                     std::uint32_t feature_count) {
  TrainingSet set{.mean_square = std::vector<double>(feature_count)};
  for (const Entries& row : rows) {
    for (const auto& [feature, value] : row) {
      set.mean_square[feature] +=
          static_cast<double>(value * value) / static_cast<double>(rows.size());
    }
  }
  set.rows = make_rows(rows, RowLabels(std::move(targets)), feature_count);
  return set;
}

/// Returns `rows` deterministic sparse rows of norm 1. A hidden linear model determines their
/// labels, and a fraction `noise` of the labels is flipped.
inline TrainingRows toy_rows(std::size_t rows, std::uint32_t features, double noise = 0.0) {
  constexpr std::uint32_t kPerRow = 8;
  std::mt19937 engine(7);
  const auto random = [&engine] { return static_cast<std::uint32_t>(engine()); };
  std::vector<float> hidden(features);
  for (float& h : hidden) h = random() % 2 == 0 ? 1.0F : -1.0F;
  std::vector<Entries> entries(rows);
  std::vector<float> targets;
  for (std::size_t row = 0; row < rows; ++row) {
    float score = 0;
    std::uint32_t feature = random() % (features / kPerRow);
    for (std::size_t i = 0; i < kPerRow; ++i) {
      const float value = 1.0F / std::sqrt(static_cast<float>(kPerRow));
      entries[row].emplace_back(feature, value);
      score += hidden[feature] * value;
      feature += 1 + random() % (features / kPerRow - 1);
    }
    const bool is_flipped = static_cast<double>(random() % 1000) < noise * 1000;
    targets.push_back((score >= 0) == !is_flipped ? 1.0F : -1.0F);
  }
  return make_rows(entries, RowLabels(std::move(targets)), features);
}

/// Returns arbitrary deterministic weights of both signs.
inline Weights toy_weights(std::uint32_t features, std::uint32_t outputs = 1) {
  Weights weights{.w = {}, .bias = {}};
  for (std::uint32_t i = 0; i < features * outputs; ++i) weights.w.push_back(std::sin(i));
  for (std::uint32_t c = 0; c < outputs; ++c) weights.bias.push_back(std::cos(c + 2));
  return weights;
}

/// Returns the score of `row` for `output`, computed directly from the definition.
inline double naive_score(const Weights& weights, const TrainingRows& rows, std::uint64_t row,
                          std::uint32_t output = 0) {
  double score = 0;
  for (std::size_t i = 0; i < rows.features(row).size(); ++i) {
    score += static_cast<double>(rows.values(row)[i]) *
             weights.w[rows.features(row)[i] * weights.output_count() + output];
  }
  return score + weights.bias[output];
}

}  // namespace hogwild::sgd
