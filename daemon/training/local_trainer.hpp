#pragma once

// daemon/training/ runs the worker threads, and trains a model on one machine without a cluster.
//
//   WorkerPool        one thread per sgd::Worker; used both by nodes and by LocalTrainer
//   LocalTrainer      the training loop of `hogwild train`
//
// The rows come from daemon/load/. The owner of a pool pushes row ranges into a queue. Each worker
// pops ranges, trains its local copy of the model, and adds its gradients to a pending delta. A
// node broadcasts that delta to its peers, whereas LocalTrainer adds it straight to its own sums.
// The weights are computed from a snapshot of the sums.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "daemon/load/training_data.hpp"
#include "daemon/os/cpu_limits.hpp"
#include "daemon/training/worker_pool.hpp"
#include "sgd/sampling/block_sampler.hpp"

namespace hogwild::daemon {

/// The progress of a LocalTrainer after a call of train_to_next_evaluation().
struct LocalProgress {
  double train_s = 0;          ///< The wall time since the trainer was created.
  std::uint64_t updates = 0;   ///< Total rows trained on.
  std::uint64_t nonzeros = 0;  ///< Total nonzero values in those rows.
  bool is_done = false;        ///< True if training has ended, for any reason.
  /// True if training ended because the accumulated gradients overflowed.
  bool has_overflowed = false;
};

/// Trains a model on one machine, with the same worker threads as a node but without a cluster.
/// Call train_to_next_evaluation() until it reports is_done, and evaluate snapshot() in between.
///
/// No worker runs between two calls, so snapshots are exact. With one thread and the same
/// instruction set, the same seed gives the same model, bit for bit. Not thread-safe.
class LocalTrainer {
 public:
  /// Prepares to train on `rows`, with the seed and the limits of `spec`. `rule` computes the
  /// weights
  /// from the accumulated gradients, and `kernels` are the inner loops for this CPU. Training ends
  /// soon after `is_interrupted` becomes true. All arguments but `rule` must outlive the trainer.
  LocalTrainer(const sgd::TrainingRows& rows, sgd::UpdateRule rule, const sgd::RunSpec& spec,
               const sgd::Kernels& kernels, unsigned threads, Pinning pinning,
               const std::atomic<bool>* is_interrupted = nullptr);

  /// Trains until the next evaluation is due or a limit is reached, and blocks meanwhile. An
  /// evaluation is due after each epoch. For small data, which get hundreds of epochs, it is due
  /// only after epochs 1, 2, 3, 4, 5, 10, 20, 50, 100 and so on.
  /// REQUIRES: no earlier call has reported is_done.
  LocalProgress train_to_next_evaluation();
  /// Returns a copy of the accumulated gradient sums, from which rule() computes the weights.
  /// REQUIRES: train_to_next_evaluation() is not running.
  [[nodiscard]] sgd::SumsSnapshot snapshot() const { return sums_->snapshot(); }
  /// Frees the memory of the workers and of the sums. Only the functions below may be called then.
  void release();
  /// Returns the rule that computes the model's weights from the accumulated gradient sums.
  [[nodiscard]] const sgd::UpdateRule& rule() const { return rule_; }

  /// Returns the wall time since the trainer was created. Any thread may call it.
  [[nodiscard]] double elapsed_s() const;
  /// Returns true once the time limit is reached. Any thread may call it.
  [[nodiscard]] bool is_out_of_time() const { return seconds_left().count() == 0; }

 private:
  [[nodiscard]] std::uint64_t next_evaluation_epoch() const;
  void fill_queue(std::uint64_t epoch);
  void run_workers();
  [[nodiscard]] bool is_done() const;
  /// Returns true if the time limit is reached or the user has interrupted training.
  [[nodiscard]] bool should_stop() const;
  [[nodiscard]] std::chrono::duration<double> seconds_left() const;

  std::uint64_t row_count_;  ///< Rows per epoch.
  bool is_small_;
  sgd::UpdateRule rule_;
  const sgd::RunSettings& settings_;
  const std::atomic<bool>* is_interrupted_;  ///< May be null.
  std::uint64_t max_updates_;
  sgd::BlockSampler sampler_;
  std::optional<sgd::SharedSums> sums_;  ///< Empty after release(), like `pending_` and `pool_`.
  std::optional<sgd::PendingDelta> pending_;
  sgd::RowQueue queue_;
  sgd::WorkerControl control_;
  std::uint64_t pushed_updates_ = 0;
  std::optional<WorkerPool> pool_;
  std::chrono::steady_clock::time_point started_at_ = std::chrono::steady_clock::now();
};

}  // namespace hogwild::daemon
