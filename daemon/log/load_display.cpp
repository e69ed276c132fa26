#include "daemon/log/load_display.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <mutex>
#include <utility>
#include <vector>

#include "daemon/log/console.hpp"
#include "daemon/os/messages.hpp"
#include "http/util/format.hpp"

namespace hogwild::daemon {

bool draw_status_line(std::string_view line) {
  const auto width = terminal_width(STDERR_FILENO);
  const pid_t foreground = ::tcgetpgrp(STDERR_FILENO);
  const bool is_background_job = foreground > 0 && foreground != ::getpgrp();
  if (!width || is_background_job) return false;

  // A line that wraps could not be erased, so drop its last items.
  while (line.size() >= *width && line.contains(',')) line = line.substr(0, line.rfind(','));
  redraw_line(stderr, line.substr(0, *width - 1));
  return true;
}

std::optional<double> loaded_ratio(const sgd::LoadProgress& progress) {
  const auto total = static_cast<double>(progress.total_bytes);
  if (total == 0) return std::nullopt;
  return std::min(static_cast<double>(progress.bytes) / total, 1.0);  // A file may grow.
}

std::string format_percent_loaded(const sgd::LoadProgress& progress) {
  const std::uint64_t total = progress.total_bytes;
  if (total == 0) return {};
  return std::to_string(100 * std::min(progress.bytes.load(), total) / total);  // A file may grow.
}

std::string format_progress_bar(double done) {
  constexpr std::size_t kWidth = 20;
  const auto percent = static_cast<std::size_t>(100 * std::clamp(done, 0.0, 1.0));
  return fmt::format("[{:-<{}}] {:2} %", std::string(percent * kWidth / 100, '#'), kWidth, percent);
}

std::string format_load_progress(std::string_view activity, const sgd::LoadProgress& progress,
                                 double seconds) {
  using http::format_si;
  const auto bytes = static_cast<double>(progress.bytes);
  const auto total = static_cast<double>(progress.total_bytes);
  const auto rows = static_cast<double>(progress.rows);

  // After the input has been read, its rows are shuffled.
  if (const auto shuffled = static_cast<double>(progress.laid_out_rows); shuffled > 0) {
    return fmt::format("shuffling {}  {} of {} rows", format_progress_bar(shuffled / rows),
                       format_si(shuffled), format_si(rows));
  }

  // A bar needs the total size, which is unknown for a pipe, and outdated for a file that grows.
  const bool has_bar = bytes > 0 && bytes <= total;
  std::vector<std::string> items;
  if (bytes > 0) {
    items.push_back(format_si(bytes, "B") + (has_bar ? " of " + format_si(total, "B") : ""));
  }
  if (has_bar && bytes < total) {
    // The remaining time is the remaining bytes, divided by the mean rate so far.
    items.push_back(http::format_elapsed(seconds * (total - bytes) / bytes) + " left");
  } else if (!has_bar && bytes > 0) {
    items.push_back(format_si(bytes / seconds, "B/s"));
  } else {
    items.push_back(http::format_elapsed(seconds) + " so far");
  }
  if (rows > 0) items.push_back(format_si(rows) + " rows");  // Last, because it may be cut off.

  return fmt::format("{}{}  {}", activity, has_bar ? ' ' + format_progress_bar(bytes / total) : "",
                     fmt::join(items, ", "));
}

LoadDisplay::LoadDisplay(std::string activity) {
  if (!terminal_width(STDERR_FILENO)) return;
  const auto start = std::chrono::steady_clock::now();
  thread_ =
      std::jthread([this, activity = std::move(activity), start](const std::stop_token& stop) {
        draw_until_stopped(activity, start, stop);
      });
}

void LoadDisplay::draw_until_stopped(std::string_view activity,
                                     std::chrono::steady_clock::time_point start,
                                     const std::stop_token& stop) const {
  constexpr std::chrono::milliseconds kRefreshInterval{200};
  // The mutex guards nothing. It only serves a sleep that a request to stop ends at once.
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any sleeper;
  const auto is_stopped = [&stop] { return stop.stop_requested(); };

  bool has_line = false;
  while (!sleeper.wait_for(lock, stop, kRefreshInterval, is_stopped)) {
    const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - start;
    has_line = draw_status_line(format_load_progress(activity, progress_, elapsed.count()));
  }
  if (has_line) redraw_line(stderr);
}

}  // namespace hogwild::daemon
