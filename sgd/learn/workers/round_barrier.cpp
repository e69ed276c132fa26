#include "sgd/learn/workers/round_barrier.hpp"

#include <algorithm>
#include <cassert>

namespace hogwild::sgd {

RoundBarrier::RoundBarrier(std::uint32_t workers, std::function<void()> on_finished)
    : assignments_(workers), on_finished_(std::move(on_finished)) {
  assert(workers > 0);
}

void RoundBarrier::open(std::span<const RowRange> rows) {
  assert(!is_running());
  std::uint64_t total = 0;
  for (const RowRange& range : rows) total += range.count;
  // The workers get consecutive shares whose sizes differ by at most one row.
  std::size_t range_index = 0;
  std::uint32_t used = 0;
  for (std::size_t i = 0; i < assignments_.size(); ++i) {
    Assignment& assignment = assignments_[i];
    assignment.rows.clear();
    assignment.range_index = 0;
    assignment.done = 0;
    std::uint64_t remaining =
        total * (i + 1) / assignments_.size() - total * i / assignments_.size();
    while (remaining > 0) {
      const RowRange& range = rows[range_index];
      const auto count =
          static_cast<std::uint32_t>(std::min<std::uint64_t>(remaining, range.count - used));
      assignment.rows.push_back({range.first + used, count});
      remaining -= count;
      used += count;
      if (used == range.count) {
        ++range_index;
        used = 0;
      }
    }
  }
  is_closed_.store(false, std::memory_order_relaxed);
  running_.store(static_cast<std::uint32_t>(assignments_.size()), std::memory_order_relaxed);
  // Release: a worker that sees the new round also sees its assignment.
  round_.fetch_add(1, std::memory_order_release);
  round_.notify_all();
}

void RoundBarrier::stop() {
  is_stopped_.store(true, std::memory_order_relaxed);
  close();
  round_.fetch_add(1, std::memory_order_release);
  round_.notify_all();
}

std::vector<RowRange> RoundBarrier::untrained_rows() const {
  assert(!is_running());
  std::vector<RowRange> untrained;
  for (const Assignment& assignment : assignments_) {
    for (std::size_t i = assignment.range_index; i < assignment.rows.size(); ++i) {
      const std::uint32_t done = i == assignment.range_index ? assignment.done : 0;
      untrained.push_back({assignment.rows[i].first + done, assignment.rows[i].count - done});
    }
  }
  return untrained;
}

bool RoundBarrier::wait_for_round(std::uint32_t worker) {
  Assignment& assignment = assignments_[worker];
  while (true) {
    const std::uint64_t round = round_.load(std::memory_order_acquire);
    if (is_stopped_.load(std::memory_order_relaxed)) return false;
    if (round != assignment.last_round) {
      assignment.last_round = round;
      return true;
    }
    round_.wait(round, std::memory_order_acquire);
  }
}

std::optional<RowRange> RoundBarrier::next(std::uint32_t worker) {
  Assignment& assignment = assignments_[worker];
  if (assignment.range_index == assignment.rows.size() ||
      is_closed_.load(std::memory_order_relaxed)) {
    return std::nullopt;
  }
  const RowRange& range = assignment.rows[assignment.range_index];
  const RowRange batch{range.first + assignment.done,
                       std::min(kMaxBatchRows, range.count - assignment.done)};
  assignment.done += batch.count;
  if (assignment.done == range.count) {
    ++assignment.range_index;
    assignment.done = 0;
  }
  return batch;
}

void RoundBarrier::finish(std::uint32_t) {
  // Release: a thread that sees the end of the round also sees this worker's writes.
  if (running_.fetch_sub(1, std::memory_order_acq_rel) == 1) on_finished_();
}

}  // namespace hogwild::sgd
