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

/// Runs `work(part)` once for each part in [0, parts), on `threads` threads, this one among them.
///
/// Parts are started in ascending order: when part k runs, all before it have been started. What
/// throws first is thrown again here, after the running parts ended; the others are not started.
/// Cost: a thread start (about 20 µs) for each thread but the first.
template <class Work>
void parallel_for(std::size_t task_count, unsigned threads, const Work& work) {
  std::atomic<std::size_t> next{0};
  std::atomic<bool> failed{false};
  std::exception_ptr failure;
  const auto run = [&] {
    // Relaxed: the counter only hands out parts; joining the threads publishes their results.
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

/// Calls for_each_part() on ranges of at most `step` of [0, size): work(first, last).
template <class Work>
void parallel_for_ranges(std::size_t size, std::size_t step, unsigned threads, const Work& work) {
  parallel_for((size + step - 1) / step, threads,
                [&](std::size_t task) { work(task * step, std::min(size, (task + 1) * step)); });
}

/// The place of a piece among those of for_each_in_turn(). Between await() and pass(), its thread
/// may use what all pieces share. Threads: const members from any.
class OrderedTicket {
 public:
  /// The piece that has the turn, or kFailed.
  using Current = std::atomic<std::uint32_t>;
  static constexpr std::uint32_t kFailed = 0xffffffffU;

  OrderedTicket(Current& current, std::uint32_t position, std::size_t thread)
      : current_(current), position_(position), thread_(thread) {}

  /// The thread that works on the piece, from 0.
  [[nodiscard]] std::size_t thread() const { return thread_; }
  /// Whether await() would return at once.
  [[nodiscard]] bool is_ready() const { return current_ >= position_; }
  /// Waits until all earlier pieces have passed. False if another piece has failed.
  [[nodiscard]] bool wait() const {
    for (std::uint32_t seen = current_; seen < position_; seen = current_) current_.wait(seen);
    return current_ != kFailed;
  }
  /// Gives the turn to the next piece. REQUIRES: await() was true, and this piece will not fail.
  void release() {
    if (auto expected = position_; current_.compare_exchange_strong(expected, expected + 1)) current_.notify_all();
  }

 private:
  Current& current_;
  std::uint32_t position_;
  std::size_t thread_;
};

/// Works on the pieces of a sequence in parallel, and on what needs their order one by one.
///
/// A free thread calls `next()`, one at a time, which returns an optional piece. It then calls
/// `work(piece, turn)`, which returns a std::expected<void, E>. So reading runs beside the work
/// without a queue, and each thread holds one piece. Returns the error of the first piece that
/// fails, with any number of threads. Throws what `next` or `work` throws.
template <class Next, class Work>
[[nodiscard]] auto parallel_for_ordered(unsigned threads, Next next, const Work& work) {
  decltype(work(*next(), std::declval<OrderedTicket&>())) outcome;
  OrderedTicket::Current current{0};
  const auto fail = [&current] {
    current = OrderedTicket::kFailed;
    current.notify_all();
  };
  std::mutex fetch_mutex;  // of the next two
  std::uint32_t fetched = 0;
  bool is_done = false;
  const auto work_on_next = [&](std::size_t thread) {
    std::unique_lock lock(fetch_mutex);
    if (std::exchange(is_done, true)) return false;  // it stays so if next() throws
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

/// Calls for_each_in_turn() on ranges of at most `step` of [0, size): work(first, last, turn).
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
