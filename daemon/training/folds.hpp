#pragma once

#include <optional>

#include "daemon/load/training_data.hpp"
#include "daemon/training/local_trainer.hpp"
#include "sgd/job/stages/conclusion.hpp"

// Models that are trained without some of the rows, so that those rows can judge them.
namespace hogwild::daemon {

/// Trains the run `spec` on the training rows of `data` without those in `excluded`, including its
/// exact finish. It uses one thread, and is reproducible. Returns nullopt if training overflowed.
[[nodiscard]] std::optional<sgd::Weights> train_without(const TrainingData& data,
                                                        const sgd::RunSpec& spec,
                                                        sgd::RowSpan excluded,
                                                        const LocalLimits& limits,
                                                        const sgd::Kernels& kernels);

/// Returns the trainer with which the run `spec` calibrates its probabilities. Its models do not
/// depend on the CPU. `data` and `spec` must outlive it.
[[nodiscard]] sgd::FoldTrainer make_fold_trainer(const TrainingData& data,
                                                 const sgd::RunSpec& spec);

}  // namespace hogwild::daemon
