#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "daemon/host/cpu_allowance.hpp"
#include "daemon/training/training_data.hpp"
#include "daemon/training/worker_pool.hpp"
#include "sgd/replica/block_plan.hpp"

namespace hogwild::daemon {

/// When training on one machine ends: the first that is reached.
struct LocalLimits {
  double epochs = 0;          ///< 0: none
  std::uint64_t updates = 0;  ///< 0: none
  double max_time_s = 0;      ///< of training; 0: none
  /// Ends training when it becomes true. May be null.
  const std::atomic<bool>* is_interrupted = nullptr;
};

/// What was done so far, and how the last call of train_on() went.
struct LocalProgress {
  double train_s = 0;  ///< training time so far, evaluations left out
  std::uint64_t updates = 0;
  std::uint64_t nonzeros = 0;
  double train_loss = 0;  ///< mean loss of the call's examples before their own update
  bool is_done = false;
  bool has_overflowed = false;  ///< it ended early: numbers left their range
};

/// Trains on one machine, with the workers of a node, but without a cluster.
///
/// No worker runs between two calls of train_on(), so the state is exact during an evaluation. With
/// one thread and one instruction path, the same seed gives the same bits.
class LocalTrainer {
 public:
  /// Rows of `left_out` are not trained on; an epoch is a pass over the others.
  /// `initial`: the state to start from; null: zeros.
  /// REQUIRES: one row at least that is not left out.
  LocalTrainer(const sgd::TrainingRows& rows, sgd::RowSpan excluded, sgd::UpdateRule rule,
               LocalLimits limits, std::uint64_t seed, const sgd::Kernels& kernels,
               unsigned threads, Pinning pinning, const sgd::SumsSnapshot* initial = nullptr);

  /// Trains to the next epoch that is worth a look, or to the limit: through one epoch, or, of
  /// small sets, which need hundreds, to the next sgd::next_mark(). REQUIRES: it is not over.
  LocalProgress train_to_next_evaluation();
  /// The state now. REQUIRES: train_on() is not running.
  [[nodiscard]] sgd::SumsSnapshot snapshot() const { return sums_.snapshot(); }
  [[nodiscard]] const sgd::UpdateRule& rule() const { return rule_; }

 private:
  [[nodiscard]] std::uint64_t next_evaluation_epoch() const;
  void fill_queue(std::uint64_t epoch);
  void run_workers();
  [[nodiscard]] bool is_done() const;
  /// Whether a clock or a user ends it.
  [[nodiscard]] bool should_stop() const;
  [[nodiscard]] std::chrono::duration<double> seconds_left() const;
  void push(sgd::RowRange range);

  sgd::RowSpan excluded_;
  std::uint64_t row_count_;  ///< that are trained on
  bool is_small_;
  sgd::UpdateRule rule_;
  LocalLimits limits_;
  std::uint64_t max_updates_;
  sgd::BlockSampler sampler_;
  sgd::SharedSums sums_;
  sgd::PendingDelta pending_;
  sgd::RowQueue queue_;
  sgd::WorkerControl control_;
  std::uint64_t pushed_updates_ = 0;
  double train_s_ = 0;
  std::optional<WorkerPool> pool_;  ///< until training is over
};

}  // namespace hogwild::daemon
