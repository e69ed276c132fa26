#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "sgd/base/row_range.hpp"

namespace hogwild::sgd {

/// A bounded lock-free FIFO queue of row ranges, from which worker threads take their training
/// rows.
///
/// The single producer decides which rows are trained on, in what order and at what rate. Consumers
/// block in wait() while the queue is empty, so a throttled or finished run uses no CPU.
///
/// Thread safety: only the producer may call push(), close(), stop() and reopen(). Any thread may
/// call pop() and wait().
class RowQueue {
 public:
  /// The state of the queue. In kClosed, consumers drain the queue and then exit. In kStopped, they
  /// exit immediately.
  enum class State : std::uint8_t { kOpen, kClosed, kStopped };

  /// Creates an open queue that can hold up to `capacity` ranges.
  /// REQUIRES: `capacity` is a power of two.
  explicit RowQueue(std::size_t capacity);

  /// Appends `range`, or returns false if the queue is full. REQUIRES: range.count is in [1, 2²⁰).
  [[nodiscard]] bool push(RowRange range);
  /// Signals that no more ranges will be pushed. Consumers exit once the queue is empty.
  void close() { set_state(State::kClosed); }
  /// Makes consumers exit immediately, even if ranges remain in the queue.
  void stop() { set_state(State::kStopped); }
  /// Empties the queue, opens it, and resets its counters. REQUIRES: no consumer is running.
  void reopen();

  /// Removes and returns the oldest range. Returns nullopt if the queue is empty or stopped.
  /// Lock-free.
  [[nodiscard]] std::optional<RowRange> pop();
  /// Blocks while the queue is open and empty. May wake spuriously. Returns false if the consumer
  /// should exit, which is the case once the queue has been stopped, or has been closed and
  /// drained.
  [[nodiscard]] bool wait();

  /// Returns the number of ranges pushed since construction or reopen().
  [[nodiscard]] std::uint64_t pushed() const { return tail_.load(std::memory_order_relaxed); }
  /// Returns the number of ranges popped since construction or reopen().
  [[nodiscard]] std::uint64_t popped() const { return head_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::size_t capacity() const { return mask_ + 1; }
  [[nodiscard]] bool is_stopped() const { return state() == State::kStopped; }

 private:
  [[nodiscard]] State state() const { return state_.load(std::memory_order_acquire); }
  void set_state(State state);
  void signal();

  // Fixed after construction.
  std::size_t mask_;
  /// Each slot holds a range, packed as (first << 20) | count.
  std::unique_ptr<std::atomic<std::uint64_t>[]> slots_;
  // Different threads write these counters frequently, so each counter has its own cache line.
  alignas(64) std::atomic<std::uint64_t> head_{0};
  alignas(64) std::atomic<std::uint64_t> tail_{0};
  alignas(64) std::atomic<std::uint32_t> signal_{0};
  std::atomic<State> state_{State::kOpen};
};

}  // namespace hogwild::sgd
