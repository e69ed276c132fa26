#pragma once

#include <string>
#include <thread>

#include "sgd/base/error.hpp"

namespace hogwild::daemon {

/// Returns the percentage of input bytes read, "0" to "100", or "" if the total size is unknown.
[[nodiscard]] std::string format_percent_loaded(const sgd::LoadProgress& progress);

/// Formats a progress line after `seconds` of loading, and omits unknown values. Examples:
/// "loading: 1.24 of 3.50 GB (35 %), 4.1 million rows, 1.93 GB/s", and once all rows are read,
/// "shuffling: 3.0 of 11.7 million rows".
[[nodiscard]] std::string format_load_progress(const sgd::LoadProgress& progress, double seconds);

/// Shows a progress line on standard error while data is loading, if that is a terminal. A
/// background thread redraws the line every 200 ms, and the destructor erases it.
class LoadDisplay {
 public:
  LoadDisplay();

  /// Returns the counters that the loader should update. Any thread may update them.
  [[nodiscard]] sgd::LoadProgress* progress() { return &progress_; }

 private:
  sgd::LoadProgress progress_;
  std::jthread thread_;  ///< Declared last, because the thread reads progress_.
};

}  // namespace hogwild::daemon
