#pragma once

#include <cstdint>
#include <expected>
#include <filesystem>
#include <string>
#include <string_view>

#include "daemon/host/log_line.hpp"

namespace hogwild::daemon {

/// A file of log lines of a run, which may be opened after the first lines came.
/// Threads: one at a time; the caller locks.
/// Invariants: at most kMostPendingBytes wait for the file to be opened, and it takes kTraffic
/// lines only while it has fewer than `most_bytes`, others up to twice that. It has whole lines
/// only, also on a full disk.
class LogFile {
 public:
  static constexpr std::size_t kMaxPendingBytes = 1U << 20U;

  explicit LogFile(std::uint64_t max_bytes) : max_bytes_(max_bytes) {}
  ~LogFile();
  LogFile(const LogFile&) = delete;
  LogFile& operator=(const LogFile&) = delete;

  /// Starts `path` anew under the temporary name `path`.partial, with the lines that came before.
  [[nodiscard]] std::expected<void, std::string> open(const std::filesystem::path& path);
  /// Syncs the file and gives it its name. Creates the directory again if it was moved away. Later
  /// lines are appended, and another call syncs them. Error: the file
  /// keeps its temporary name, or was never opened.
  [[nodiscard]] std::expected<void, std::string> finish();

  void append(LogLevel level, std::string_view line);
  void flush();

  [[nodiscard]] std::uint64_t dropped_lines() const { return dropped_lines_; }

 private:
  /// For a name that a rename cannot give: the directory was moved away, or the name is a mount
  /// point.
  [[nodiscard]] std::expected<void, std::string> copy_to_final_path();
  [[nodiscard]] bool is_open() const { return descriptor_ >= 0; }
  [[nodiscard]] bool has_capacity(LogLevel level, std::size_t bytes) const;

  std::uint64_t max_bytes_;
  std::filesystem::path path_;
  int descriptor_ = -1;
  std::string pending_;             // not written yet
  std::uint64_t bytes_ = 0;         // written and pending
  std::uint64_t dropped_before_open_ = 0;  // without room before the file was opened
  std::uint64_t dropped_lines_ = 0;
  bool has_failed_ = false;  // to write a line
  bool has_final_name_ = false;    // no longer the temporary one
};

}  // namespace hogwild::daemon
