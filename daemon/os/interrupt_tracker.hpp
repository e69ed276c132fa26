#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

namespace hogwild::daemon {

/// The meaning of a SIGINT.
enum class InterruptKind : std::uint8_t {
  kFirst,      ///< Requests a graceful shutdown.
  kDuplicate,  ///< Another delivery of the first request.
  kSecond,     ///< Requests an immediate exit, without saving.
};

/// Distinguishes a second Ctrl-C from a single Ctrl-C that is delivered twice.
///
/// Duplicates are common: timeout(1) signals both its child and its process group, and wrapper
/// scripts forward a signal that the terminal has already sent to the whole group.
///
/// Thread safety: record() is lock-free, so any thread or signal handler may call it.
class InterruptTracker {
 public:
  using Clock = std::chrono::steady_clock;

  /// Records a SIGINT that arrived at `now`, and returns its meaning.
  [[nodiscard]] InterruptKind record(Clock::time_point now = Clock::now()) {
    Clock::time_point first = kNever;
    if (first_.compare_exchange_strong(first, now)) return InterruptKind::kFirst;
    return now - first < kDuplicateWindow ? InterruptKind::kDuplicate : InterruptKind::kSecond;
  }

 private:
  /// Longer than a scheduling delay on a busy machine, and shorter than a person's reaction time.
  static constexpr std::chrono::milliseconds kDuplicateWindow{200};
  static constexpr Clock::time_point kNever = Clock::time_point::min();

  std::atomic<Clock::time_point> first_{kNever};
  static_assert(decltype(first_)::is_always_lock_free);
};

}  // namespace hogwild::daemon
