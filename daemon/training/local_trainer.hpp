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
  bool is_over = false;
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
  LocalTrainer(const sgd::TrainingRows& rows, sgd::RowSpan left_out, sgd::Rule rule,
               LocalLimits limits, std::uint64_t seed, const sgd::Kernels& kernels,
               unsigned threads, Pinning pinning, const sgd::SumsImage* initial = nullptr);

  /// Trains to the next epoch that is worth a look, or to the limit: through one epoch, or, of
  /// small sets, which need hundreds, to the next sgd::next_mark(). REQUIRES: it is not over.
  LocalProgress train_on();
  /// The state now. REQUIRES: train_on() is not running.
  [[nodiscard]] sgd::SumsImage image() const { return published_.image(); }
  [[nodiscard]] const sgd::Rule& rule() const { return rule_; }

 private:
  [[nodiscard]] std::uint64_t next_look() const;
  void fill_queue(std::uint64_t epoch);
  void run_workers();
  [[nodiscard]] bool is_over() const;
  /// Whether a clock or a user ends it.
  [[nodiscard]] bool must_end() const;
  [[nodiscard]] std::chrono::duration<double> seconds_left() const;
  void push(sgd::RowRange range);

  sgd::RowSpan left_out_;
  std::uint64_t row_count_;  ///< that are trained on
  bool is_small_;
  sgd::Rule rule_;
  LocalLimits limits_;
  std::uint64_t most_updates_;
  sgd::BlockPlan plan_;
  sgd::PublishedSums published_;
  sgd::OwnWork own_;
  sgd::RowQueue queue_;
  sgd::Pace pace_;
  std::uint64_t pushed_updates_ = 0;
  double train_s_ = 0;
  std::optional<WorkerPool> pool_;  ///< until training is over
};

}  // namespace hogwild::daemon
