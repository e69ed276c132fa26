#include "sgd/learn/workers/round_barrier.hpp"

#include <algorithm>
#include <cassert>

namespace hogwild::sgd {

RowRange take_front(std::deque<RowRange>& ranges, std::uint64_t max_rows) {
  RowRange& rest = ranges.front();
  const RowRange taken{rest.first,
                       static_cast<std::uint32_t>(std::min<std::uint64_t>(rest.count, max_rows))};
  rest = {rest.first + taken.count, rest.count - taken.count};
  if (rest.count == 0) ranges.pop_front();
  return taken;
}

RoundBarrier::RoundBarrier(std::uint32_t workers, std::function<void()> on_finished)
    : assignments_(workers), on_finished_(std::move(on_finished)) {
  assert(workers > 0);
}

// Starts a synchronous round: divides `rows` among the worker threads, and wakes them.
void RoundBarrier::open(std::span<const RowRange> rows) {
  assert(!is_running());
  std::uint64_t total = 0;
  for (const RowRange& range : rows) total += range.count;

  // The workers get consecutive shares whose sizes differ by at most one row.
  std::deque<RowRange> unassigned(rows.begin(), rows.end());
  for (std::size_t i = 0; i < assignments_.size(); ++i) {
    std::deque<RowRange>& share = assignments_[i].rows;
    share.clear();
    std::uint64_t remaining =
        total * (i + 1) / assignments_.size() - total * i / assignments_.size();
    while (remaining > 0) {
      share.push_back(take_front(unassigned, remaining));
      remaining -= share.back().count;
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
    untrained.insert(untrained.end(), assignment.rows.begin(), assignment.rows.end());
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
  std::deque<RowRange>& share = assignments_[worker].rows;
  if (share.empty() || is_closed_.load(std::memory_order_relaxed)) return std::nullopt;
  return take_front(share, kMaxBatchRows);
}

void RoundBarrier::finish() {
  // Release: a thread that sees the end of the round also sees this worker's writes.
  if (running_.fetch_sub(1, std::memory_order_acq_rel) == 1) on_finished_();
}

}  // namespace hogwild::sgd
