#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/workers/worker.hpp"

namespace hogwild::sgd {

/// The threads that a process may use for SGD.
struct ThreadBudget {
  unsigned count = 1;
  bool is_requested = false;  ///< True if the user has given --threads.
};

/// Returns how many worker threads a node should use to train on `rows`, from 1 to `threads.count`.
/// `nodes` is the number of nodes taking part in the run described by `spec`. The result is lower
/// if additional workers would make the model worse. Unless the threads are requested, it is also
/// lower if additional workers would have too little work to speed up training.
[[nodiscard]] unsigned choose_worker_count(const TrainingRows& rows, const RunSpec& spec,
                                           std::size_t nodes, ThreadBudget threads);

/// A callback that runs on each worker's thread before it trains, for example to pin the thread to
/// a CPU. May be empty.
using WorkerSetup = std::function<void(std::size_t worker)>;

/// Runs each Worker on its own thread. The pool can be restarted after join(), and the workers
/// keep their local models and rounding remainders from one start to the next.
///
/// Thread safety: call start(), stop() and join() from one thread. Any thread may call nonzeros()
/// and is_running().
class WorkerPool {
 public:
  /// Creates `context.workers` workers, but starts no threads. `context` refers to the rows, model
  /// state and queue that the workers share. If `on_all_exited` is not empty, the last worker to
  /// exit calls it from that worker's thread.
  WorkerPool(const WorkerContext& context, std::function<void()> on_all_exited,
             WorkerSetup set_up_worker);
  /// Stops the workers and waits for them to exit.
  ~WorkerPool();
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;

  /// Starts one thread per worker. A worker exits when its queue is stopped, or is closed and
  /// empty.
  /// REQUIRES: join() has been called since the previous start().
  void start();
  /// Asks the workers to exit after their current batch of rows. Does not wait.
  void stop();
  /// Waits until all worker threads have exited.
  void join();

  /// Returns the total number of nonzero feature values that the workers have trained on.
  [[nodiscard]] std::uint64_t nonzeros() const;
  /// Returns true if at least one worker has started and not yet exited.
  [[nodiscard]] bool is_running() const { return running_.load() > 0; }

 private:
  WorkerContext context_;
  std::function<void()> on_all_exited_;
  WorkerSetup set_up_worker_;
  std::vector<std::unique_ptr<Worker>> workers_;
  std::atomic<unsigned> running_{0};
  std::vector<std::jthread> threads_;  ///< Declared last, so that the threads are joined first.
};

}  // namespace hogwild::sgd
