#pragma once

#include <functional>
#include <memory>

#include "daemon/os/cpu_limits.hpp"
#include "daemon/training/worker_pool.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::daemon {

/// A node's worker threads for one run, and the state that they share with the network thread.
///
/// Thread safety: network thread only. The workers also use `pending`, `queue`, `control` and
/// `barrier`, which do their own synchronization.
class TrainingSession {
 public:
  /// Creates `threads` workers without starting them. They train on `rows`, and compute the weights
  /// with `rule` from `sums`, the cluster's accumulated gradients. These three must outlive the
  /// session. `kernels` are the inner loops for this CPU. `is_sync` selects synchronous rounds.
  /// Workers call `wake` to wake the network thread: when one of them needs its gradients to be
  /// published, when all have finished a round, and when all have exited.
  TrainingSession(const sgd::TrainingRows& rows, const sgd::UpdateRule& rule,
                  const sgd::SharedSums& sums, const sgd::Kernels& kernels, unsigned threads,
                  Pinning pinning, bool is_sync, std::function<void()> wake)
      : pending(sums.layout()),
        queue(kQueueCapacity),
        control{.wake = wake},
        barrier(is_sync ? std::make_unique<sgd::RoundBarrier>(threads, wake) : nullptr),
        pool({rows, rule, sums, pending, queue, control, kernels, threads, barrier.get()}, wake,
             select_cpus_for_pinning(pinning, threads)) {}

  /// The capacity of `queue`, in row ranges.
  static constexpr std::size_t kQueueCapacity = 1024;

  sgd::PendingDelta pending;   ///< Gradients that the workers have not yet published.
  sgd::RowQueue queue;         ///< Row ranges that wait for a worker.
  sgd::WorkerControl control;  ///< Settings and signals for the workers.
  std::unique_ptr<sgd::RoundBarrier> barrier;  ///< Replaces `queue` in sync mode; otherwise null.
  /// True once the workers have been asked to stop.
  bool is_stopping = false;
  WorkerPool pool;  ///< Declared last, so that its threads are joined first.
};

}  // namespace hogwild::daemon
