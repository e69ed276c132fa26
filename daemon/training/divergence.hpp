#pragma once

#include <cstdint>

#include "daemon/training/training_data.hpp"
#include "sgd/learn/model.hpp"
#include "sgd/replica/history.hpp"
#include "sgd/replica/run_info.hpp"

/// The check that keeps `train` and nodes from reporting a diverged model as a success.
/// See docs/results.md, "A diverged model".
namespace hogwild::daemon {

/// The mean loss of a model on the training rows that this process holds.
struct TrainingLoss {
  double mean = sgd::kUnknown;
  std::uint64_t rows = 0;  ///< Fewer than the run has with --shard and --split; may be 0.
};

/// Measures `weights` on `rows`, without the rows that are held back for calibration or that
/// --split has not read. Takes one pass over the rows.
[[nodiscard]] TrainingLoss measure_training_loss(const sgd::Weights& weights,
                                                 const sgd::RunSpec& spec, const sgd::UpdateRule& rule,
                                                 const sgd::TrainingRows& rows, unsigned threads);

/// The model that a run writes.
struct FinalModel {
  const sgd::Weights& weights;
  std::uint64_t updates = 0;  ///< The updates that made it, on all nodes together.
  TrainingLoss loss{};
};

/// Returns true if the objective of `model` is not finite, or more than twice that of both the zero
/// model and the model of --init. The second test is skipped for short runs, and if the loss was
/// measured on no rows.
///
/// Takes one pass over the labels. The model of --init is evaluated only if the comparison with the
/// zero model fails.
/// REQUIRES: if model.loss.rows > 0, `data` has the training rows that the loss was measured on.
[[nodiscard]] bool has_diverged(const FinalModel& model, const sgd::RunSpec& spec,
                                const sgd::UpdateRule& rule, const TrainingData* data, unsigned threads);

}  // namespace hogwild::daemon
