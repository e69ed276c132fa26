// Simulated time, and the resources that nodes compete for: cores and links.
//
// Nothing here knows the protocol, and nothing draws random numbers. All limits are read at each
// use, so a test may change them in the middle of a run.
#pragma once

#include <algorithm>
#include <cassert>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

namespace hogwild::sim {

using Instant = std::chrono::steady_clock::time_point;
using Duration = std::chrono::nanoseconds;

/// The CPU time that a node's network thread needs for each operation. By default, all are free.
/// SimOptions::updates_per_second sets the cost of training.
struct CpuCosts {
  Duration receive{0};       ///< Per datagram.
  Duration receive_byte{0};  ///< Per byte of a datagram or TCP message, to decode and apply it.
  Duration send{0};          ///< Per datagram.
  Duration send_byte{0};     ///< Per byte of a datagram or TCP message.
  Duration tcp_message{0};   ///< Per TCP request or response, at each end.
  Duration turn{0};          ///< Per turn of the event loop.

  /// Returns costs similar to the daemon's on loopback: 5 to 15 µs to receive a datagram.
  [[nodiscard]] static constexpr CpuCosts typical() {
    using namespace std::chrono_literals;
    return {.receive = 5us,
            .receive_byte = 8ns,
            .send = 5us,
            .send_byte = 1ns,
            .tcp_message = 50us,
            .turn = 5us};
  }
};

/// Returns the time that `bytes` bytes take at `per_byte` each.
[[nodiscard]] inline Duration time_for_bytes(std::size_t bytes, Duration per_byte) {
  return per_byte * static_cast<Duration::rep>(bytes);
}

/// The resources of a simulated cluster. By default, all are unlimited.
struct Limits {
  CpuCosts cpu{};
  /// The cores that all threads of all nodes share. Without a value, each thread has its own core.
  std::optional<std::size_t> cores{};
  /// How long a thread may keep a shared core while other threads wait.
  Duration time_slice = std::chrono::milliseconds(3);
  /// The capacity of each node's link, in each direction.
  std::optional<double> link_bytes_per_second{};
  /// The queue in front of a limited link. A datagram that does not fit is dropped.
  std::size_t link_queue_bytes = 128U << 10U;
  /// The capacities of the receive buffers of a node's two UDP sockets. The daemon requests about
  /// 360 and 2,900 datagrams. Without privileges, Linux grants about 180 each.
  std::optional<std::size_t> gossip_buffer_datagrams{};
  std::optional<std::size_t> data_buffer_datagrams{};
};

/// The simulated clock and its pending events. Events with equal times run in the order in which
/// they were scheduled.
class EventQueue {
 public:
  [[nodiscard]] Instant now() const { return now_; }

  /// Schedules `action` to run after `delay`. REQUIRES: `delay` is not negative.
  void schedule(Duration delay, std::function<void()> action) {
    assert(delay >= Duration::zero());
    events_.push_back({now_ + delay, ++last_sequence_, std::move(action)});
    std::ranges::push_heap(events_, IsLater{});
  }

  /// Runs the next event. If none is due by `end`, advances the clock to `end` and returns false.
  bool run_next(Instant end) {
    if (events_.empty() || events_.front().time > end) {
      now_ = end;
      return false;
    }
    std::ranges::pop_heap(events_, IsLater{});
    const Event event = std::move(events_.back());
    events_.pop_back();
    now_ = event.time;
    event.action();
    return true;
  }

 private:
  struct Event {
    Instant time;
    std::uint64_t sequence;
    std::function<void()> action;
  };
  struct IsLater {
    bool operator()(const Event& a, const Event& b) const {
      return std::tie(a.time, a.sequence) > std::tie(b.time, b.sequence);
    }
  };

  Instant now_{std::chrono::seconds(1000)};
  std::uint64_t last_sequence_ = 0;
  std::vector<Event> events_;  ///< A heap with the earliest event in front.
};

/// Runs simulated threads on Limits::cores cores, round robin.
///
/// A thread keeps its core until it has no more work or its time slice is over. It is preempted
/// only between two steps. A thread that wakes up has no priority: it waits behind all others.
class Scheduler {
 public:
  using ThreadId = std::size_t;
  /// Performs a thread's next unit of work and returns the CPU time that it takes. Returns
  /// std::nullopt if there is no work; the thread then sleeps until wake().
  using Step = std::function<std::optional<Duration>()>;

  /// The time from wake() until a thread can run. It also makes time pass for a thread that wakes
  /// itself with a timer that is already due.
  static constexpr std::chrono::microseconds kWakeLatency{50};

  /// `events` and `limits` must outlive the scheduler.
  Scheduler(EventQueue& events, const Limits& limits) : events_(events), limits_(limits) {}

  /// Adds a sleeping thread.
  [[nodiscard]] ThreadId spawn(Step step) {
    threads_.push_back({.step = std::move(step)});
    return threads_.size() - 1;
  }

  /// Makes a sleeping thread runnable. Does nothing if the thread is awake.
  void wake(ThreadId id) {
    if (std::exchange(threads_[id].is_awake, true)) return;
    events_.schedule(kWakeLatency, [this, id] {
      runnable_.push_back(id);
      dispatch();
    });
  }

 private:
  struct Thread {
    Step step;
    bool is_awake = false;  ///< True while the thread is waking up, runnable or running.
    Instant slice_end{};
  };

  /// Gives the free cores to the threads that have waited longest.
  void dispatch() {
    while (!runnable_.empty() && (!limits_.cores || busy_cores_ < *limits_.cores)) {
      const ThreadId id = runnable_.front();
      runnable_.pop_front();
      ++busy_cores_;
      threads_[id].slice_end = events_.now() + limits_.time_slice;
      run(id);
    }
  }

  /// Runs the steps of a thread that has a core, until a step takes time or the thread sleeps.
  void run(ThreadId id) {
    while (const auto cost = threads_[id].step()) {
      if (*cost == Duration::zero()) continue;
      return events_.schedule(*cost, [this, id] { end_step(id); });
    }
    threads_[id].is_awake = false;
    --busy_cores_;
  }

  void end_step(ThreadId id) {
    if (events_.now() < threads_[id].slice_end) {
      run(id);
    } else {
      --busy_cores_;
      runnable_.push_back(id);
    }
    dispatch();
  }

  EventQueue& events_;
  const Limits& limits_;
  std::deque<Thread> threads_;
  std::deque<ThreadId> runnable_;
  std::size_t busy_cores_ = 0;
};

/// The CPU quota of one process, as under Linux's CFS bandwidth control. All threads run at full
/// speed until they have used up the quota of the current period, and then stop until it ends.
class CpuQuota {
 public:
  static constexpr std::chrono::milliseconds kPeriod{100};

  /// `period_end` is the end of the first period.
  explicit CpuQuota(Instant period_end) : period_end_(period_end) {}

  /// Returns for how long a process with a quota of `cores` must stop before its next step.
  [[nodiscard]] Duration find_delay(double cores, Instant now) {
    const auto quota = std::chrono::ceil<Duration>(cores * kPeriod);
    for (; period_end_ <= now; period_end_ += kPeriod) used_ -= std::min(used_, quota);
    return used_ < quota ? Duration::zero() : period_end_ - now;
  }
  /// Records a step. If it exceeds the quota, the following periods pay for the rest.
  void charge(Duration cpu_time) { used_ += cpu_time; }

 private:
  Instant period_end_;
  Duration used_{0};
};

/// One direction of a node's link: a drop-tail queue in front of a wire with limited capacity.
class Link {
 public:
  /// The size of the Ethernet, IP and UDP headers of a datagram.
  static constexpr std::size_t kHeaderBytes = 42;
  /// Longer TCP messages are transfers, which yield to datagrams and to short messages.
  static constexpr std::size_t kMaxShortMessageBytes = 1'400;

  /// Queues a datagram at `now`. Returns the time at which its last byte has passed, or
  /// std::nullopt if the queue is full.
  [[nodiscard]] std::optional<Instant> send_datagram(std::size_t bytes, Instant now,
                                                     const Limits& limits) {
    if (!limits.link_bytes_per_second) return now;
    const Duration wait = std::max(idle_at_, now) - now + transfer_backlog(now, limits);
    const double queued =
        std::chrono::duration<double>(wait).count() * *limits.link_bytes_per_second;
    if (queued + static_cast<double>(bytes) > static_cast<double>(limits.link_queue_bytes)) {
      return std::nullopt;
    }
    return send_packet(bytes, now, limits);
  }

  /// Queues a TCP message, which is never dropped. Returns the time when its last byte has passed.
  [[nodiscard]] Instant send_tcp_message(std::size_t bytes, Instant now, const Limits& limits) {
    if (!limits.link_bytes_per_second) return now;
    if (bytes <= kMaxShortMessageBytes) return send_packet(bytes, now, limits);
    transfers_end_at_ = std::max({transfers_end_at_, idle_at_, now}) +
                        serialization_time(bytes + kHeaderBytes, limits);
    return transfers_end_at_;
  }

 private:
  [[nodiscard]] static Duration serialization_time(std::size_t bytes, const Limits& limits) {
    return std::chrono::round<Duration>(
        std::chrono::duration<double>(static_cast<double>(bytes) / *limits.link_bytes_per_second));
  }

  /// Returns the delay that transfers add. TCP's congestion control keeps the queue half full.
  [[nodiscard]] Duration transfer_backlog(Instant now, const Limits& limits) const {
    return std::clamp<Duration>(transfers_end_at_ - std::max(idle_at_, now), Duration::zero(),
                                serialization_time(limits.link_queue_bytes / 2, limits));
  }

  [[nodiscard]] Instant send_packet(std::size_t bytes, Instant now, const Limits& limits) {
    const Duration backlog = transfer_backlog(now, limits);
    const Duration time = serialization_time(bytes + kHeaderBytes, limits);
    idle_at_ = std::max(idle_at_, now) + time;
    if (transfers_end_at_ > now) transfers_end_at_ += time;
    return idle_at_ + backlog;
  }

  Instant transfers_end_at_{};
  Instant idle_at_{};
};

}  // namespace hogwild::sim
