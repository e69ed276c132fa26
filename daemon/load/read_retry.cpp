#include "daemon/load/read_retry.hpp"

#include <algorithm>
#include <atomic>
#include <future>
#include <thread>
#include <utility>

#include "daemon/log/errors.hpp"
#include "daemon/os/clocks.hpp"
#include "sgd/rows/io/storage_call.hpp"

namespace hogwild::daemon {
namespace {

/// The first delay before a retry, and the interval at which a waiting thread polls for its stop.
constexpr std::chrono::milliseconds kMinReadRetryDelay{20};
constexpr std::chrono::milliseconds kMaxReadRetryDelay{2000};
/// The CPU time that counts as progress. The timers of an idle Parquet reader use less.
constexpr std::chrono::milliseconds kMinReadCpuTime{5};

constinit std::atomic<int> detached_read_count = 0;

}  // namespace

void warn_of_retries(const sgd::DataError& error) {
  report_data_warning(error.message() + "; retrying for a minute");
}

void ReadRetry::note_progress() {
  if (!waiting_since_) return;
  waiting_since_.reset();
  handlers_.on_wait_ended();
}

bool ReadRetry::back_off(const sgd::DataError& error) {
  const auto should_stop = [this] { return is_cancelled_ && is_cancelled_(); };
  if (error.cause != sgd::DataError::Cause::kUnreadable || should_stop()) return false;

  const auto now = std::chrono::steady_clock::now();
  if (!waiting_since_) {
    handlers_.on_wait_started(error);
    waiting_since_ = now;
  }
  const auto waited = now - *waiting_since_;
  if (waited >= timeout_) return false;

  // Sleep as long as the wait has lasted so far, which doubles the delay with each attempt.
  const auto next_attempt_at = now + std::min<std::chrono::nanoseconds>(waited, kMaxReadRetryDelay);
  do {
    std::this_thread::sleep_for(kMinReadRetryDelay);
    if (should_stop()) return false;
  } while (std::chrono::steady_clock::now() < next_attempt_at);
  return true;
}

std::optional<ReadStallDetector::Stall> ReadStallDetector::poll() {
  // This runs once per second. A pending call to the storage counts as stalled while it uses almost
  // no CPU time.
  const auto earlier = std::exchange(calls_, {});
  std::optional<Stall> longest;
  has_seen_progress_ = false;

  for (const sgd::StorageCall::Pending& call : sgd::StorageCall::list_pending()) {
    Observation& seen = calls_[call.id];
    seen = {.cpu_time = read_clock(call.cpu_clock)};
    const auto before = earlier.find(call.id);
    if (before == earlier.end()) continue;  // The call has started since the last poll.
    if (seen.cpu_time - before->second.cpu_time >= kMinReadCpuTime) {
      has_seen_progress_ = true;
      continue;
    }

    // The call has stalled for one more second. Keep the CPU time of its last progress.
    seen = before->second;
    ++seen.stalled_for;
    if (!longest || seen.stalled_for > longest->duration) longest = {call.file, seen.stalled_for};
  }
  return longest;
}

std::optional<sgd::Result<sgd::Batches>> read_detached(DetachedRead read,
                                                       const sgd::CancelCheck& should_abandon) {
  std::packaged_task<sgd::Result<sgd::Batches>(const sgd::CancelCheck&)> task(std::move(read));
  auto result = task.get_future();
  std::jthread thread([task = std::move(task)](const std::stop_token& stop) mutable {
    // Run the task as a temporary, which is destroyed before the read counts as ended.
    std::exchange(task, {})([&stop] { return stop.stop_requested(); });
    --detached_read_count;
  });
  ++detached_read_count;

  while (result.wait_for(kMinReadRetryDelay) != std::future_status::ready) {
    if (!should_abandon()) continue;
    thread.request_stop();
    thread.detach();
    return std::nullopt;
  }
  return result.get();
}

bool has_detached_reads() { return detached_read_count > 0; }

}  // namespace hogwild::daemon
