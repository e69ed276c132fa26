#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <vector>

#include "daemon/host/log_line.hpp"
#include "http/status.hpp"

namespace hogwild::daemon {

/// The latest log lines in memory, a bounded number per level. So frequent lines do not displace
/// rare ones.
/// Threads: any. A mutex is held for one push, or for one copy of the requested lines.
class LogRing {
 public:
  /// REQUIRES: lines_per_level > 0.
  explicit LogRing(std::size_t lines_per_level);
  /// Keeps a line, and drops the oldest one of its level if it is full.
  void push(std::chrono::system_clock::time_point time, LogLevel level, std::string text);
  /// Oldest first.
  [[nodiscard]] std::vector<http::LogLine> lines(const http::LogQuery& query) const;

 private:
  // Fixed after construction
  std::size_t lines_per_level_;
  // Under mutex_
  mutable std::mutex mutex_;
  std::uint64_t last_sequence_ = 0;
  std::array<std::deque<http::LogLine>, kLogLevelCount> levels_;
};

}  // namespace hogwild::daemon
