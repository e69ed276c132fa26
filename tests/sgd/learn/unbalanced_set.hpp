#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <random>
#include <utility>
#include <vector>

#include "sgd/data/source.hpp"
#include "tests/sgd/learn/toy_rows.hpp"

namespace hogwild::sgd {

/// 20,000 rows of zeros and ones as in w8a: 12 of 300 features a row, a few frequent and most rare,
/// and one row in about 30 is positive.
inline TrainingSet made_like_w8a() {
  constexpr std::uint32_t kRows = 20'000;
  constexpr std::uint32_t kFeatures = 300;
  constexpr std::uint32_t kPerRow = 12;
  std::mt19937 random(8);
  const auto uniform = [&random] { return static_cast<double>(random()) / 0x1p32; };
  std::vector<double> hidden(kFeatures);
  for (double& h : hidden) h = 4 * uniform() - 2;
  std::vector<Entries> rows(kRows);
  std::vector<float> signs;
  const float value = 1.0F / std::sqrt(static_cast<float>(kPerRow));
  for (std::uint32_t row = 0; row < kRows; ++row) {
    double score = uniform() + uniform() - 12.0;
    // One feature of each group of 25, its first ones far more often.
    for (std::uint32_t i = 0; i < kPerRow; ++i) {
      const auto feature = static_cast<std::uint32_t>(25 * (i + std::pow(uniform(), 4)));
      rows[row].emplace_back(feature, value);
      score += hidden[feature] + 0.5;
    }
    signs.push_back(score > 0 ? 1.0F : -1.0F);
  }
  return set_of(rows, std::move(signs), kFeatures);
}

/// w8a itself where the project's data lies beside the source tree, else made_like_w8a().
inline const TrainingSet& unbalanced_set() {
  static const TrainingSet set = [] {
    for (const char* const path : {"../shared/data/w8a.gz", "../../shared/data/w8a.gz"}) {
      if (std::filesystem::exists(path)) return *load_training(*parse_data_source(path), 1);
    }
    return made_like_w8a();
  }();
  return set;
}

}  // namespace hogwild::sgd
