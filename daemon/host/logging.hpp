#pragma once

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

#include "daemon/host/log_line.hpp"
#include "http/status.hpp"

namespace spdlog {
class async_logger;
namespace details {
class thread_pool;
}
}  // namespace spdlog

namespace hogwild::daemon {

/// The log of a process. A line goes to standard error or --log-file and to `filtered_logs.txt` if
/// the level allows it, and always to `all_logs.txt` and the memory of /v1/logs.
///
/// Threads: any. A caller formats its line and passes it to the thread of spdlog, and never waits.
/// Invariant: memory is bounded. If the queue is nearly full, kTraffic lines are dropped, and
/// beyond that the oldest lines. The files of a run take kTraffic lines up to kMostFileBytes.
class Logging {
 public:
  /// Starts the log's thread. Error: --log-file cannot be opened; the text names it and why.
  [[nodiscard]] static std::expected<std::unique_ptr<Logging>, std::string> open(
      const LogOptions& options);
  /// Writes what is queued. Files that were opened and not finished keep their temporary names.
  ~Logging();
  Logging(const Logging&) = delete;
  Logging& operator=(const Logging&) = delete;

  void event(LogLevel level, std::string_view event, std::initializer_list<LogField> fields = {}) {
    this->event(level, event, std::span(fields));
  }
  void event(LogLevel level, std::string_view event, std::span<const LogField> fields) {
    log(*main_logger_, level, /*is_warning=*/false, event, fields);
  }
  /// As event() at kMinimal, in the colour of a warning on a terminal.
  void warning(std::string_view event, std::initializer_list<LogField> fields = {}) {
    log(*main_logger_, LogLevel::kMinimal, /*is_warning=*/true, event, fields);
  }
  /// Prints a line that may quote data, on the console alone: files of a run are uploaded, and
  /// strangers may read /v1/logs. At kMinimal it is a warning.
  void log_sensitive(LogLevel level, std::string_view event, std::string_view key,
                      const SensitiveText& text);
  /// True if event(level, …) reaches the console: for lines that are costly to make.
  [[nodiscard]] bool is_enabled(LogLevel level) const;
  void set_level(LogLevel level);

  /// Opens --log-file again, for tools that move it. If that fails, the old file goes on.
  [[nodiscard]] std::expected<void, std::string> reopen();

  /// The latest lines, oldest first. Memory holds kRingLinesPerLevel of each level, so frequent
  /// lines do not displace rare ones.
  [[nodiscard]] std::vector<http::LogLine> lines(const http::LogQuery& query) const;

  /// From now on both files of a run are written in `directory`, under temporary names, beginning
  /// with what was logged so far. REQUIRES: the directory exists; not called before.
  [[nodiscard]] std::expected<void, std::string> open_files(const std::filesystem::path& directory);
  /// Writes all earlier lines to the files (in at most two seconds), syncs them and renames them.
  /// Logs first how many lines were dropped. Later lines are still appended; another call syncs
  /// them. Error: open_files() failed, or the disk fails.
  [[nodiscard]] std::expected<void, std::string> finish_files();
  /// Waits until everything logged so far is written; false if that took over two seconds.
  bool drain();

  /// Counts lines that met a full queue, or a file at its bound.
  [[nodiscard]] std::uint64_t dropped_lines();

  static constexpr std::size_t kMaxQueuedLines = 2048;
  static constexpr std::size_t kRingLinesPerLevel = 1000;
  static constexpr std::uint64_t kMaxFileBytes = 64U << 20U;

 private:
  class Sink;
  explicit Logging(const LogOptions& options);
  void log(spdlog::async_logger& logger, LogLevel level, bool is_warning, std::string_view event,
           std::span<const LogField> fields);

  // Fixed after construction
  LogFormat format_;
  std::shared_ptr<Sink> sink_;
  std::shared_ptr<spdlog::details::thread_pool> pool_;
  std::shared_ptr<spdlog::async_logger> main_logger_;
  std::shared_ptr<spdlog::async_logger> console_logger_;

  // Any thread, relaxed
  std::atomic<std::uint64_t> queued_lines_{0};
  std::atomic<std::uint64_t> dropped_lines_{0};
};

}  // namespace hogwild::daemon
