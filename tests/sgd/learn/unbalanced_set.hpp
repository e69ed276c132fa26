#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <random>
#include <utility>
#include <vector>

#include "tests/sgd/learn/toy_rows.hpp"

namespace hogwild::sgd {

/// Generates 20,000 binary rows that resemble LIBSVM's w8a. Each has 12 of 300 features, of which a
/// few are frequent and most are rare. About one row in 30 is positive.
inline TrainingSet make_unbalanced_set() {
  constexpr std::uint32_t kRows = 20'000;
  constexpr std::uint32_t kFeatures = 300;
  constexpr std::uint32_t kPerRow = 12;
  std::mt19937 random(8);
  const auto uniform = [&random] { return static_cast<double>(random()) / 0x1p32; };
  std::vector<double> hidden(kFeatures);
  for (double& h : hidden) h = 4 * uniform() - 2;
  std::vector<Entries> rows(kRows);
  std::vector<float> targets;
  const float value = 1.0F / std::sqrt(static_cast<float>(kPerRow));
  for (std::uint32_t row = 0; row < kRows; ++row) {
    double score = uniform() + uniform() - 12.0;
    // Picks one feature from each group of 25, with a strong bias towards the first ones.
    for (std::uint32_t i = 0; i < kPerRow; ++i) {
      const auto feature = static_cast<std::uint32_t>(25 * (i + std::pow(uniform(), 4)));
      rows[row].emplace_back(feature, value);
      score += hidden[feature] + 0.5;
    }
    targets.push_back(score > 0 ? 1.0F : -1.0F);
  }
  return make_training_set(rows, std::move(targets), kFeatures);
}

/// Returns make_unbalanced_set(), which is computed once.
inline const TrainingSet& unbalanced_set() {
  static const TrainingSet set = make_unbalanced_set();
  return set;
}

}  // namespace hogwild::sgd
