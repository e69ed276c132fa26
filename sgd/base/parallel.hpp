#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <expected>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

namespace hogwild::sgd {

/// Calls `work(task)` for each task in [0, task_count) on up to `threads` threads, including the
/// calling thread, and returns when all have finished.
///
/// Tasks start in ascending order. If a task throws, no further task starts, and the first
/// exception is rethrown after the running tasks have finished.
/// Cost: each call starts its own threads, at about 20 µs each.
template <class Work>
void parallel_for(std::size_t task_count, unsigned threads, const Work& work) {
  std::atomic<std::size_t> next{0};
  std::atomic<bool> failed{false};
  std::exception_ptr failure;
  const auto run = [&] {
    // Relaxed: the counter only hands out tasks; joining the threads publishes their results.
    for (std::size_t task = next.fetch_add(1, std::memory_order_relaxed); task < task_count;
         task = next.fetch_add(1, std::memory_order_relaxed)) {
      try {
        work(task);
      } catch (...) {
        if (!failed.exchange(true)) failure = std::current_exception();
        next.store(task_count, std::memory_order_relaxed);
      }
    }
  };
  {
    std::vector<std::jthread> helpers;
    const std::size_t thread_count = std::min<std::size_t>(threads, task_count);
    for (std::size_t i = 1; i < thread_count; ++i) helpers.emplace_back(run);
    run();
  }
  if (failure) std::rethrow_exception(failure);
}

/// Splits [0, size) into ranges of at most `step` items and calls `work(first, last)` for each
/// half-open range, on up to `threads` threads. Exceptions are handled as in parallel_for().
template <class Work>
void parallel_for_ranges(std::size_t size, std::size_t step, unsigned threads, const Work& work) {
  parallel_for((size + step - 1) / step, threads,
               [&](std::size_t task) { work(task * step, std::min(size, (task + 1) * step)); });
}

/// A work item's ticket for the ordered critical section of parallel_for_ordered().
///
/// Between wait() and release(), the holder has exclusive access to state that all items share.
/// Items enter this section in sequence order, as with a ticket lock.
/// Thread safety: const members may be called from any thread.
class OrderedTicket {
 public:
  /// The position of the item that may enter the critical section, or kFailed after an error.
  using Current = std::atomic<std::uint32_t>;
  /// The value of the shared position after an item has failed.
  static constexpr std::uint32_t kFailed = 0xffffffffU;

  /// Creates the ticket of item number `position`, which thread number `thread` processes.
  /// `current` is shared by all items, and holds the position whose turn it is.
  OrderedTicket(Current& current, std::uint32_t position, std::size_t thread)
      : current_(current), position_(position), thread_(thread) {}

  /// Returns the 0-based index of the thread that processes this item.
  [[nodiscard]] std::size_t thread() const { return thread_; }
  /// Returns true if wait() would not block.
  [[nodiscard]] bool is_ready() const { return current_ >= position_; }
  /// Blocks until all earlier items have released their tickets. Returns false if an item failed.
  [[nodiscard]] bool wait() const {
    for (std::uint32_t seen = current_; seen < position_; seen = current_) current_.wait(seen);
    return current_ != kFailed;
  }
  /// Leaves the critical section early and admits the next item. Otherwise that happens when the
  /// work function returns. REQUIRES: wait() returned true, and this item will not return an error.
  void release() {
    if (auto expected = position_; current_.compare_exchange_strong(expected, expected + 1))
      current_.notify_all();
  }

 private:
  Current& current_;
  std::uint32_t position_;
  std::size_t thread_;
};

/// Processes a stream of items in parallel, with a critical section that runs in stream order.
///
/// Each idle thread calls `next()` under a lock to get a std::optional item, and then calls
/// `work(item, ticket)`, which returns std::expected<void, E>. `work` uses its OrderedTicket for
/// steps that must run in order. Reading thus overlaps with processing, and each thread holds only
/// one item. Returns the error of the earliest item that fails, regardless of the thread count.
/// Exceptions from `next` or `work` are rethrown.
template <class Next, class Work>
[[nodiscard]] auto parallel_for_ordered(unsigned threads, Next next, const Work& work) {
  decltype(work(*next(), std::declval<OrderedTicket&>())) outcome;
  OrderedTicket::Current current{0};
  const auto fail = [&current] {
    current = OrderedTicket::kFailed;
    current.notify_all();
  };
  std::mutex fetch_mutex;  // guards next(), fetched and is_done
  std::uint32_t fetched = 0;
  bool is_done = false;
  const auto work_on_next = [&](std::size_t thread) {
    std::unique_lock lock(fetch_mutex);
    if (std::exchange(is_done, true)) return false;  // stays true if next() throws
    auto item = next();
    if (!item) return false;
    is_done = false;
    OrderedTicket ticket(current, fetched++, thread);
    lock.unlock();
    auto result = work(std::move(*item), ticket);
    if (!ticket.wait()) return false;
    if (result) {
      ticket.release();
      return true;
    }
    outcome = std::move(result);
    fail();
    return false;
  };
  parallel_for(threads, threads, [&](std::size_t thread) {
    try {
      while (work_on_next(thread)) continue;
    } catch (...) {
      fail();
      throw;
    }
  });
  return outcome;
}

/// Splits [0, size) into ranges of at most `step` items and calls `work(first, last, ticket)` for
/// each in parallel. The OrderedTicket lets `work` run a critical section in range order. Returns
/// the error of the earliest range that fails; see parallel_for_ordered().
template <class Work>
[[nodiscard]] auto parallel_for_ranges_ordered(std::size_t size, std::size_t step, unsigned threads,
                                               const Work& work) {
  std::size_t at = 0;
  return parallel_for_ordered(
      static_cast<unsigned>(std::min<std::size_t>(threads, size / step + 1)),
      [&] { return at < size ? std::optional(std::exchange(at, at + step)) : std::nullopt; },
      [&](std::size_t first, OrderedTicket& ticket) {
        return work(first, std::min(size, first + step), ticket);
      });
}

}  // namespace hogwild::sgd
