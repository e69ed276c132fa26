#pragma once

#include <cstdint>

#include "daemon/load/training_data.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/learn/rule/weights.hpp"

// The check that keeps `train` and nodes from reporting a diverged model as a success.
// See docs/results.md, "A diverged model".
namespace hogwild::daemon {

/// The mean loss of a model on the training rows that this process holds.
struct TrainingLoss {
  double mean = sgd::kUnknown;
  std::uint64_t rows = 0;  ///< The rows measured; with --shard or --split only a subset, maybe 0.
};

/// Returns the mean loss of `weights` on the training rows, in one pass over them. Skips rows that
/// are reserved for calibration, and segments that --split has not read on this node.
[[nodiscard]] TrainingLoss measure_training_loss(const sgd::Weights& weights,
                                                 const sgd::RunSpec& spec,
                                                 const sgd::UpdateRule& rule,
                                                 const sgd::TrainingRows& rows, unsigned threads);

/// The model at the end of a run, with the facts that has_diverged() needs about it.
struct FinalModel {
  const sgd::Weights& weights;
  std::uint64_t updates = 0;  ///< The updates it was trained with, on all nodes together.
  TrainingLoss loss{};
};

/// Returns true if the objective of `model` is not finite, or is more than twice that of both the
/// zero model and the --init model. The second test is skipped for short runs, and if the loss was
/// measured on no rows.
///
/// Takes one pass over the labels. The --init model is evaluated only if the comparison with the
/// zero model fails.
/// REQUIRES: if model.loss.rows > 0, `data` has the training rows that the loss was measured on.
[[nodiscard]] bool has_diverged(const FinalModel& model, const sgd::RunSpec& spec,
                                const sgd::UpdateRule& rule, const TrainingData* data,
                                unsigned threads);

}  // namespace hogwild::daemon
