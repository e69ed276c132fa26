#pragma once

// Parallel loops. The `threads` argument is always at least 1, both here and in all callers.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace hogwild::sgd {

/// Calls `work(task)` for each task in [0, task_count) on up to `threads` threads, including the
/// calling thread, and returns when all have finished.
///
/// Tasks start in ascending order. If a task throws, no more tasks are started, and the first
/// exception is rethrown after the running tasks have finished.
/// Cost: each call starts its own threads, at about 20 µs each.
void parallel_for(std::size_t task_count, unsigned threads,
                  const std::function<void(std::size_t)>& work);

/// Splits [0, size) into ranges of at most `step` items and calls `work(first, last)` for each
/// half-open range, on up to `threads` threads. Exceptions are handled as in parallel_for().
void parallel_for_ranges(std::size_t size, std::size_t step, unsigned threads,
                         const std::function<void(std::size_t, std::size_t)>& work);

/// The `step` to use for items that take a few nanoseconds each. It makes each task long enough to
/// justify starting a thread.
inline constexpr std::size_t kCheapItemsPerTask = std::size_t{1} << 16U;

/// Like parallel_for_ranges(), but returns the results of `work` in range order. Summing the
/// results therefore gives the same value for any number of threads.
template <class Work>
[[nodiscard]] auto parallel_map_ranges(std::size_t size, std::size_t step, unsigned threads,
                                       const Work& work) {
  std::vector<decltype(work(size, size))> results((size + step - 1) / step);
  parallel_for_ranges(size, step, threads, [&](std::size_t first, std::size_t last) {
    results[first / step] = work(first, last);
  });
  return results;
}

/// Calls `work(i)` for each i in [0, size) on up to `threads` threads. Intended for calls that take
/// a few nanoseconds each.
template <class Work>
void parallel_for_items(std::size_t size, unsigned threads, const Work& work) {
  parallel_for_ranges(size, kCheapItemsPerTask, threads, [&](std::size_t first, std::size_t last) {
    for (std::size_t i = first; i < last; ++i) work(i);
  });
}

/// A work item's ticket for the ordered critical section of parallel_for_ordered().
///
/// The ticket holder has exclusive access to the shared state from the time wait() returns until
/// the item is finished. Items enter this critical section in sequence order, as with a ticket
/// lock.
/// Thread safety: const members may be called from any thread.
class OrderedTicket {
 public:
  /// The position of the item that may enter the critical section, or kFailed after an error.
  using Current = std::atomic<std::uint32_t>;
  /// A sentinel stored in the shared position to indicate that an item has failed.
  static constexpr std::uint32_t kFailed = 0xffffffffU;

  /// Creates the ticket for item number `position`, which is processed by thread number `thread`.
  /// `current` is shared by all items, and holds the position of the item whose turn it is.
  OrderedTicket(Current& current, std::uint32_t position, std::size_t thread)
      : current_(current), position_(position), thread_(thread) {}

  /// Returns the 0-based index of the thread that processes this item.
  [[nodiscard]] std::size_t thread() const { return thread_; }
  /// Returns the 0-based position of this item in its stream.
  [[nodiscard]] std::uint32_t position() const { return position_; }
  /// Blocks until all earlier items have finished. Returns false if an item failed.
  [[nodiscard]] bool wait() const;

 private:
  Current& current_;
  std::uint32_t position_;
  std::size_t thread_;
};

/// The type-erased implementation of parallel_for_ordered().
///
/// Each idle thread calls `fetch(thread)` under a lock, and then `work(ticket)`. `fetch` returns
/// false at the end of the stream, and `work` returns false if its item failed. Returns the index
/// of the thread that processed the earliest failed item, or std::nullopt if no item failed.
[[nodiscard]] std::optional<std::size_t> run_ordered_loop(
    unsigned threads, const std::function<bool(std::size_t)>& fetch,
    const std::function<bool(OrderedTicket&)>& work);

/// Processes a stream of items in parallel, with a critical section that runs in stream order.
///
/// Each idle thread calls `next()` under a lock to get a std::optional item, and then calls
/// `work(item, ticket)`, which returns std::expected<void, E>. `work` uses its OrderedTicket for
/// steps that must run in order. Reading thus overlaps with processing, and each thread holds only
/// one item. Returns the error of the earliest item that fails, regardless of the thread count.
/// Exceptions from `next` or `work` are rethrown.
template <class Next, class Work>
[[nodiscard]] auto parallel_for_ordered(unsigned threads, Next next, const Work& work) {
  using Outcome = decltype(work(*next(), std::declval<OrderedTicket&>()));

  // Each thread has one slot for its current item, and one for the outcome of that item.
  std::vector<decltype(next())> items(threads);
  std::vector<Outcome> outcomes(threads);
  const auto fetch = [&](std::size_t thread) {
    items[thread] = next();
    return items[thread].has_value();
  };
  const auto work_on_item = [&](OrderedTicket& ticket) {
    Outcome& outcome = outcomes[ticket.thread()];
    auto item = std::exchange(items[ticket.thread()], std::nullopt);
    outcome = work(*std::move(item), ticket);
    return outcome.has_value();
  };

  const std::optional<std::size_t> failed_thread = run_ordered_loop(threads, fetch, work_on_item);
  return failed_thread ? std::move(outcomes[*failed_thread]) : Outcome();
}

/// Splits [0, size) into ranges of at most `step` items and calls `work(first, last, ticket)` for
/// each in parallel. The OrderedTicket lets `work` run a critical section in range order. Returns
/// the error of the earliest range that fails; see parallel_for_ordered().
template <class Work>
[[nodiscard]] auto parallel_for_ranges_ordered(std::size_t size, std::size_t step, unsigned threads,
                                               const Work& work) {
  std::size_t next_start = 0;
  const auto next_range = [&]() -> std::optional<std::size_t> {
    if (next_start >= size) return std::nullopt;
    const std::size_t first = next_start;
    next_start += step;
    return first;
  };
  const auto work_on_range = [&](std::size_t first, OrderedTicket& ticket) {
    return work(first, std::min(size, first + step), ticket);
  };

  const auto useful_threads = static_cast<unsigned>(
      std::min<std::size_t>(threads, std::max<std::size_t>(1, (size + step - 1) / step)));
  return parallel_for_ordered(useful_threads, next_range, work_on_range);
}

}  // namespace hogwild::sgd
