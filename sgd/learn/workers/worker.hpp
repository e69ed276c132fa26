#pragma once

// sgd/learn/workers/ contains the training loop of a worker thread, and the objects that a node's
// workers share with its network thread. The threads themselves are created elsewhere.
//
//     network thread ──> RowQueue (async) or RoundBarrier (sync) ──> Worker
//                                                                      │ trains
//     SharedSums ─────────────────── rebuilds ───────────────────> LocalModel
//         ^                                                            │ merges
//         └── network thread (also sends deltas to peers) <──── PendingDelta
//
// Each Worker trains on a window of rows in its own LocalModel. It then performs an
// exchange: it merges its gradients as integers into the node's PendingDelta, and rebuilds the
// local model from the SharedSums. The network thread drains the PendingDelta into the SharedSums,
// and also adds the deltas received from other nodes. All of these steps are lock-free
// (atomic_tiles.hpp).
//
// For a wide model, each exchange includes all frequent features but only the next slice of the
// rare features. The slice size is proportional to the number of rows trained since the last
// exchange, so the cost of an epoch is O(rows + weights) rather than O(rows × weights).
//
// A worker cannot see the concurrent updates of other workers. It approximates them by multiplying
// the gradients that it can see by a factor called the look-ahead. There are two look-aheads. The
// example values below are for 3 identical nodes with 4 workers each:
//
//   The node's look-ahead, s_cluster = 3, is the ratio of the cluster's training rate to the
//   node's, plus an allowance for latency. It scales the node's PendingDelta. The network thread
//   writes it to WorkerControl::lookahead. Each worker copies it to `node_lookahead_` and passes it
//   on as `cluster_lookahead`. Synchronous rounds pass 0 instead, to ignore the PendingDelta.
//
//   The worker's look-ahead, s = 12, is s_cluster times the number of workers on the node. It
//   scales the worker's unmerged gradients. It appears as `lookahead` in WindowParams,
//   ExchangeFactors and TileExchange, and `built_lookahead` is its value in the previous window.
//
// Both look-aheads are reduced for features that are rare on the other nodes
// (sgd/job/feature_overlap.hpp).
//
// WorkerControl also carries the workers' requests for rows. WorkerContext bundles the references
// to all shared objects.
//
// The loop over the rows is in sgd/learn/kernels/sgd_loop.hpp. See sgd/learn/kernels/kernels.hpp
// for the symbols, and docs/internals/algorithm.md, "The worker".

#include <atomic>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/update_rule.hpp"
#include "sgd/learn/workers/local_model.hpp"
#include "sgd/learn/workers/pending_delta.hpp"
#include "sgd/learn/workers/round_barrier.hpp"
#include "sgd/learn/workers/row_queue.hpp"
#include "sgd/learn/workers/worker_control.hpp"
#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::sgd {

/// Returns the design effect mean(w²)/mean(w)² of the sample weights w (Kish 1965), at most 32.
///
/// Uneven weights inflate the squared-gradient sum by this factor, compared with repeated rows.
/// Workers divide the sum by this factor so that steps do not become too small. The factor is
/// capped because a few very heavily weighted rows do require smaller steps.
[[nodiscard]] double compute_design_effect(const RowLabels& labels);

/// References to the objects that all workers of a node share.
/// The objects must outlive the workers.
struct WorkerContext {
  const TrainingRows& rows;
  const UpdateRule& rule;
  const SharedSums& shared;
  PendingDelta& pending;
  RowQueue& queue;
  WorkerControl& control;
  const Kernels& kernels;
  std::uint32_t workers = 1;  ///< The number of worker threads on this node.
  /// In synchronous mode, workers take their rows from this barrier instead of `queue`. Null in
  /// asynchronous mode.
  RoundBarrier* barrier = nullptr;
  /// The overlap of each feature, from 0 to 1. It measures how common the feature is on the other
  /// nodes compared with this node; see measure_feature_overlap(). If empty, all overlaps are 1.
  /// Must be empty if an L1 penalty is used.
  std::span<const float> overlap{};
};

/// Runs the training loop of one thread: dual averaging with a look-ahead
/// (docs/internals/algorithm.md).
///
/// In asynchronous mode, the worker takes rows from the RowQueue and trains its LocalModel on them.
/// After each window of rows, it merges its gradients into the node's PendingDelta and rebuilds the
/// local model from the SharedSums. In synchronous mode, it does so once per round. The result then
/// depends only on the committed state and its rows, and not on timing.
///
/// Thread safety: any thread may call nonzeros(). All other calls must come from a single thread.
/// Sources: asynchronous dual averaging (Duchi, Jordan and McMahan 2013). The look-ahead is the
/// factor σ′ of CoCoA+ (Ma et al. 2015).
class Worker {
 public:
  /// Creates the worker with the given `index`, using the shared objects in `context`. The index
  /// determines the position at which the worker starts merging weights, so that workers rarely
  /// change the same tile at the same time.
  /// REQUIRES: index < context.workers.
  Worker(const WorkerContext& context, std::uint32_t index);

  /// Trains until the queue or the barrier signals the end of the work, or until a value overflows.
  /// Unless there was an overflow, merges all remaining gradients before returning. May be called
  /// more than once.
  void run();

  // The individual steps of run(). The simulator calls them directly, because it supplies the rows
  // itself and never blocks.
  /// Trains this worker's private model on `rows`, without sharing the gradients yet.
  /// REQUIRES: end_window() or begin_round() has been called.
  void train_rows(RowRange rows) {
    rows_ = rows;
    train(rows.count);
  }
  /// Returns true if the current window is full, that is, if an asynchronous run would merge this
  /// worker's gradients now.
  [[nodiscard]] bool is_window_full() const { return stats_.updates >= window_size(); }
  /// Merges the new gradients into the node's PendingDelta, and rebuilds the local model. For a
  /// wide model, only the next slice of the rare weights is included.
  void end_window();
  /// Starts a synchronous round. The weights that were merged in the previous round are rebuilt
  /// from the committed state.
  void begin_round();
  /// Ends a synchronous round by merging its gradients, like end_window().
  void end_round();
  /// Merges all gradients that are still in the local model, unless a value has overflowed.
  void merge_remaining();

  /// Returns the number of nonzero feature values trained on so far. Any thread may call it.
  [[nodiscard]] std::uint64_t nonzeros() const { return nonzeros_.load(std::memory_order_relaxed); }

 private:
  /// Rounding remainders of one output's scalar cells, carried over to the next merge.
  struct Remainders {
    double gradient_norm = 0.0;
    double loss = 0.0;
    double errors = 0.0;
    double bias = 0.0;
  };

  /// This worker's estimate of the cluster-wide gradient norm and intercept of one output.
  struct OutputEstimate {
    double gradient_norm;
    double bias;
  };

  void run_windows();
  void fill_window(std::uint64_t size);
  void run_rounds();
  void sit_out_rounds();
  [[nodiscard]] std::uint64_t window_size() const;
  [[nodiscard]] bool take_rows();
  void train(std::uint32_t count);
  [[nodiscard]] double count_new_cluster_updates() const;
  [[nodiscard]] double choose_slice_size() const;
  [[nodiscard]] bool may_be_last_round() const;
  void exchange_next_slice(double size);
  void exchange();
  void update_lookahead();
  [[nodiscard]] double estimate_scalar(std::uint32_t cell, float cluster_lookahead) const;
  [[nodiscard]] OutputEstimate estimate_output(std::uint32_t output) const;
  [[nodiscard]] float bias_step(double gradient_norm) const;
  void merge_scalars();
  void merge_norm_and_bias(std::uint32_t output, double squared_gradients);
  void merge_scalar(std::uint32_t cell, double unit, double& amount);
  void clear_stats();
  void open_window();
  [[nodiscard]] float estimate_pace() const;
  void schedule_decay();
  [[nodiscard]] double choose_warm_up(double updates) const;
  [[nodiscard]] bool is_synchronous() const { return context_.barrier != nullptr; }
  [[nodiscard]] bool has_overflowed() const;
  void report_overflow();

  // Fixed after construction.
  WorkerContext context_;
  std::uint32_t index_;
  double design_effect_;  ///< See compute_design_effect(). It is 1 without sample weights.
  // Accessed only by the worker's thread.
  RowRange rows_;                       ///< Dequeued rows that have not been trained on yet.
  TrainingRows::Lease lease_;           ///< Keeps the most recently used segment in memory.
  RareSlice slice_;                     ///< The rare weights included in the last exchange.
  std::uint64_t updates_at_slice_ = 0;  ///< SharedSums::updates() when `slice_` was chosen.
  float node_lookahead_ = 1.0F;         ///< A cached copy of WorkerControl::lookahead.
  /// `node_lookahead_` is refreshed when the sweep over the rare weights reaches this position.
  double lookahead_due_at_ = 0.0;
  LocalModel model_;
  ExchangeFactors factors_;
  WindowParams params_;
  WindowStats stats_;
  std::vector<Remainders> remainders_;
  double discount_remainder_ = 0.0;
  double warm_up_ = 1.0;  ///< The factor of this window's steps; see choose_warm_up().
  // May be read by any thread, with relaxed ordering.
  std::atomic<std::uint64_t> nonzeros_{0};
};

}  // namespace hogwild::sgd
