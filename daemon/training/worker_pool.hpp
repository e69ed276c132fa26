#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "sgd/learn/worker.hpp"

namespace hogwild::daemon {

/// How many workers these rows get, `most` at most. On small data a worker's unmerged updates go
/// stale, above all if it loses its CPU. One worker is then as fast, and more exact.
[[nodiscard]] unsigned choose_worker_count(const sgd::TrainingRows& rows, unsigned max_workers);

/// The threads that train. Workers keep their replicas and residues from one start to the next.
///
/// Threads: start(), stop(), join() from one; counters from any.
class WorkerPool {
 public:
  /// `on_all_left` is called by the last worker that leaves, on its thread; it may be empty.
  /// `cpus`: see cpus_to_keep().
  WorkerPool(const sgd::WorkerContext& context, std::function<void()> on_all_exited,
             std::vector<unsigned> cpus);
  /// Stops and joins.
  ~WorkerPool();
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;

  /// Runs each worker on its own thread until the queue ends it. REQUIRES: no worker runs.
  void start();
  /// Makes them leave after their current window; does not wait.
  void stop();
  /// Waits until all have left.
  void join();

  [[nodiscard]] std::uint64_t nonzeros() const;
  [[nodiscard]] bool is_running() const { return running_.load() > 0; }

 private:
  sgd::WorkerContext context_;
  std::function<void()> on_all_exited_;
  std::vector<unsigned> cpus_;
  std::vector<std::unique_ptr<sgd::Worker>> workers_;
  std::atomic<unsigned> running_{0};
  std::vector<std::jthread> threads_;
};

}  // namespace hogwild::daemon
