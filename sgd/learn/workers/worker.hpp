#pragma once

// sgd/learn/workers/ holds the training loop of a worker thread, and everything that a node's
// workers share with its network thread. It creates no threads itself.
//
//     network thread ──> RowQueue (async) or RoundBarrier (sync) ──> Worker
//                                                                      │ trains
//     SharedSums ─────────────────── rebuilds ───────────────────> LocalModel
//         ^                                                            │ merges
//         └── network thread (also sends deltas to peers) <──── PendingDelta
//
// Each Worker trains on a window of rows in its own LocalModel, without locks. Then it performs an
// exchange: it merges its gradients as integers into the node's PendingDelta, and rebuilds the
// local model from the SharedSums. The network thread drains the PendingDelta into the SharedSums,
// to which it also adds the deltas of other nodes.
//
// An exchange of a wide model covers the frequent features, and only the next slice of the rare
// ones. The slice is in proportion to the rows since the last exchange, so the cost of an epoch
// grows with rows plus weights, and not with their product.
//
// A worker cannot see the concurrent work of others, so it estimates that work by multiplying the
// gradients that it can see by a look-ahead. There are two, shown for 3 equal nodes of 4 workers:
//
//   The node's look-ahead, s_cluster = 3, is the cluster's training rate divided by the node's,
//   plus an allowance for latency. It multiplies the node's PendingDelta. The network thread
//   writes it to WorkerControl::lookahead. A worker copies it to `node_lookahead_`, and passes it
//   on as `cluster_lookahead`, except that synchronous rounds pass 0 to ignore the PendingDelta.
//
//   The worker's look-ahead, s = 12, is the node's times the number of its workers. It multiplies
//   the worker's unmerged gradients. It is the `lookahead` of WindowParams, ExchangeFactors and
//   TileExchange, and `built_lookahead` is its value in the previous window.
//
// Both are smaller for a feature that the other nodes seldom have (sgd/job/feature_overlap.hpp).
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

#include "sgd/data/training/training_rows.hpp"
#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/update_rule.hpp"
#include "sgd/learn/workers/local_model.hpp"
#include "sgd/learn/workers/pending_delta.hpp"
#include "sgd/learn/workers/round_barrier.hpp"
#include "sgd/learn/workers/row_queue.hpp"
#include "sgd/learn/workers/worker_control.hpp"

namespace hogwild::sgd {

/// Returns the design effect mean(w²)/mean(w)² of the sample weights w (Kish 1965), at most 32.
///
/// Uneven weights inflate the squared-gradient sum by this factor, compared with repeated rows.
/// Workers divide by it so that steps do not become too short. It is capped because a few very
/// heavy rows do need shorter steps.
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
  std::uint32_t workers = 1;  ///< The number of worker threads of this node.
  /// The source of rows in synchronous mode, where it replaces `queue`. Null in asynchronous mode.
  RoundBarrier* barrier = nullptr;
  /// For each feature, how common it is on the other nodes relative to this node, from 0 to 1; see
  /// measure_feature_overlap(). Empty means that all are 1. It must be empty with an L1 penalty.
  std::span<const float> overlap{};
};

/// Runs the training loop of one thread: dual averaging with a look-ahead
/// (docs/internals/algorithm.md).
///
/// In asynchronous mode, the worker takes rows from the RowQueue and trains its LocalModel on them.
/// After each window of rows, it merges its gradients into the node's PendingDelta and rebuilds the
/// local model from the SharedSums. In synchronous mode, it does so once per round. Its result then
/// depends only on the committed state and its rows, and not on timing.
///
/// Thread safety: any thread may call nonzeros(). All other calls must come from a single thread.
/// Sources: asynchronous dual averaging (Duchi, Jordan and McMahan 2013). The look-ahead is the
/// factor σ′ of CoCoA+ (Ma et al. 2015).
class Worker {
 public:
  /// Creates worker number `index`, which uses the shared objects in `context`. The index
  /// determines where it starts to merge its gradients, which reduces lock contention.
  /// REQUIRES: index < context.workers.
  Worker(const WorkerContext& context, std::uint32_t index);

  /// Trains until the queue or the barrier ends the work or a value overflows. Merges all remaining
  /// gradients before it returns, except after an overflow. It may be called again.
  void run();

  // The simulator, which supplies the rows and never blocks, calls these steps of run() directly.
  /// Trains this worker's private model on `rows`, without sharing the gradients yet.
  /// REQUIRES: end_window() or begin_round() has been called.
  void train_rows(RowRange rows) {
    rows_ = rows;
    train(rows.count);
  }
  /// Returns true if this worker has trained on enough rows since it last merged its gradients that
  /// an asynchronous run would merge them now.
  [[nodiscard]] bool is_window_full() const { return stats_.updates >= window_size(); }
  /// Merges the new gradients into the node's PendingDelta, and rebuilds the local model. Of the
  /// rare weights of a wide model, it covers only the next slice.
  void end_window();
  /// Rebuilds the weights that the previous round has merged, from the committed state.
  void begin_round();
  /// Merges the gradients of a synchronous round, like end_window().
  void end_round();
  /// Merges all gradients that are still in the local model, unless a value has overflowed.
  void merge_remaining();

  /// Returns the number of nonzero feature values trained on so far. Any thread may call it.
  [[nodiscard]] std::uint64_t nonzeros() const { return nonzeros_.load(std::memory_order_relaxed); }

 private:
  /// The rounding remainders of one output's scalars, which carry over to the next merge.
  struct Remainders {
    double gradient_norm = 0.0;
    double loss = 0.0;
    double errors = 0.0;
    double bias = 0.0;
  };

  /// This worker's estimate of one output's scalars in the whole cluster.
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
  void schedule_decay();
  [[nodiscard]] bool is_synchronous() const { return context_.barrier != nullptr; }
  [[nodiscard]] bool has_overflowed() const;
  void report_overflow();

  // Fixed after construction.
  WorkerContext context_;
  std::uint32_t index_;
  std::uint32_t first_stripe_;
  double design_effect_;  ///< See compute_design_effect(). It is 1 without sample weights.
  // The worker's thread only.
  RowRange rows_;                       ///< Rows that were taken but are not yet trained.
  TrainingRows::Lease lease_;           ///< The segment that this worker trained on last.
  bool has_skipped_stripe_ = false;     ///< True if the last exchange skipped a locked stripe.
  RareSlice slice_;                     ///< The rare weights of the last exchange.
  std::uint64_t updates_at_slice_ = 0;  ///< SharedSums::updates() when `slice_` was chosen.
  float node_lookahead_ = 1.0F;         ///< The value of WorkerControl::lookahead that is in use.
  double lookahead_due_at_ = 0.0;       ///< The end of the slice at which that value is renewed.
  LocalModel model_;
  ExchangeFactors factors_;
  WindowParams params_;
  WindowStats stats_;
  std::vector<Remainders> remainders_;
  double discount_remainder_ = 0.0;
  // Any thread, relaxed.
  std::atomic<std::uint64_t> nonzeros_{0};
};

}  // namespace hogwild::sgd
