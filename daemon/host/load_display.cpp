#include "daemon/host/load_display.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>

#include "daemon/host/console.hpp"
#include "daemon/host/messages.hpp"

namespace hogwild::daemon {
namespace {

double gigabytes(std::uint64_t bytes) { return static_cast<double>(bytes) * 1e-9; }

}  // namespace

std::string percent_loaded(const LoadCounts& counts) {
  if (counts.total_bytes == 0) return {};
  // A file may grow while it is read.
  const double share =
      std::min(1.0, static_cast<double>(counts.bytes) / static_cast<double>(counts.total_bytes));
  return fmt::format("{:.0f}", std::floor(100 * share));
}

std::string load_line(const LoadCounts& counts) {
  const auto millions = [](std::uint64_t rows) { return static_cast<double>(rows) * 1e-6; };
  if (counts.laid_out_rows > 0) {
    return fmt::format("mixing: {:.1f} of {:.1f} million rows", millions(counts.laid_out_rows),
                       millions(counts.rows));
  }
  std::string line = "loading";
  if (counts.bytes == 0 && counts.rows == 0)
    return fmt::format("{}: {:.0f} s", line, counts.seconds);
  line += fmt::format(": {:.2f}", gigabytes(counts.bytes));
  if (counts.total_bytes > 0) {
    line +=
        fmt::format(" of {:.2f} GB ({} %)", gigabytes(counts.total_bytes), percent_loaded(counts));
  } else {
    line += " GB";
  }
  line += fmt::format(", {:.1f} million rows", millions(counts.rows));
  if (counts.seconds > 0)
    line += fmt::format(", {:.2f} GB/s", gigabytes(counts.bytes) / counts.seconds);
  return line;
}

LoadCounts load_counts(const sgd::LoadProgress& progress, double seconds) {
  return {.bytes = progress.bytes.load(std::memory_order_relaxed),
          .total_bytes = progress.total_bytes.load(std::memory_order_relaxed),
          .rows = progress.rows.load(std::memory_order_relaxed),
          .laid_out_rows = progress.laid_out_rows.load(std::memory_order_relaxed),
          .seconds = seconds};
}

LoadDisplay::LoadDisplay() {
  if (!terminal_size(STDERR_FILENO)) return;
  thread_ = std::jthread([this](const std::stop_token& stop) { show(stop); });
}

LoadDisplay::~LoadDisplay() = default;

void LoadDisplay::show(const std::stop_token& stop) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::milliseconds kPause{200};
  const Clock::time_point start = Clock::now();
  bool has_line = false;
  std::unique_lock lock(mutex_);
  while (!wake_.wait_for(lock, stop, kPause, [&stop] { return stop.stop_requested(); })) {
    const double seconds = std::chrono::duration<double>(Clock::now() - start).count();
    // Carriage return, text, and erasing to the end of the line.
    say(stderr, "\r{}\x1b[K", load_line(load_counts(progress_, seconds)));
    std::fflush(stderr);
    has_line = true;
  }
  if (!has_line) return;
  say(stderr, "\r\x1b[K");
  std::fflush(stderr);
}

}  // namespace hogwild::daemon
