#include "daemon/load/startup_watchdog.hpp"

#include <pthread.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <mutex>

#include "daemon/load/data_failure.hpp"
#include "daemon/load/read_retry.hpp"
#include "daemon/log/errors.hpp"

namespace hogwild::daemon {
namespace {

/// Polls once per second until `stop`. Ends the process if a read hangs, unless it `may_wait`.
void watch_startup_reads(const std::stop_token& stop, bool may_wait) {
  ReadStallDetector stalls;
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any sleeper;
  const auto should_stop = [&] { return stop.stop_requested(); };

  while (!sleeper.wait_for(lock, stop, std::chrono::seconds(1), should_stop)) {
    const auto stall = stalls.poll();
    if (may_wait || !stall || stall->duration < kStorageTimeout) continue;
    const sgd::DataError error = stall->to_error();
    ::_exit(report_error("node", error.message(), to_exit_code(error)));
  }
}

}  // namespace

StartupWatchdog::StartupWatchdog(bool may_wait) : thread_(watch_startup_reads, may_wait) {
  // The watchdog's thread has started with the old mask, so it receives the signals from now on.
  sigset_t signals;
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGINT);
  ::sigaddset(&signals, SIGTERM);
  ::pthread_sigmask(SIG_BLOCK, &signals, &previous_mask_);
}

StartupWatchdog::~StartupWatchdog() { ::pthread_sigmask(SIG_SETMASK, &previous_mask_, nullptr); }

}  // namespace hogwild::daemon
