#include "daemon/host/log_ring.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace hogwild::daemon {

LogRing::LogRing(std::size_t lines_per_level) : lines_per_level_(lines_per_level) {
  assert(lines_per_level > 0);
}

void LogRing::push(std::chrono::system_clock::time_point time, LogLevel level, std::string text) {
  const std::scoped_lock lock(mutex_);
  auto& lines = levels_[static_cast<std::size_t>(level)];
  if (lines.size() == lines_per_level_) lines.pop_front();
  lines.push_back({++last_sequence_, std::chrono::floor<std::chrono::milliseconds>(time),
                   static_cast<int>(level), std::move(text)});
}

std::vector<http::LogLine> LogRing::lines(const http::LogQuery& query) const {
  std::vector<http::LogLine> found;
  const std::scoped_lock lock(mutex_);
  for (std::size_t level = 0; level <= static_cast<std::size_t>(query.level); ++level) {
    // The newest `limit` of all levels are among the newest `limit` of each.
    const auto& lines = levels_[level];
    const auto wanted = std::min(lines.size(), query.limit);
    for (auto line = lines.end() - static_cast<std::ptrdiff_t>(wanted); line != lines.end();
         ++line) {
      if (line->sequence > query.since) found.push_back(*line);
    }
  }
  std::ranges::sort(found, {}, &http::LogLine::sequence);
  if (found.size() > query.limit) {
    found.erase(found.begin(), found.end() - static_cast<std::ptrdiff_t>(query.limit));
  }
  return found;
}

}  // namespace hogwild::daemon
