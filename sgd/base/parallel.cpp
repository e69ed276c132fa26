#include "sgd/base/parallel.hpp"

#include <exception>
#include <mutex>
#include <system_error>
#include <thread>

namespace hogwild::sgd {

namespace {

/// The state that the threads of one run_ordered_loop() share.
class OrderedLoop {
 public:
  OrderedLoop(const std::function<bool(std::size_t)>& fetch,
              const std::function<bool(OrderedTicket&)>& work)
      : fetch_(fetch), work_(work) {}

  /// Processes items on thread number `thread` until the stream ends or an item fails.
  void run_thread(std::size_t thread) {
    try {
      while (const std::optional<std::uint32_t> position = fetch_item(thread)) {
        if (!process_item(*position, thread)) return;
      }
    } catch (...) {
      announce_failure();
      throw;
    }
  }

  /// Returns the thread whose item was the earliest to fail. REQUIRES: all threads have finished.
  [[nodiscard]] std::optional<std::size_t> failed_thread() const { return failed_thread_; }

 private:
  /// Fetches the next item for `thread`. Returns its position, or nullopt at the end of the stream.
  std::optional<std::uint32_t> fetch_item(std::size_t thread) {
    const std::lock_guard lock(fetch_mutex_);
    if (has_stream_ended_) return std::nullopt;

    has_stream_ended_ = true;  // An exception from fetch_() must also end the stream.
    if (!fetch_(thread)) return std::nullopt;
    has_stream_ended_ = false;
    return fetched_count_++;
  }

  /// Works on the item at `position`, and then passes the turn to the next item. Returns false if
  /// this item or another item has failed.
  bool process_item(std::uint32_t position, std::size_t thread) {
    OrderedTicket ticket(current_, position, thread);
    const bool has_succeeded = work_(ticket);

    // A failed item also waits for its turn, so that the earliest failure is reported.
    if (!ticket.wait()) return false;
    if (!has_succeeded) {
      failed_thread_ = thread;
      announce_failure();
      return false;
    }

    // A later item may have thrown meanwhile, and a plain store would overwrite its kFailed.
    if (current_.compare_exchange_strong(position, position + 1)) current_.notify_all();
    return true;
  }

  /// Makes all present and future calls of OrderedTicket::wait() return false.
  void announce_failure() {
    current_ = OrderedTicket::kFailed;
    current_.notify_all();
  }

  const std::function<bool(std::size_t)>& fetch_;
  const std::function<bool(OrderedTicket&)>& work_;
  OrderedTicket::Current current_{0};
  std::optional<std::size_t> failed_thread_;  ///< Written only by the item whose turn it is.

  std::mutex fetch_mutex_;  ///< Guards the calls of fetch_, and the members below.
  std::uint32_t fetched_count_ = 0;
  bool has_stream_ended_ = false;
};

}  // namespace

void parallel_for(std::size_t task_count, unsigned threads,
                  const std::function<void(std::size_t)>& work) {
  std::atomic<std::size_t> next_task{0};
  std::atomic<bool> has_failed{false};
  std::exception_ptr first_exception;

  const auto run_tasks = [&] {
    while (true) {
      // Relaxed: the counter only hands out tasks; joining the threads publishes their results.
      const std::size_t task = next_task.fetch_add(1, std::memory_order_relaxed);
      if (task >= task_count) return;

      try {
        work(task);
      } catch (...) {
        const bool is_first_failure = !has_failed.exchange(true);
        if (is_first_failure) first_exception = std::current_exception();
        next_task.store(task_count, std::memory_order_relaxed);  // Skip the remaining tasks.
      }
    }
  };

  // The calling thread works too. The end of this scope joins the other threads.
  {
    std::vector<std::jthread> helpers;
    const std::size_t thread_count = std::min<std::size_t>(threads, task_count);
    try {
      for (std::size_t i = 1; i < thread_count; ++i) helpers.emplace_back(run_tasks);
    } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch)
      // The system allows no more threads. The threads that have started take all tasks.
    }
    run_tasks();
  }

  if (first_exception) std::rethrow_exception(first_exception);
}

void parallel_for_ranges(std::size_t size, std::size_t step, unsigned threads,
                         const std::function<void(std::size_t, std::size_t)>& work) {
  parallel_for((size + step - 1) / step, threads,
               [&](std::size_t task) { work(task * step, std::min(size, (task + 1) * step)); });
}

bool OrderedTicket::wait() const {
  // kFailed exceeds every position, so a failure also ends the wait.
  for (std::uint32_t seen = current_; seen < position_; seen = current_) current_.wait(seen);
  return current_ != kFailed;
}

std::optional<std::size_t> run_ordered_loop(unsigned threads,
                                            const std::function<bool(std::size_t)>& fetch,
                                            const std::function<bool(OrderedTicket&)>& work) {
  OrderedLoop loop(fetch, work);
  parallel_for(threads, threads, [&](std::size_t thread) { loop.run_thread(thread); });
  return loop.failed_thread();
}

}  // namespace hogwild::sgd
