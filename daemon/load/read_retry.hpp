#pragma once

// The policy for faults of the storage. It is the same for all formats, commands and phases:
//
//   a wrong name, or invalid content   fails immediately, with exit code 3
//   a read that fails                  is retried for kStorageTimeout, and then gives exit code 1
//   a read that hangs                  makes a member leave after kStorageTimeout, with exit code 1
//
// So a cluster needs no defence against bad storage other than the one against a dead member.
// open_input() applies the retries to a Source.
// StartupWatchdog and then ReadMonitor look for hangs.

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "sgd/base/error.hpp"
#include "sgd/rows/dataset/source.hpp"

namespace hogwild::daemon {

/// The time for which a read may make no progress. It covers the failover of a network file
/// system, and is short enough for a supervisor to restart a node whose mount is gone for good.
inline constexpr std::chrono::seconds kStorageTimeout{60};

/// Prints on standard error that the read with this `error` will be retried.
void warn_of_retries(const sgd::DataError& error);

/// The callbacks for problems with reading. Any thread may call them.
struct ReadHandlers {
  /// Called when a thread starts to wait for an unreadable file, and when it stops waiting.
  std::function<void(const sgd::DataError&)> on_wait_started = warn_of_retries;
  std::function<void()> on_wait_ended = [] {};

  // Only for rows that a node reads while it trains.
  sgd::CorruptionHandler on_failure{};  ///< Called if the rows cannot be used, for good.
  sgd::DiskFullHandler on_disk_full{};  ///< Called if the temporary directory has no room for them.
  sgd::CancelCheck has_given_up{};      ///< Returns true once no thread should wait for them.
};

/// Paces the attempts of one read with exponential backoff. Thread safety: calls must not overlap.
class ReadRetry {
 public:
  /// `handlers` are told when a wait starts and ends, and must outlive this object.
  explicit ReadRetry(const ReadHandlers& handlers, sgd::CancelCheck is_cancelled = {},
                     std::chrono::milliseconds timeout = kStorageTimeout)
      : handlers_(handlers), is_cancelled_(std::move(is_cancelled)), timeout_(timeout) {}
  ReadRetry(const ReadRetry&) = delete;
  ~ReadRetry() { note_progress(); }

  /// Calls `attempt` until its sgd::Result is not kUnreadable, the timeout has passed, or the read
  /// is cancelled. Returns the last result.
  [[nodiscard]] auto run(const auto& attempt) {
    for (;;) {
      auto result = attempt();
      if (result || !back_off(result.error())) return result;
    }
  }
  /// Ends the current wait, so that the next fault gets the whole timeout.
  void note_progress();

 private:
  /// Sleeps until the next attempt is due. Returns false if there should be none.
  [[nodiscard]] bool back_off(const sgd::DataError& error);

  const ReadHandlers& handlers_;
  sgd::CancelCheck is_cancelled_;
  std::chrono::milliseconds timeout_;
  std::optional<std::chrono::steady_clock::time_point> waiting_since_;
};

/// Calls `attempt` like ReadRetry::run(), and warns on standard error. Use it for a file that is
/// read in one piece, such as a model.
[[nodiscard]] auto read_with_retries(const auto& attempt) {
  const ReadHandlers handlers;
  return ReadRetry(handlers).run(attempt);
}

/// Finds the sgd::StorageCall objects that neither end nor use the CPU.
///
/// It counts polls instead of reading a clock, so a process that was frozen does not blame its
/// storage. Thread safety: calls must not overlap.
class ReadStallDetector {
 public:
  /// A call without progress.
  struct Stall {
    std::string file;
    std::chrono::seconds duration;

    /// Returns the error that names the file.
    [[nodiscard]] sgd::DataError to_error() const {
      return {.file = file,
              .reason = "the read has stalled",
              .cause = sgd::DataError::Cause::kUnreadable};
    }
  };

  /// Returns the longest stall, if any call has made no progress since the last poll. Call it once
  /// per second.
  [[nodiscard]] std::optional<Stall> poll();
  /// Returns true if the last poll has found a long call that makes progress.
  [[nodiscard]] bool has_seen_progress() const { return has_seen_progress_; }

 private:
  struct Observation {
    std::chrono::nanoseconds cpu_time;  ///< At the last progress.
    std::chrono::seconds stalled_for{0};
  };

  std::map<std::uint64_t, Observation> calls_;  ///< By id.
  bool has_seen_progress_ = false;
};

/// A read that owns all that it uses, and stops early if its argument returns true.
using DetachedRead = std::function<sgd::Result<sgd::Batches>(const sgd::CancelCheck&)>;

/// Runs `read` on a separate thread, because a call that hangs in the kernel cannot be cancelled.
/// Returns its result, or nullopt as soon as `should_abandon` returns true. Rethrows its exception.
[[nodiscard]] std::optional<sgd::Result<sgd::Batches>> read_detached(
    DetachedRead read, const sgd::CancelCheck& should_abandon);

/// Returns true while a thread of read_detached() runs. The process must then end with _exit().
[[nodiscard]] bool has_detached_reads();

}  // namespace hogwild::daemon
