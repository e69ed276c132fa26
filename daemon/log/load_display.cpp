#include "daemon/log/load_display.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <mutex>

#include "daemon/log/console.hpp"
#include "daemon/os/messages.hpp"

namespace hogwild::daemon {

std::string format_percent_loaded(const sgd::LoadProgress& progress) {
  const std::uint64_t total = progress.total_bytes;
  if (total == 0) return {};
  return std::to_string(100 * std::min(progress.bytes.load(), total) / total);  // A file may grow.
}

std::string format_load_progress(const sgd::LoadProgress& progress, double seconds) {
  const double gigabytes = static_cast<double>(progress.bytes) * 1e-9;
  const double total_gigabytes = static_cast<double>(progress.total_bytes) * 1e-9;
  const double million_rows = static_cast<double>(progress.rows) * 1e-6;
  if (const double million_shuffled = static_cast<double>(progress.laid_out_rows) * 1e-6;
      million_shuffled > 0) {
    return fmt::format("shuffling: {:.1f} of {:.1f} million rows", million_shuffled, million_rows);
  }
  if (gigabytes == 0 && million_rows == 0) return fmt::format("loading: {:.0f} s", seconds);
  const std::string total_suffix =
      fmt::format("of {:.2f} GB ({} %)", total_gigabytes, format_percent_loaded(progress));
  return fmt::format("loading: {:.2f} {}, {:.1f} million rows, {:.2f} GB/s", gigabytes,
                     total_gigabytes > 0 ? total_suffix : "GB", million_rows, gigabytes / seconds);
}

LoadDisplay::LoadDisplay() {
  if (!terminal_size(STDERR_FILENO)) return;
  thread_ =
      std::jthread([this, start = std::chrono::steady_clock::now()](const std::stop_token& stop) {
        constexpr std::chrono::milliseconds kRefreshInterval{200};
        std::mutex mutex;
        std::unique_lock lock(mutex);
        std::condition_variable_any sleeper;
        bool has_line = false;
        while (!sleeper.wait_for(lock, stop, kRefreshInterval,
                                 [&stop] { return stop.stop_requested(); })) {
          const std::chrono::duration<double> time = std::chrono::steady_clock::now() - start;
          // Return to the start of the line, print, and erase the rest of the line.
          print_to(stderr, "\r{}\x1b[K", format_load_progress(progress_, time.count()));
          has_line = true;
        }
        if (has_line) print_to(stderr, "\r\x1b[K");
      });
}

}  // namespace hogwild::daemon
