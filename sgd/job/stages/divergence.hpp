#pragma once

#include <cstdint>

#include "sgd/job/run_spec.hpp"
#include "sgd/job/stages/job_rows.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/learn/rule/weights.hpp"

// The check that keeps `train` and nodes from reporting a diverged model as a success.
// See docs/results.md, "A diverged model".
namespace hogwild::sgd {

/// The mean loss of a model on the training rows that this process holds.
struct TrainingLoss {
  double mean = kUnknown;
  std::uint64_t rows = 0;  ///< The rows measured; with --shard or --split only a subset.
};

/// Returns the mean loss of `weights` on the training rows, in one pass over them. `spec` and
/// `rule` are the description and the update rule of the run that produced the weights. Skips rows
/// that are reserved for calibrating probabilities, and parts of the files that this node has not
/// read under --split. If it has read none, the first part is read now.
[[nodiscard]] TrainingLoss measure_training_loss(const Weights& weights, const RunSpec& spec,
                                                 const UpdateRule& rule, const TrainingRows& rows,
                                                 unsigned threads);

/// The model at the end of a run, with the facts that has_diverged() needs about it.
struct FinalModel {
  const Weights& weights;
  /// The number of rows that it was trained on, on all nodes together, counting repeats.
  std::uint64_t updates = 0;
  TrainingLoss loss{};
};

/// Returns true if training has diverged: the objective (training loss plus regularization) of
/// `model` is not finite, or is more than twice that of both the all-zero model and the --init
/// model. The second test is skipped for short runs, and if the loss was measured on no rows.
/// `spec` and `rule` are the description and the update rule of the run.
///
/// Takes one pass over the labels. The --init model is evaluated only if the comparison with the
/// zero model fails.
/// REQUIRES: if model.loss.rows > 0, `data` has the training rows that the loss was measured on.
[[nodiscard]] bool has_diverged(const FinalModel& model, const RunSpec& spec,
                                const UpdateRule& rule, const JobRows& data, unsigned threads);

}  // namespace hogwild::sgd
