#pragma once

#include <functional>
#include <memory>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/workers/pending_delta.hpp"
#include "sgd/learn/workers/round_barrier.hpp"
#include "sgd/learn/workers/row_queue.hpp"
#include "sgd/learn/workers/worker_control.hpp"

namespace hogwild::sgd {

/// The objects used for communication between a node's network thread and its workers. Each object
/// handles its own synchronization.
struct WorkerChannel {
  /// The capacity of `queue`, in row ranges.
  static constexpr std::size_t kQueueCapacity = 1024;

  /// Creates a channel. `workers` is the number of worker threads, and `layout` describes the
  /// replicated state. If `has_rounds` is true, training uses synchronous rounds. Workers call
  /// `wake` to wake the network thread. `kernels` provides the functions that copy gradients.
  WorkerChannel(SumsLayout layout, std::uint32_t workers, bool has_rounds,
                const std::function<void()>& wake, const Kernels& kernels = kPortableKernels)
      : pending(layout, workers, kernels.tile_access),
        control{.wake = wake},
        barrier(has_rounds ? std::make_unique<RoundBarrier>(workers, wake) : nullptr) {}

  PendingDelta pending;                   ///< Gradients that have not been published yet.
  RowQueue queue{kQueueCapacity};         ///< Row ranges waiting for a worker.
  WorkerControl control;                  ///< Settings and signals for the workers.
  std::unique_ptr<RoundBarrier> barrier;  ///< Replaces `queue` in sync mode; otherwise null.
};

}  // namespace hogwild::sgd
