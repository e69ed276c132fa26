#include "sgd/learn/workers/pending_scalars.hpp"

namespace hogwild::sgd {

PendingScalars::Parts PendingScalars::read(std::uint32_t cell, const SharedSums& shared) const {
  for (;;) {
    const std::uint64_t sequence = sequence_.load(std::memory_order_acquire);
    const bool is_draining = sequence % 2 == 1;
    const std::int64_t shared_part =
        is_draining ? saved_[cell].shared.load(std::memory_order_acquire) : shared.scalar(cell);
    const std::int64_t sent =
        (is_draining ? saved_[cell].sent : sent_[cell]).load(std::memory_order_acquire);

    // The total is loaded after `sent`, so it includes every addition that `sent` includes.
    if (sequence_.load(std::memory_order_acquire) == sequence) {
      return {.shared = shared_part, .unsent = merged(cell) - sent};
    }
  }
}

std::span<const CellDelta> PendingScalars::drain(SharedSums* shared) {
  deltas_.clear();
  for (std::uint32_t cell = 0; cell < merged_.size(); ++cell) {
    if (const std::int64_t value = unsent(cell); value != 0) deltas_.push_back({cell, value});
  }
  if (deltas_.empty()) return {};

  const auto mark_as_sent = [this] {
    for (const auto [cell, value] : deltas_) {
      sent_[cell].fetch_add(value, std::memory_order_release);
    }
  };
  if (shared == nullptr) {
    mark_as_sent();
    return deltas_;
  }

  for (std::uint32_t cell = 0; cell < saved_.size(); ++cell) {
    saved_[cell].shared.store(shared->scalar(cell), std::memory_order_release);
    saved_[cell].sent.store(sent_[cell].load(std::memory_order_relaxed), std::memory_order_release);
  }
  sequence_.fetch_add(1, std::memory_order_release);
  mark_as_sent();
  shared->add(deltas_);
  sequence_.fetch_add(1, std::memory_order_release);
  return deltas_;
}

}  // namespace hogwild::sgd
