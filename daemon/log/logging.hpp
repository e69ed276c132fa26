#pragma once

// daemon/log/ handles the program's log, error messages and progress display.
//
// A node logs structured events through Logging. The calling thread formats a LogRecord as text or
// JSON (log_line.hpp) and queues it. One background thread passes each line to:
//
//   Console            standard error or --log-file, if the log level allows the line
//   LogFile            filtered_logs.txt (the same lines) and all_logs.txt (every level)
//   ring buffers       the most recent lines of each level, for GET /v1/logs
//
// If a progress display shares standard error with the log, as in `hogwild local`, warnings and
// errors are printed there as sentences. Structured lines appear only from verbosity 2 on, and
// end when the result is printed (ScreenGate).
//
// Logging never blocks the caller: under overload, lines are dropped and counted. The two files may
// be uploaded and /v1/logs needs no token, so text that quotes the user's data has its own type,
// SensitiveText, and goes only to the console.
//
// Commands print errors with report_error() (errors.hpp), sentences with print_prose()
// (console.hpp), and data with print_to() (daemon/os/messages.hpp). ProgressDisplay shows how far
// the stages of a long command are.

#include <atomic>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/log/log_line.hpp"
#include "http/api/types.hpp"

namespace spdlog {
class async_logger;
namespace details {
class thread_pool;
}
}  // namespace spdlog

namespace hogwild::daemon {

/// The asynchronous log of a process. Every line goes to `all_logs.txt` and to the buffer behind
/// /v1/logs. If the level allows it, the line also goes to the console and `filtered_logs.txt`.
///
/// Memory is bounded: kTraffic lines are dropped when the queue is three quarters full, and the
/// oldest lines when it is full.
/// Thread safety: any thread may log. It formats and queues the line, and never waits for I/O.
class Logging {
 public:
  /// Creates the log and starts its writer thread. Fails if --log-file cannot be opened.
  [[nodiscard]] static std::expected<std::unique_ptr<Logging>, std::string> open(
      const LogOptions& options);
  /// Writes the queued lines.
  ~Logging();
  Logging(const Logging&) = delete;
  Logging& operator=(const Logging&) = delete;

  /// Logs `event`, a snake_case name such as `member_joined`, with `fields`. For a routine event,
  /// pass a LogLevel as the priority.
  void event(LogPriority priority, std::string_view event,
             std::initializer_list<LogField> fields = {}) {
    this->event(priority, event, std::span(fields));
  }
  /// Logs `event` with a list of fields that was built at run time.
  void event(LogPriority priority, std::string_view event, std::span<const LogField> fields) {
    log(priority, event, fields, /*is_sensitive=*/false);
  }
  /// Logs a problem that the process can survive. It is printed at every verbosity.
  void warning(std::string_view name, std::initializer_list<LogField> fields = {}) {
    event(kLogWarning, name, fields);
  }
  /// Logs a problem that ends the process or loses a result. It is printed at every verbosity.
  void error(std::string_view name, std::initializer_list<LogField> fields) {
    event(kLogError, name, fields);
  }
  /// Logs the error of `result`, if it has one, as the reason of the warning `name`.
  void warn_if_failed(std::string_view name, const std::expected<void, std::string>& result) {
    if (!result) warning(name, {{"reason", result.error()}});
  }
  /// Logs `event` with the field `key`=`text` to the console only, because the log files may be
  /// uploaded and /v1/logs needs no token.
  void log_sensitive(LogPriority priority, std::string_view event, std::string_view key,
                     const SensitiveText& text);
  /// Returns true if lines at `level` reach the console. Use it to skip building expensive lines.
  [[nodiscard]] bool is_enabled(LogLevel level) const;
  /// Changes the level for the console and `filtered_logs.txt`.
  void set_level(LogLevel level);

  /// Reopens --log-file after log rotation. On failure, logging continues to the old file.
  [[nodiscard]] std::expected<void, std::string> reopen();

  /// Returns the most recent lines that match `query`, oldest first. Each level keeps its own
  /// kRingLinesPerLevel lines, so frequent lines do not evict rare ones.
  [[nodiscard]] std::vector<http::LogLine> lines(const http::LogQuery& query) const;

  /// Starts writing `filtered_logs.txt` and `all_logs.txt` in `directory`, beginning with the lines
  /// logged so far. REQUIRES: the directory exists; called at most once.
  [[nodiscard]] std::expected<void, std::string> open_files(const std::filesystem::path& directory);
  /// Drains the queue, logs the number of dropped lines if any, then syncs both log files. Later
  /// lines are still appended, and another call syncs them. Fails if the files were not opened or
  /// could not be written.
  [[nodiscard]] std::expected<void, std::string> finish_files();
  /// Waits up to two seconds for all lines logged so far to be written. Returns false on timeout.
  bool drain();

  /// Returns the number of lines dropped because the queue was full or a file reached its limit.
  [[nodiscard]] std::uint64_t dropped_lines();

  /// The capacity of the queue to the writer thread.
  static constexpr std::size_t kMaxQueuedLines = 2048;
  /// The number of recent lines per level that are kept in memory for /v1/logs.
  static constexpr std::size_t kRingLinesPerLevel = 1000;
  /// The size at which a log file stops accepting lines of the most verbose level (kTraffic). Other
  /// lines stop at twice this.
  static constexpr std::uint64_t kMaxFileBytes = 64U << 20U;

 private:
  class Sink;
  explicit Logging(const LogOptions& options);
  void log(LogPriority priority, std::string_view event, std::span<const LogField> fields,
           bool is_sensitive);

  // Constant after construction.
  LogOptions options_;  ///< The initial options. The current level is in `sink_`.
  std::shared_ptr<Sink> sink_;
  std::shared_ptr<spdlog::details::thread_pool> pool_;
  std::shared_ptr<spdlog::async_logger> logger_;

  // Counters that any thread updates, with relaxed ordering.
  std::atomic<std::uint64_t> queued_lines_{0};
  std::atomic<std::uint64_t> dropped_lines_{0};
};

/// Logs a warning if other users can access a token or private key file. Users often create these
/// files by hand, so they are accepted anyway.
void warn_if_not_private(const std::filesystem::path& path, Logging& log);

}  // namespace hogwild::daemon
