#pragma once

// The threads of a job count their work in a ProgressMeter. This file turns those counts into
// lines:
//
//   ProgressTracker   adds the completed fraction and the remaining time
//   ProgressSchedule  decides when a pipe or a log gets another line
//   ProgressDisplay   does both on its own thread, for commands without an event loop

#include <chrono>
#include <cstdio>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "daemon/log/log_line.hpp"
#include "http/api/types.hpp"
#include "sgd/base/ids.hpp"
#include "sgd/rows/io/progress.hpp"

namespace hogwild::daemon {

/// The seconds after which a stage shows its previews; see ProgressMeter::set_previews().
inline constexpr double kPreviewDelayS = 1;

/// Derives the share and the times of a stage from repeated readings of its counts.
class ProgressTracker {
 public:
  /// Takes the next reading. Returns nullopt if there is no stage.
  [[nodiscard]] std::optional<http::ProgressInfo> update(const sgd::StageProgress& reading,
                                                         sgd::Instant now);

 private:
  sgd::StageProgress first_;  ///< The first reading of the current stage.
  sgd::Instant first_at_{};
  double first_ratio_ = 0;
  double ratio_ = 0;
};

/// Spaces the lines of progress in a pipe or a log. The first line comes after ten seconds of work.
/// From then on, each stage gets a line soon after its start, and more at intervals that double.
class ProgressSchedule {
 public:
  /// Returns true if `progress` should get a line. Call it about once per second, or more often.
  [[nodiscard]] bool is_due(const std::optional<http::ProgressInfo>& progress, sgd::Instant now);

 private:
  std::optional<sgd::Instant> working_at_;  ///< The time of the last call, if it had a stage.
  double work_s_ = 0;
  std::string stage_;
  double due_s_ = 0;  ///< The value of `work_s_` for the next line.
  double interval_s_ = 0;
};

/// Formats `progress` as one line, and omits unknown values. Examples:
///
///     loading [#######-------------] 35 %  1.24 GB of 3.50 GB, 12 s left, 4.10 M rows
///     loading  50.0 MB, 25.0 MB/s, 200 k rows
///     exact pass 3 [#####---------------] 25 %  40 s left
[[nodiscard]] std::string format_progress(const http::ProgressInfo& progress);

/// Logs `progress` as the event `data_loading` while input is loaded, and otherwise as `progress`.
void log_progress(const http::ProgressInfo& progress, const EventSink& sink);

/// Says where a ProgressDisplay writes.
struct DisplayOptions {
  bool has_live_line = true;  ///< Draws on standard error, if that is a terminal.
  bool prints_lines = true;   ///< Prints lines to standard error, if that is no terminal.
  std::FILE* notes = stderr;  ///< Gets the notes of the ProgressMeter, unless it is null.
  EventSink log{};            ///< If set, gets the lines as events.
};

/// Returns the options for a command that reports on standard error, in the format of its `log`.
[[nodiscard]] DisplayOptions choose_display(const LogOptions& log);

/// Shows the progress of a command. A background thread reads the meter every 200 ms, so a short
/// command shows nothing. Thread safety: any thread may call any member but finish().
class ProgressDisplay {
 public:
  explicit ProgressDisplay(DisplayOptions options);
  ~ProgressDisplay() { finish(); }

  [[nodiscard]] sgd::ProgressMeter* progress() { return &meter_; }
  /// Sets the text that precedes the line, such as the fold of a cross-validation.
  void set_prefix(std::string prefix);
  /// Sets the text that follows the line until the current stage ends.
  void set_detail(std::string detail);
  /// Erases the line and prints any new notes. Hold the result while you print something else.
  [[nodiscard]] std::unique_lock<std::mutex> pause();
  /// Erases the line, prints any new notes, and ends the display.
  void finish();

 private:
  void refresh();
  void erase_line();
  void print_notes(bool with_previews);

  const DisplayOptions options_;
  sgd::ProgressMeter meter_;

  std::mutex mutex_;  ///< Guards the output, and the members below.
  ProgressTracker tracker_;
  ProgressSchedule schedule_;
  std::string prefix_;
  std::string detail_;
  std::uint64_t detail_stage_ = 0;  ///< The StageProgress::number that `detail_` belongs to.
  bool has_line_ = false;
  std::jthread thread_;  ///< Declared last, because the thread uses the other members.
};

}  // namespace hogwild::daemon
