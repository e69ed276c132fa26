#pragma once

#include <string>
#include <thread>

#include "sgd/data/loading.hpp"

namespace hogwild::daemon {

/// The share of the files that has been read, 0 to 100; empty if their size is not known.
[[nodiscard]] std::string format_percent_loaded(const sgd::LoadProgress& progress);

/// "loading: 1.24 of 3.50 GB (35 %), 4.1 million rows, 1.93 GB/s", without what is not known; then
/// "mixing: 3.0 of 11.7 million rows".
[[nodiscard]] std::string format_load_progress(const sgd::LoadProgress& progress, double seconds);

/// A live line on standard error while data are loaded, if that is a terminal and loading takes a
/// moment. The destructor erases the line.
/// Threads: one of its own, which reads the counters.
class LoadDisplay {
 public:
  LoadDisplay();

  /// What the loader counts in.
  [[nodiscard]] sgd::LoadProgress* progress() { return &progress_; }

 private:
  sgd::LoadProgress progress_;
  std::jthread thread_;  ///< last: it reads progress_
};

}  // namespace hogwild::daemon
