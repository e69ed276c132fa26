#include "sgd/base/parallel.hpp"

#include <exception>
#include <mutex>
#include <thread>

namespace hogwild::sgd {

void parallel_for(std::size_t task_count, unsigned threads,
                  const std::function<void(std::size_t)>& work) {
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

void parallel_for_ranges(std::size_t size, std::size_t step, unsigned threads,
                         const std::function<void(std::size_t, std::size_t)>& work) {
  parallel_for((size + step - 1) / step, threads,
               [&](std::size_t task) { work(task * step, std::min(size, (task + 1) * step)); });
}

bool OrderedTicket::wait() const {
  for (std::uint32_t seen = current_; seen < position_; seen = current_) current_.wait(seen);
  return current_ != kFailed;
}

std::optional<std::size_t> run_ordered_loop(unsigned threads,
                                            const std::function<bool(std::size_t)>& fetch,
                                            const std::function<bool(OrderedTicket&)>& work) {
  std::optional<std::size_t> failed_thread;
  OrderedTicket::Current current{0};
  const auto fail = [&current] {
    current = OrderedTicket::kFailed;
    current.notify_all();
  };
  std::mutex fetch_mutex;  // guards fetch(), fetched and is_done
  std::uint32_t fetched = 0;
  bool is_done = false;
  const auto work_on_next = [&](std::size_t thread) {
    std::unique_lock lock(fetch_mutex);
    if (std::exchange(is_done, true)) return false;  // stays true if fetch() throws
    if (!fetch(thread)) return false;
    is_done = false;
    std::uint32_t position = fetched++;
    OrderedTicket ticket(current, position, thread);
    lock.unlock();
    const bool has_succeeded = work(ticket);
    if (!ticket.wait()) return false;
    if (has_succeeded) {
      // A later item may have thrown meanwhile, and kFailed must stay.
      if (current.compare_exchange_strong(position, position + 1)) current.notify_all();
      return true;
    }
    failed_thread = thread;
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
  return failed_thread;
}

}  // namespace hogwild::sgd
