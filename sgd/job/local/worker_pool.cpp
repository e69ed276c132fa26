#include "sgd/job/local/worker_pool.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>

namespace hogwild::sgd {

unsigned choose_worker_count(const TrainingRows& rows, const RunSpec& spec, std::size_t nodes,
                             ThreadBudget threads) {
  // Both values were chosen by hand. Lower values use more cores, but cause more exchanges and
  // stale gradients.
  constexpr std::uint64_t kMinWorkPerWorker = 500'000;  // Multiplications per epoch.
  constexpr double kRowsPerSquaredWorker = 1'000;

  // The look-ahead multiplies a worker's steps by the number of workers in the cluster, and steps
  // shrink like 1/√t after t rows. So a run is stable with up to √(rows/1000) workers in all. More
  // workers overshoot, and leave noise in the weights that takes many passes to remove.
  auto run_rows = static_cast<double>(spec.constants.rows);
  if (spec.max_updates() > 0) run_rows = std::min(run_rows, spec.max_updates());
  const std::uint64_t max_stable_workers =
      static_cast<std::uint64_t>(std::sqrt(run_rows / kRowsPerSquaredWorker)) / nodes;

  const std::uint64_t max_busy_workers =
      rows.nonzero_count() * rows.output_count() / kMinWorkPerWorker;
  const std::uint64_t max_workers =
      threads.is_requested ? max_stable_workers : std::min(max_stable_workers, max_busy_workers);
  return static_cast<unsigned>(std::clamp<std::uint64_t>(max_workers, 1, threads.count));
}

WorkerPool::WorkerPool(const WorkerContext& context, std::function<void()> on_all_exited,
                       WorkerSetup set_up_worker)
    : context_(context),
      on_all_exited_(std::move(on_all_exited)),
      set_up_worker_(std::move(set_up_worker)) {
  for (std::uint32_t i = 0; i < context.workers; ++i) {
    workers_.push_back(std::make_unique<Worker>(context, i));
  }
}

WorkerPool::~WorkerPool() { stop(); }

void WorkerPool::start() {
  assert(threads_.empty());
  running_ = static_cast<unsigned>(workers_.size());
  for (std::size_t i = 0; i < workers_.size(); ++i) {
    threads_.emplace_back([this, i] {
      if (set_up_worker_) set_up_worker_(i);
      workers_[i]->run();

      const unsigned still_running = --running_;
      if (still_running == 0 && on_all_exited_) on_all_exited_();
    });
  }
}

void WorkerPool::stop() {
  context_.queue.stop();
  if (context_.barrier != nullptr) context_.barrier->stop();
}

void WorkerPool::join() { threads_.clear(); }

std::uint64_t WorkerPool::nonzeros() const {
  std::uint64_t sum = 0;
  for (const auto& worker : workers_) sum += worker->nonzeros();
  return sum;
}

}  // namespace hogwild::sgd
