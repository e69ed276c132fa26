#pragma once

#include <functional>
#include <memory>

#include "daemon/host/cpu_allowance.hpp"
#include "daemon/training/worker_pool.hpp"
#include "sgd/data/training_rows.hpp"

namespace hogwild::daemon {

/// The workers of this node for one run, and what they share with the network thread.
///
/// Threads: the network thread, except for OwnWork, RowQueue and Pace.
class TrainingSession {
 public:
  /// `rows`, `rule` and `published` must outlive it. `wake` is called from workers: when one wants
  /// a flush, when the last one has finished a round, and when the last one has left.
  TrainingSession(const sgd::TrainingRows& rows, const sgd::UpdateRule& rule,
                  const sgd::SharedSums& sums, const sgd::Kernels& kernels,
                  unsigned threads, Pinning pinning, bool is_sync, std::function<void()> wake)
      : pending(sums.layout()),
        queue(kQueueCapacity),
        control{.wake = wake},
        barrier(is_sync ? std::make_unique<sgd::RoundBarrier>(threads, wake) : nullptr),
        pool({rows, rule, sums, pending, queue, control, kernels, threads, barrier.get()}, wake,
             select_cpus_for_pinning(pinning, threads)) {}

  static constexpr std::size_t kQueueCapacity = 1024;

  sgd::PendingDelta pending;
  sgd::RowQueue queue;
  sgd::WorkerControl control;
  std::unique_ptr<sgd::RoundBarrier> barrier;  ///< of a synchronous run, in place of the queue
  bool is_stopping = false;
  WorkerPool pool;  ///< last, so that it ends first
};

}  // namespace hogwild::daemon
