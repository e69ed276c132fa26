#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "sgd/base/error.hpp"

namespace hogwild::daemon {

/// Draws `line` over the current line of standard error, if that is a terminal and this process is
/// not a background job. Returns true if it did.
bool draw_status_line(std::string_view line);

/// Returns the fraction of input bytes read, from 0 to 1, or nullopt if the total size is unknown.
[[nodiscard]] std::optional<double> loaded_ratio(const sgd::LoadProgress& progress);
/// Returns the percentage of input bytes read, "0" to "100", or "" if the total size is unknown.
[[nodiscard]] std::string format_percent_loaded(const sgd::LoadProgress& progress);

/// Formats `done`, a fraction from 0 to 1, as a bar and a percentage:
/// "[#######-------------] 35 %".
[[nodiscard]] std::string format_progress_bar(double done);

/// Formats a progress line after `seconds` of `activity`, and omits unknown values. Examples:
///
///     loading [#######-------------] 35 %  1.24 GB of 3.50 GB, 12 s left, 4.10 M rows
///     loading  50.0 MB, 25.0 MB/s, 200 k rows
///     shuffling [#####---------------] 25 %  3.00 M of 11.7 M rows
[[nodiscard]] std::string format_load_progress(std::string_view activity,
                                               const sgd::LoadProgress& progress, double seconds);

/// Shows a progress bar on standard error while data is read, if that is a terminal. A background
/// thread redraws the line every 200 ms, so a short wait shows nothing.
class LoadDisplay {
 public:
  /// Starts the display. `activity` is the first word of its line.
  explicit LoadDisplay(std::string activity = "loading");

  /// Returns the counters that the loader should update. Any thread may update them.
  [[nodiscard]] sgd::LoadProgress* progress() { return &progress_; }
  /// Erases the line and ends the display, as the destructor does. Call it before printing.
  void finish() { thread_ = {}; }

 private:
  /// Redraws the line periodically, and erases it once `stop` is requested.
  void draw_until_stopped(std::string_view activity, std::chrono::steady_clock::time_point start,
                          const std::stop_token& stop) const;

  sgd::LoadProgress progress_;
  std::jthread thread_;  ///< Declared last, because the thread reads progress_.
};

}  // namespace hogwild::daemon
