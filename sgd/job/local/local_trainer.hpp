#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "sgd/job/local/worker_pool.hpp"
#include "sgd/job/sampling/block_sampler.hpp"
#include "sgd/rows/io/progress.hpp"

namespace hogwild::sgd {

/// A function that reads a steady clock, and may be called from any thread. If the function is
/// empty, the elapsed time is always zero.
using ClockReader = std::function<Instant()>;

/// The progress of a LocalTrainer after a call to train_to_next_evaluation().
struct LocalProgress {
  double train_s = 0;          ///< The wall time since the trainer was created.
  std::uint64_t updates = 0;   ///< Total rows trained on.
  std::uint64_t nonzeros = 0;  ///< Total nonzero values in the rows trained on.
  bool is_done = false;        ///< True if training has ended, for any reason.
  /// True if training ended because the accumulated gradients overflowed.
  bool has_overflowed = false;
  bool are_sums_full = false;  ///< See SharedSums::is_full().
};

/// Trains a model on one machine, with the same worker threads as a node but without a cluster.
/// Call train_to_next_evaluation() until it reports is_done, and evaluate snapshot() in between.
///
/// No workers run between calls, so snapshots are exact. With one thread and the same instruction
/// set, the same seed produces a bit-identical model.
/// Thread safety: not thread-safe.
class LocalTrainer {
 public:
  /// Prepares to train on `rows`, using the seed and limits in `spec`. `rule` computes the weights
  /// from the accumulated gradients, and `kernels` are the inner loops for this CPU. Training ends
  /// soon after `is_interrupted` returns true. `rows`, `spec` and `kernels` must outlive the
  /// trainer.
  LocalTrainer(const TrainingRows& rows, UpdateRule rule, const RunSpec& spec,
               const Kernels& kernels, unsigned threads, WorkerSetup set_up_worker = {},
               CancelCheck is_interrupted = {}, ClockReader read_clock = {},
               ProgressMeter* meter = nullptr);

  /// Trains, blocking the caller, until the next evaluation is due or a limit is reached. An
  /// evaluation is normally due after each epoch. Small data sets are trained for hundreds of
  /// epochs, so they are evaluated only after epochs 1, 2, 3, 4, 5, 10, 20, 50, 100 and so on.
  /// REQUIRES: no earlier call has reported is_done.
  LocalProgress train_to_next_evaluation();
  /// Returns a copy of the accumulated gradient sums, from which rule() computes the weights.
  /// REQUIRES: train_to_next_evaluation() is not running.
  [[nodiscard]] SumsSnapshot snapshot() const { return sums_->snapshot(); }
  /// Frees the memory used by the workers and the sums. Afterwards, only the functions declared
  /// below may be called.
  void release();
  /// Returns the rule that computes the model's weights from the accumulated gradient sums.
  [[nodiscard]] const UpdateRule& rule() const { return rule_; }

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
  bool is_small_;            ///< True if epochs are so short that only some are evaluated.
  UpdateRule rule_;
  const RunSpec& spec_;
  const RunSettings& settings_ = spec_.settings;
  CancelCheck is_interrupted_;  ///< Polled to detect an interrupt. May be empty.
  std::uint64_t max_updates_;
  BlockSampler sampler_;
  /// The gradient sums. release() resets this field, `pending_` and `pool_`.
  std::optional<SharedSums> sums_;
  std::optional<PendingDelta> pending_;
  RowQueue queue_;
  WorkerControl control_;
  std::uint64_t pushed_updates_ = 0;
  std::optional<WorkerPool> pool_;
  ClockReader read_clock_;
  ProgressMeter* meter_;  ///< Receives progress updates. May be null.
  Instant started_at_ = read_clock_ ? read_clock_() : Instant();
};

}  // namespace hogwild::sgd
