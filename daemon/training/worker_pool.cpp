#include "daemon/training/worker_pool.hpp"

#include <algorithm>
#include <cassert>

#include "daemon/os/cpu_limits.hpp"

namespace hogwild::daemon {

unsigned choose_worker_count(const sgd::TrainingRows& rows, unsigned max_workers) {
  constexpr std::uint64_t kMinWorkPerWorker = 500'000;  // Multiplications per epoch.
  const std::uint64_t wanted = rows.nonzero_count() * rows.output_count() / kMinWorkPerWorker;
  return static_cast<unsigned>(std::clamp<std::uint64_t>(wanted, 1, max_workers));
}

WorkerPool::WorkerPool(const sgd::WorkerContext& context, std::function<void()> on_all_exited,
                       std::vector<unsigned> cpus)
    : context_(context), on_all_exited_(std::move(on_all_exited)), cpus_(std::move(cpus)) {
  for (std::uint32_t i = 0; i < context.workers; ++i) {
    workers_.push_back(std::make_unique<sgd::Worker>(context, i));
  }
}

WorkerPool::~WorkerPool() {
  stop();
  join();
}

void WorkerPool::start() {
  assert(threads_.empty());
  running_ = static_cast<unsigned>(workers_.size());
  for (std::size_t i = 0; i < workers_.size(); ++i) {
    threads_.emplace_back([this, i] {
      if (!cpus_.empty()) pin_to_cpu(cpus_[i % cpus_.size()]);
      workers_[i]->run();
      if (--running_ == 0 && on_all_exited_) on_all_exited_();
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

}  // namespace hogwild::daemon
