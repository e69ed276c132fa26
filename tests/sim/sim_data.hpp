#pragma once

#include <algorithm>
#include <bit>
#include <cassert>
#include <cstdint>
#include <optional>
#include <random>
#include <span>
#include <vector>

#include "sgd/base/mix64.hpp"
#include "sgd/data/training/training_rows.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/evaluate.hpp"
#include "sgd/run/messages/outbox.hpp"

namespace hogwild::sim {

/// The kinds of data that SimData generates.
enum class SimTask : std::uint8_t {
  /// Two classes that resemble short texts. Feature frequencies follow Zipf's law. Odd features
  /// indicate the positive class and even features the negative class, except for the most frequent
  /// features, which act as stop words. A third of the rows are positive. As in real text, stop
  /// words and class imbalance correlate the gradients, so too many updates from a stale state
  /// overshoot. It needs at least 2 * SimData::kRowEntries features.
  kText,
  /// The rows of kText, with a linear function plus noise as targets. The function explains about
  /// half of the variance.
  kNoisyRegression,
  /// Like kNoisyRegression, but the function explains about 99 % of the variance.
  kPreciseRegression,
  /// Row i is positive and has only feature i. With a large λ and no intercept, each visit adds the
  /// same gradient, so the weights show how often each row counted. It needs one feature per row.
  kOneFeaturePerRow,
};

/// A generated data set for simulations with real learning. The rows depend only on the task and
/// the dimensions, so runs with different seeds are comparable.
class SimData {
 public:
  static constexpr std::uint64_t kTestRows = 2'000;
  static constexpr std::size_t kRowEntries = 16;
  static constexpr float kValue =
      0.25F;  ///< The value of every entry, which gives texts unit norm.

  SimData(SimTask task, std::uint64_t rows, std::uint32_t features)
      : train_(generate(task, rows, features, 1)), test_(generate(task, kTestRows, features, 2)) {
    std::vector<double> mean_square(features);
    for (const std::uint32_t feature : train_.matrix().all_features()) {
      mean_square[feature] += static_cast<double>(kValue * kValue) / static_cast<double>(rows);
    }
    preconditioner_ = sgd::compute_preconditioner(mean_square, rows);
    if (is_regression(task)) target_stats_ = sgd::compute_target_stats(train_);
  }

  [[nodiscard]] const sgd::TrainingRows& train() const { return train_; }
  /// Sets the fields of a run's `constants` that depend on the values of the rows.
  void describe(sgd::RunConstants& constants) const {
    constants.preconditioner = preconditioner_;
    if (!target_stats_) return;
    constants.labels = sgd::LabelEncoding::regression();
    constants.target_stats = *target_stats_;
  }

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
  static bool is_regression(SimTask task) {
    return task == SimTask::kNoisyRegression || task == SimTask::kPreciseRegression;
  }

  static sgd::TrainingRows generate_one_feature_per_row(std::uint64_t count,
                                                        std::uint32_t features) {
    sgd::RowMatrix rows(count, count);
    std::ranges::fill(rows.all_values(), kValue);
    for (std::uint64_t row = 0; row < count; ++row) {
      rows.starts()[row + 1] = row + 1;
      rows.all_features()[row] = static_cast<std::uint32_t>(row % features);
    }
    return {std::move(rows), std::vector(count, 1.0F), features};
  }

  /// Returns the sum of a fixed weight in [−100, 100] for each feature, plus bell-shaped noise.
  static float draw_target(SimTask task, std::span<const std::uint32_t> features,
                           std::mt19937_64& random) {
    const std::uint64_t noise_range = task == SimTask::kNoisyRegression ? 400 : 40;
    std::int64_t sum = 0;
    for (const std::uint32_t feature : features)
      sum += static_cast<std::int64_t>(sgd::mix64(feature) % 201) - 100;
    for (int i = 0; i < 4; ++i) sum += static_cast<std::int64_t>(random() % noise_range);
    return static_cast<float>(sum) / 64;
  }

  // Uses only exact arithmetic, so that the data are identical on all platforms.
  static sgd::TrainingRows generate(SimTask task, std::uint64_t count, std::uint32_t features,
                                    std::uint64_t seed) {
    if (task == SimTask::kOneFeaturePerRow) return generate_one_feature_per_row(count, features);
    constexpr std::uint64_t kMislabelOneIn = 50;
    constexpr std::uint32_t kStopWords = 8;
    assert(features >= 2 * kRowEntries);
    std::mt19937_64 random(seed);
    const auto octaves = static_cast<std::uint64_t>(std::bit_width(features - 1));
    sgd::RowMatrix rows(count, count * kRowEntries);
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
      const float label = is_positive != is_mislabeled ? 1.0F : -1.0F;
      targets.push_back(is_regression(task) ? draw_target(task, entries, random) : label);
    }
    return {std::move(rows), std::move(targets), features};
  }

  sgd::TrainingRows train_;
  sgd::TrainingRows test_;
  std::vector<float> preconditioner_;
  std::optional<sgd::TargetStats> target_stats_;  ///< Set only for regression.
};

}  // namespace hogwild::sim
