#pragma once

#include <functional>
#include <memory>

#include "daemon/os/cpu_limits.hpp"
#include "daemon/training/worker_pool.hpp"
#include "sgd/data/training/training_rows.hpp"
#include "sgd/learn/workers/worker_channel.hpp"

namespace hogwild::daemon {

/// A node's worker threads for one run, and the state that they share with the network thread.
///
/// Thread safety: any thread may create it. Afterwards, it belongs to the network thread.
struct TrainingSession {
  /// Creates `threads` workers without starting them, in O(cells) time. They train on `rows`, and
  /// compute the weights with `rule` from `sums`, the cluster's accumulated gradients. These three
  /// must outlive the session. `kernels` are the inner loops for this CPU. `is_sync` selects
  /// synchronous rounds. Workers call `wake` to wake the network thread: when one of them needs its
  /// gradients to be published, when all have finished a round, and when all have exited.
  TrainingSession(const sgd::TrainingRows& rows, const sgd::UpdateRule& rule,
                  const sgd::SharedSums& sums, const sgd::Kernels& kernels, unsigned threads,
                  Pinning pinning, bool is_sync, const std::function<void()>& wake)
      : channel(sums.layout(), threads, is_sync, wake),
        pool({rows, rule, sums, channel.pending, channel.queue, channel.control, kernels, threads,
              channel.barrier.get()},
             wake, select_cpus_for_pinning(pinning, threads)) {}

  sgd::WorkerChannel channel;
  WorkerPool pool;  ///< Declared last, so that its threads are joined first.
};

}  // namespace hogwild::daemon
