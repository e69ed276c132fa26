#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>

#include "sgd/data/loading.hpp"

namespace hogwild::daemon {

/// How far the loading of data has come.
struct LoadCounts {
  std::uint64_t bytes = 0;        ///< read from files
  std::uint64_t total_bytes = 0;  ///< of the files; 0 if unknown
  std::uint64_t rows = 0;
  std::uint64_t laid_out_rows = 0;  ///< once all have been read
  double seconds = 0;
};

/// The share of the files that has been read, 0 to 100; empty if their size is not known.
[[nodiscard]] std::string percent_loaded(const LoadCounts& counts);

/// "loading: 1.24 of 3.50 GB (35 %), 4.1 million rows, 1.93 GB/s", without what is not known; then
/// "mixing: 3.0 of 11.7 million rows".
[[nodiscard]] std::string load_line(const LoadCounts& counts);

/// The counts of `progress`, `seconds` after the start.
[[nodiscard]] LoadCounts load_counts(const sgd::LoadProgress& progress, double seconds);

/// A live line on standard error while data are loaded, if that is a terminal and loading takes a
/// moment. The destructor erases the line.
/// Threads: one of its own, which reads the counters.
class LoadDisplay {
 public:
  LoadDisplay();
  ~LoadDisplay();

  /// What the loader counts in.
  [[nodiscard]] sgd::LoadProgress* progress() { return &progress_; }

 private:
  void show(const std::stop_token& stop);

  sgd::LoadProgress progress_;
  std::mutex mutex_;
  std::condition_variable_any wake_;
  std::jthread thread_;  ///< last: it uses the others
};

}  // namespace hogwild::daemon
