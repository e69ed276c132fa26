#pragma once

// sgd/train/ runs the worker threads, and trains a model on one machine without a cluster.
//
//   train()        takes a planned job from its rows to its model: SGD, and then the refinement
//   LocalTrainer   the epochs of SGD
//   WorkerPool     one thread per Worker; used both by nodes and by LocalTrainer
//
// The owner of a pool pushes row ranges into a queue. Each worker pops ranges, trains its local
// copy of the model, and adds its gradients to a pending delta. A node broadcasts that delta to its
// peers, whereas LocalTrainer adds it straight to its own sums.
//
// tests/sgd/train/train_test.cpp shows the whole way from a file to a prediction.

#include <exception>
#include <expected>
#include <memory>
#include <span>
#include <vector>

#include "sgd/job/stages/export_model.hpp"
#include "sgd/job/stages/job_rows.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/train/local_trainer.hpp"

namespace hogwild::sgd {

/// Says whether train() should end early, with the model so far.
enum class Interrupt : std::uint8_t {
  kNone,
  kAfterMetrics,  ///< It may make one more pass, to measure that model on the training rows.
  kAtOnce,
};

/// Follows train(), and may interrupt it. The default does neither.
class TrainingObserver {
 public:
  virtual ~TrainingObserver() = default;

  /// Is polled by all threads.
  [[nodiscard]] virtual Interrupt check_interrupt() const { return Interrupt::kNone; }
  /// Is called after each evaluation, with all evaluations so far.
  virtual void on_evaluation(std::span<const HistoryPoint> /*history*/) {}
  /// Is called while `error` is being handled. If it returns, check_interrupt() must interrupt.
  virtual void on_failure(const std::exception& /*error*/) { throw; }
};

/// The part of the machine that train() may use.
struct TrainingResources {
  unsigned threads = 1;  ///< SGD may use fewer; see choose_worker_count().
  InstructionSet instructions = best_instruction_set();
  WorkerSetup set_up_worker{};
  std::uint64_t memory_bytes = UINT64_MAX;  ///< The refinement is skipped if it needs more.
  ClockReader read_clock{};                 ///< For --max-time, and for the times in the history.
  ProgressMeter* progress = nullptr;
};

/// The result of train().
struct TrainedModel {
  ModelState state{};             ///< to_linear_model() converts it to the units of the input.
  UpdateRule rule{};              ///< The job's rule, which would take O(features) to derive again.
  EvaluationReport evaluation{};  ///< The final evaluation; see derive_outcome().
  std::vector<HistoryPoint> history{};  ///< All evaluations, oldest first.
  LocalProgress progress{};
  StopReason stop_reason = StopReason::kEpochs;
};

/// Trains the job `spec`, which comes from plan_job(), on its encoded `rows`. Blocks until it ends.
/// If the gradients overflow, or an interrupt comes before the first update, there is no model, and
/// it returns only the progress.
[[nodiscard]] std::expected<TrainedModel, LocalProgress> train(const RunSpec& spec,
                                                               const JobRows& rows,
                                                               const TrainingResources& resources,
                                                               TrainingObserver& observer);

}  // namespace hogwild::sgd
