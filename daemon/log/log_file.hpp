#pragma once

#include <cstdint>
#include <expected>
#include <filesystem>
#include <string>
#include <string_view>

#include "daemon/log/log_line.hpp"

namespace hogwild::daemon {

/// A size-limited log file in a run's output directory. It accepts lines before it is opened, and
/// buffers up to kMaxPendingBytes of them.
///
/// kTraffic lines are dropped once the file would exceed `max_bytes`, and other lines at twice that
/// size. The file never ends in a partial line, even if the disk is full.
/// Thread safety: none; the caller must lock.
class LogFile {
 public:
  /// The maximum size of the lines buffered before open().
  static constexpr std::size_t kMaxPendingBytes = 1U << 20U;

  /// Creates a log file that is not open yet. It drops the most verbose lines (kTraffic) beyond
  /// `max_bytes`, and all lines beyond twice that size.
  explicit LogFile(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}
  ~LogFile();
  LogFile(const LogFile&) = delete;
  LogFile& operator=(const LogFile&) = delete;

  /// Creates or replaces `path`, and writes the buffered lines to it. REQUIRES: no file is open.
  [[nodiscard]] std::expected<void, std::string> open(const std::filesystem::path& path);
  /// Syncs the file. Later lines are still appended, and another call syncs them.
  /// Fails if a write failed, or if the file was never opened.
  [[nodiscard]] std::expected<void, std::string> finish();

  /// Buffers `line` and a newline, or drops the line if the size limit for `level` is reached.
  void append(LogLevel level, std::string_view line);
  /// Writes the buffered lines, without syncing. Does nothing before open().
  void flush();

  /// Returns the number of lines dropped at a size limit. Drops before open() count only after it.
  [[nodiscard]] std::uint64_t dropped_lines() const { return dropped_lines_; }

 private:
  [[nodiscard]] bool is_open() const { return descriptor_ >= 0; }
  [[nodiscard]] bool has_capacity(LogLevel level, std::size_t bytes) const;

  std::uint64_t max_bytes_;
  std::filesystem::path path_;
  int descriptor_ = -1;
  std::string pending_;      // Lines not yet written.
  std::uint64_t bytes_ = 0;  // The total size of written and pending lines.
  std::uint64_t dropped_before_open_ = 0;
  std::uint64_t dropped_lines_ = 0;
  bool has_failed_ = false;  // True if a write has failed.
};

}  // namespace hogwild::daemon
