#pragma once

#include <algorithm>
#include <bit>
#include <cassert>
#include <cstdint>
#include <random>
#include <vector>

#include "sgd/data/training/training_rows.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/evaluate.hpp"
#include "sgd/run/messages/outbox.hpp"

namespace hogwild::sim {

/// A generated two-class data set that resembles short texts, for simulations with real learning.
///
/// Feature frequencies follow Zipf's law. Odd features indicate the positive class and even
/// features the negative class, except for the most frequent features, which act as stop words. A
/// third of the rows are positive. As in real text, stop words and class imbalance correlate the
/// gradients, so too many updates from a stale state overshoot.
/// The rows depend only on the dimensions, so runs with different seeds are comparable.
class SimData {
 public:
  static constexpr std::uint64_t kTestRows = 2'000;
  static constexpr std::size_t kRowEntries = 16;
  static constexpr float kValue = 0.25F;  ///< The value of every entry, which gives rows unit norm.

  /// REQUIRES: features >= 2 * kRowEntries.
  SimData(std::uint64_t rows, std::uint32_t features)
      : train_(generate(rows, features, 1)), test_(generate(kTestRows, features, 2)) {
    std::vector<double> mean_square(features);
    for (const std::uint32_t feature : train_.sparse().all_features()) {
      mean_square[feature] += static_cast<double>(kValue * kValue) / static_cast<double>(rows);
    }
    preconditioner_ = sgd::compute_preconditioner(mean_square, rows);
  }

  [[nodiscard]] const sgd::TrainingRows& train() const { return train_; }
  /// Returns the step scale of each feature, for the run's constants.
  [[nodiscard]] const std::vector<float>& preconditioner() const { return preconditioner_; }

  /// Returns the test loss, the test accuracy and the training objective of a state. The objective
  /// takes a pass over the training rows, so it is computed only if `with_objective` is true.
  [[nodiscard]] sgd::EvaluationReport evaluate(const sgd::SumsSnapshot& state,
                                               const sgd::UpdateRule& rule,
                                               bool with_objective) const {
    const sgd::Weights weights = sgd::compute_weights(state, rule);
    const sgd::Evaluation test = sgd::evaluate(weights, test_, rule.loss, 1);
    sgd::EvaluationReport report{.test_loss = test.mean_loss, .test_accuracy = test.accuracy()};
    if (with_objective) {
      const double loss = sgd::evaluate(weights, train_, rule.loss, 1).mean_loss;
      report.objective = sgd::objective(weights, rule, loss);
    }
    return report;
  }

 private:
  // Uses only integer arithmetic, so that the data are identical on all platforms.
  static sgd::TrainingRows generate(std::uint64_t count, std::uint32_t features,
                                    std::uint64_t seed) {
    constexpr std::uint64_t kMislabelOneIn = 50;
    constexpr std::uint32_t kStopWords = 8;
    assert(features >= 2 * kRowEntries);
    std::mt19937_64 random(seed);
    const auto octaves = static_cast<std::uint64_t>(std::bit_width(features - 1));
    sgd::CsrMatrix rows(count, count * kRowEntries);
    std::ranges::fill(rows.all_values(), kValue);
    std::vector<float> targets;
    for (std::uint64_t row = 0; row < count; ++row) {
      rows.starts()[row + 1] = (row + 1) * kRowEntries;
      const auto entries = rows.all_features().subspan(row * kRowEntries, kRowEntries);
      const bool is_positive = random() % 3 == 0;
      for (std::size_t size = 0; size < kRowEntries;) {
        const std::uint64_t end = std::min<std::uint64_t>(features, 2U << random() % octaves);
        auto feature = static_cast<std::uint32_t>(random() % end);
        const bool is_informative = feature >= kStopWords && random() % 2 == 0;
        if (is_informative) feature = (feature & ~1U) | (is_positive ? 1U : 0U);
        if (feature >= features || std::ranges::count(entries.first(size), feature) > 0) continue;
        entries[size++] = feature;
      }
      std::ranges::sort(entries);
      const bool is_mislabeled = random() % kMislabelOneIn == 0;
      targets.push_back(is_positive != is_mislabeled ? 1.0F : -1.0F);
    }
    return {std::move(rows), std::move(targets), features};
  }

  sgd::TrainingRows train_;
  sgd::TrainingRows test_;
  std::vector<float> preconditioner_;
};

}  // namespace hogwild::sim
