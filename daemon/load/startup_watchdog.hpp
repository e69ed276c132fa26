#pragma once

#include <csignal>
#include <thread>

namespace hogwild::daemon {

/// Stands in for ReadMonitor while the main thread of `hogwild node` uses the storage itself,
/// before there is an event loop.
///
/// Its thread ends the process with kFailed if a read hangs for kStorageTimeout. It also takes
/// SIGINT and SIGTERM, because a thread that waits for a dead mount cannot run their handlers.
///
/// Thread safety: create and destroy it on the main thread. Threads and processes that start
/// meanwhile inherit the blocked signals, so none may outlive it.
class StartupWatchdog {
 public:
  /// If `may_wait` is true, reads have no time limit, and only the signals are taken.
  explicit StartupWatchdog(bool may_wait = false);
  StartupWatchdog(const StartupWatchdog&) = delete;
  ~StartupWatchdog();

 private:
  std::jthread thread_;
  sigset_t previous_mask_{};
};

}  // namespace hogwild::daemon
