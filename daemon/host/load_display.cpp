#include "daemon/host/load_display.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <mutex>

#include "daemon/host/console.hpp"
#include "daemon/host/messages.hpp"

namespace hogwild::daemon {

std::string percent_loaded(const sgd::LoadProgress& progress) {
  const std::uint64_t total = progress.total_bytes;
  if (total == 0) return {};
  return std::to_string(100 * std::min(progress.bytes.load(), total) / total);  // A file may grow.
}

std::string load_line(const sgd::LoadProgress& progress, double seconds) {
  const double gigabytes = static_cast<double>(progress.bytes) * 1e-9;
  const double all_gigabytes = static_cast<double>(progress.total_bytes) * 1e-9;
  const double millions = static_cast<double>(progress.rows) * 1e-6;
  if (const double mixed = static_cast<double>(progress.laid_out_rows) * 1e-6; mixed > 0) {
    return fmt::format("mixing: {:.1f} of {:.1f} million rows", mixed, millions);
  }
  if (gigabytes == 0 && millions == 0) return fmt::format("loading: {:.0f} s", seconds);
  const std::string of_all =
      fmt::format("of {:.2f} GB ({} %)", all_gigabytes, percent_loaded(progress));
  return fmt::format("loading: {:.2f} {}, {:.1f} million rows, {:.2f} GB/s", gigabytes,
                     all_gigabytes > 0 ? of_all : "GB", millions, gigabytes / seconds);
}

LoadDisplay::LoadDisplay() {
  if (!terminal_size(STDERR_FILENO)) return;
  thread_ =
      std::jthread([this, start = std::chrono::steady_clock::now()](const std::stop_token& stop) {
        constexpr std::chrono::milliseconds kPause{200};
        std::mutex mutex;
        std::unique_lock lock(mutex);
        std::condition_variable_any never;
        bool has_line = false;
        while (!never.wait_for(lock, stop, kPause, [&stop] { return stop.stop_requested(); })) {
          const std::chrono::duration<double> time = std::chrono::steady_clock::now() - start;
          // Carriage return, text, and erasing to the end of the line.
          say(stderr, "\r{}\x1b[K", load_line(progress_, time.count()));
          has_line = true;
        }
        if (has_line) say(stderr, "\r\x1b[K");
      });
}

}  // namespace hogwild::daemon
