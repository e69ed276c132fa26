#include "daemon/log/progress_display.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <condition_variable>
#include <cstdio>
#include <mutex>
#include <utility>
#include <vector>

#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/os/messages.hpp"
#include "http/util/format.hpp"

namespace hogwild::daemon {
namespace {

/// Draws `line` over the current line of standard error, if that is a terminal and this process is
/// not a background job. Returns true if it did.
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

/// Formats `done`, a fraction from 0 to 1, as in "[#######-------------] 35 %".
std::string format_progress_bar(double done) {
  constexpr std::size_t kWidth = 20;
  const auto percent = static_cast<std::size_t>(100 * std::clamp(done, 0.0, 1.0));
  return fmt::format("[{:-<{}}] {:2} %", std::string(percent * kWidth / 100, '#'), kWidth, percent);
}

}  // namespace

std::optional<http::ProgressInfo> ProgressTracker::update(const sgd::StageProgress& reading,
                                                          sgd::Instant now) {
  using sgd::JobStage;
  if (reading.stage == JobStage::kIdle) return std::nullopt;

  // A stage may have steps after its counted work, so it never shows 100 %. The total is unknown
  // for a pipe. Work far beyond it shows that a pipe follows a file, or that a file grows.
  constexpr double kMaxRatio = 0.99;
  const bool has_total = reading.total > 0 && reading.done / 2 <= reading.total;
  const double ratio = has_total ? std::min(kMaxRatio, static_cast<double>(reading.done) /
                                                           static_cast<double>(reading.total))
                                 : 0;
  if (reading.stage != first_.stage || reading.number != first_.number) {
    first_ = reading;
    first_at_ = now;
    first_ratio_ = ratio_ = ratio;
  }
  ratio_ = std::max(ratio_, ratio);  // The total grows if this node takes on more work.

  http::ProgressInfo info{.stage = std::string(to_string(reading.stage)),
                          .seconds = sgd::seconds_between(first_at_, now)};
  if (reading.pass > 0) info.pass = reading.pass;
  if (reading.rows > 0) info.rows = reading.rows;
  if (has_total) info.done_ratio = ratio_;
  if (has_total && first_ratio_ < ratio_ && ratio_ < kMaxRatio) {
    // The remaining time is the remaining work, divided by the mean rate so far.
    info.eta_seconds = info.seconds * (1 - ratio_) / (ratio_ - first_ratio_);
  }

  const bool counts_bytes =
      reading.stage >= JobStage::kDownloading && reading.stage <= JobStage::kPredicting;
  if (counts_bytes) info.bytes = reading.done;
  if (counts_bytes && has_total) info.total_bytes = std::max(reading.total, reading.done);
  return info;
}

bool ProgressSchedule::is_due(const std::optional<http::ProgressInfo>& progress, sgd::Instant now) {
  constexpr double kFirstLineS = 10;
  constexpr double kNewStageS = 2;  // The time left is known by then, and brief stages are over.
  constexpr double kMaxIntervalS = 600;

  if (progress && working_at_) work_s_ += sgd::seconds_between(*working_at_, now);
  working_at_ = progress ? std::optional(now) : std::nullopt;
  if (!progress) return false;

  // All exact passes count as one stage. A series of brief stages must not put off the next line.
  if (progress->stage != stage_) {
    stage_ = progress->stage;
    due_s_ = std::max(kFirstLineS, std::min(due_s_, work_s_ + kNewStageS));
    interval_s_ = kFirstLineS;
  }
  if (work_s_ < due_s_) return false;

  due_s_ = work_s_ + interval_s_;
  interval_s_ = std::min(2 * interval_s_, kMaxIntervalS);
  return true;
}

std::string format_progress(const http::ProgressInfo& progress) {
  using http::format_si;
  std::string title = progress.stage;
  if (progress.pass) title += ' ' + std::to_string(*progress.pass);
  if (progress.done_ratio) title += ' ' + format_progress_bar(*progress.done_ratio);

  std::vector<std::string> items;
  const auto bytes = static_cast<double>(progress.bytes.value_or(0));
  const auto total = static_cast<double>(progress.total_bytes.value_or(0));
  if (bytes > 0) {
    items.push_back(format_si(bytes, "B") + (total > 0 ? " of " + format_si(total, "B") : ""));
  }

  if (progress.eta_seconds) {
    items.push_back(http::format_elapsed(*progress.eta_seconds) + " left");
  } else if (bytes > 0 && total == 0 && progress.seconds > 0) {
    items.push_back(format_si(bytes / progress.seconds, "B/s"));
  } else {
    items.push_back(http::format_elapsed(progress.seconds) + " so far");
  }

  // The rows come last, because a narrow terminal cuts them off.
  if (progress.rows) items.push_back(format_si(static_cast<double>(*progress.rows)) + " rows");
  return fmt::format("{}  {}", title, fmt::join(items, ", "));
}

void log_progress(const http::ProgressInfo& progress, const EventSink& sink) {
  const bool is_loading = progress.stage == to_string(sgd::JobStage::kLoading);
  std::vector<LogField> fields;
  if (!is_loading) fields.push_back({"stage", progress.stage});
  if (progress.pass) fields.push_back({"pass", *progress.pass});
  if (progress.bytes) {
    fields.push_back({"bytes", *progress.bytes});
    fields.push_back({"total_bytes", progress.total_bytes.value_or(0)});
  }
  if (progress.done_ratio) {
    fields.push_back({"percent", static_cast<int>(100 * *progress.done_ratio)});
  }
  if (progress.rows) fields.push_back({"rows", *progress.rows});
  fields.push_back({"seconds", std::lround(progress.seconds)});
  if (progress.eta_seconds) fields.push_back({"eta_seconds", std::lround(*progress.eta_seconds)});
  sink(LogLevel::kEvaluations, is_loading ? "data_loading" : "progress", fields);
}

DisplayOptions choose_display(const LogOptions& log) {
  if (log.level == 0) return {.prints_lines = false, .notes = nullptr};
  if (log.format == LogFormat::kText) return {};

  const auto print = [](LogPriority priority, std::string_view event,
                        std::span<const LogField> fields) {
    print_json_event(stderr, priority, event, {fields.begin(), fields.end()});
  };
  return {.prints_lines = false, .notes = nullptr, .log = print};
}

// ── ProgressDisplay ──

ProgressDisplay::ProgressDisplay(DisplayOptions options) : options_(std::move(options)) {
  meter_.begin(sgd::JobStage::kExamining);
  thread_ = std::jthread([this](const std::stop_token& stop) {
    constexpr std::chrono::milliseconds kRefreshInterval{200};
    std::unique_lock lock(mutex_);
    std::condition_variable_any sleeper;  // A stop request wakes it immediately.
    const auto is_stopped = [&stop] { return stop.stop_requested(); };
    while (!sleeper.wait_for(lock, stop, kRefreshInterval, is_stopped)) refresh();
  });
}

void ProgressDisplay::set_prefix(std::string prefix) {
  const std::lock_guard lock(mutex_);
  prefix_ = std::move(prefix);
}

void ProgressDisplay::set_detail(std::string detail) {
  const std::lock_guard lock(mutex_);
  detail_ = std::move(detail);
  detail_stage_ = meter_.read().number;
}

std::unique_lock<std::mutex> ProgressDisplay::pause() {
  std::unique_lock lock(mutex_);
  erase_line();
  print_notes(/*with_previews=*/false);
  return lock;
}

void ProgressDisplay::finish() {
  thread_ = {};
  erase_line();
  print_notes(/*with_previews=*/false);
}

void ProgressDisplay::erase_line() {
  if (has_line_) redraw_line(stderr);
  has_line_ = false;
}

void ProgressDisplay::print_notes(bool with_previews) {
  // The log gets no previews, because they may quote the data.
  std::vector<std::string> notes = meter_.take_notes(/*with_previews=*/false);
  for (const std::string& note : notes) {
    if (!options_.log) break;
    erase_line();
    options_.log(LogLevel::kEvaluations, "data_note", std::vector<LogField>{{"note", note}});
  }
  if (options_.notes == nullptr) return;

  const std::vector<std::string> previews = meter_.take_notes(with_previews);
  notes.insert(notes.begin(), previews.begin(), previews.end());
  for (const std::string& note : notes) {
    erase_line();
    print_prose(options_.notes, note);
    std::fflush(options_.notes);
  }
}

/// Redraws the line, and prints whatever is due. REQUIRES: `mutex_` is locked.
void ProgressDisplay::refresh() {
  const sgd::Instant now = std::chrono::steady_clock::now();
  const sgd::StageProgress reading = meter_.read();
  const std::optional<http::ProgressInfo> progress = tracker_.update(reading, now);
  const bool is_due = schedule_.is_due(progress, now);
  if (!progress) {
    erase_line();
    return;
  }

  if (progress->seconds >= kPreviewDelayS) print_notes(/*with_previews=*/true);
  if (is_due && options_.log) {
    erase_line();
    log_progress(*progress, options_.log);
  }

  std::string line = prefix_ + format_progress(*progress);
  if (reading.number == detail_stage_) line += ", " + detail_;
  has_line_ = options_.has_live_line && draw_status_line(line);
  if (is_due && options_.prints_lines && !terminal_width(STDERR_FILENO)) {
    print_to(stderr, "{}\n", line);
  }
}

}  // namespace hogwild::daemon
