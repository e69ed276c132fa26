#pragma once

#include <optional>

#include "daemon/load/training_data.hpp"
#include "daemon/training/local_trainer.hpp"

// Models that are trained without some of the rows, so that those rows can judge them.
namespace hogwild::daemon {

/// Returns fold `index` of `folds` consecutive, nearly equal ranges of `rows` shuffled rows.
[[nodiscard]] constexpr sgd::RowSpan fold_rows(std::uint64_t rows, unsigned folds, unsigned index) {
  return {rows * index / folds, rows * (index + 1) / folds};
}

/// Trains the run `spec` on the training rows of `data` without those in `excluded`, including its
/// exact finish. It uses one thread, and is reproducible. Returns nullopt if training overflowed.
[[nodiscard]] std::optional<sgd::Weights> train_without(const TrainingData& data,
                                                        const sgd::RunSpec& spec,
                                                        sgd::RowSpan excluded,
                                                        const LocalLimits& limits,
                                                        const sgd::Kernels& kernels);

/// Returns the sigmoids that turn the scores of `weights`, the final model of `spec`, into
/// probabilities, or none if the run does not calibrate. They are fitted to the reserved rows.
/// Small data reserve none, and use the scores of five-fold cross-validation instead, as LIBSVM
/// does. REQUIRES: `data` has all training rows.
[[nodiscard]] sgd::Sigmoids calibrate(const TrainingData& data, const sgd::RunSpec& spec,
                                      const sgd::Weights& weights, unsigned threads);

}  // namespace hogwild::daemon
