#pragma once

// sgd/job/local/ runs the worker threads, and trains a model on one machine without a cluster.
//
//   train()        trains a model for a planned job, by running SGD and then the refinement
//   LocalTrainer   runs the SGD epochs
//   WorkerPool     runs one thread per Worker; used both by nodes and by LocalTrainer
//
// The owner of a pool pushes row ranges into a queue. Each worker pops ranges, trains its local
// copy of the model, and adds its gradients to a pending delta. A node broadcasts that delta to its
// peers, whereas LocalTrainer adds it straight to its own sums.
//
// tests/sgd/job/local/train_test.cpp is an end-to-end example, from an input file to a prediction.

#include <exception>
#include <expected>
#include <memory>
#include <span>
#include <vector>

#include "sgd/job/local/local_trainer.hpp"
#include "sgd/job/stages/export_model.hpp"
#include "sgd/job/stages/job_rows.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::sgd {

/// Specifies whether train() should stop early and return the model trained so far.
enum class Interrupt : std::uint8_t {
  kNone,
  kAfterMetrics,  ///< Allows one more pass, to evaluate the model on the training rows.
  kAtOnce,
};

/// Receives progress reports from train(), and can interrupt training. The default implementation
/// ignores the reports and never interrupts.
class TrainingObserver {
 public:
  virtual ~TrainingObserver() = default;

  /// Returns whether training should stop early. Polled by all threads.
  [[nodiscard]] virtual Interrupt check_interrupt() const { return Interrupt::kNone; }
  /// Called after each evaluation, with all evaluations so far.
  virtual void on_evaluation(std::span<const HistoryPoint> /*history*/) {}
  /// Called from the catch block that handles `error`. If this function returns instead of
  /// rethrowing, all later calls to check_interrupt() must request an interrupt.
  virtual void on_failure(const std::exception& /*error*/) { throw; }
};

/// The machine resources that train() may use.
struct TrainingResources {
  unsigned threads = 1;  ///< The threads of the evaluations and of the refinement.
  unsigned workers = 1;  ///< The threads of SGD; see choose_worker_count().
  InstructionSet instructions = best_instruction_set();
  WorkerSetup set_up_worker{};
  /// The available memory. The refinement is skipped if it needs more than this.
  std::uint64_t memory_bytes = UINT64_MAX;
  ClockReader read_clock{};  ///< Used for --max-time and history timestamps.
  ProgressMeter* progress = nullptr;
};

/// The result of train().
struct TrainedModel {
  /// The trained model. to_linear_model() converts it to the units of the input.
  ModelState state{};
  /// The job's update rule, kept because recomputing it takes O(features) time.
  UpdateRule rule{};
  EvaluationReport evaluation{};        ///< The final evaluation; see derive_outcome().
  std::vector<HistoryPoint> history{};  ///< All evaluations, oldest first.
  LocalProgress progress{};
  StopReason stop_reason = StopReason::kEpochs;
};

/// Trains a model on the encoded `rows`, as specified by `spec` (the result of plan_job()). Blocks
/// until training ends. If the gradients overflow, or if training is interrupted before the first
/// update, no model is produced and only the progress is returned.
[[nodiscard]] std::expected<TrainedModel, LocalProgress> train(const RunSpec& spec,
                                                               const JobRows& rows,
                                                               const TrainingResources& resources,
                                                               TrainingObserver& observer);

}  // namespace hogwild::sgd
