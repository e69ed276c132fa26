#include "daemon/log/logging.hpp"

#include <fcntl.h>
#include <spdlog/async_logger.h>
#include <spdlog/details/thread_pool.h>
#include <spdlog/sinks/sink.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstring>
#include <deque>
#include <filesystem>
#include <mutex>
#include <optional>
#include <ranges>
#include <utility>

#include "daemon/log/console.hpp"
#include "daemon/log/log_file.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/permissions/output_access.hpp"

namespace hogwild::daemon {
namespace {

constexpr spdlog::level::level_enum to_spdlog(Severity severity) {
  return static_cast<spdlog::level::level_enum>(severity);
}
static_assert(to_spdlog(Severity::kDebug) == spdlog::level::debug &&
              to_spdlog(Severity::kError) == spdlog::level::err);

/// The destinations of a queued line. spdlog's messages have no custom fields, so this header
/// precedes the text in the payload.
struct LineHeader {
  LogLevel verbosity;
  bool is_sentence;  ///< Printed only on the screen, next to the progress display.
  bool is_printed;   ///< Written to standard error or --log-file, if the verbosity allows it.
  bool is_stored;    ///< Written to the run's log files and the ring buffers.
  bool is_sensitive = false;  ///< May quote the data.
};

/// Closes the --log-file `path` to the users who cannot read the input files. Does nothing unless
/// it is a regular file.
void limit_log_access(const std::filesystem::path& path) {
  std::error_code error;
  const std::filesystem::path file = std::filesystem::canonical(path, error);
  if (!std::filesystem::is_regular_file(file, error)) return;

  const int descriptor = ::open(file.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (descriptor < 0) return;
  limit_output_access(descriptor, file.parent_path());
  ::close(descriptor);
}

/// Returns true if an event is printed as a sentence, next to the progress display.
bool needs_sentence(const LogOptions& options, LogPriority priority) {
  if (!options.is_watched || (options.has_viewer && priority.is_covered_by_viewer)) return false;
  return priority.verbosity == LogLevel::kMinimal && priority.severity >= Severity::kWarn;
}

}  // namespace

/// Passes lines to the console, the files and the ring buffers.
class Logging::Sink final : public spdlog::sinks::sink {
 public:
  explicit Sink(const LogOptions& options)
      : level(static_cast<LogLevel>(options.level)), console(options), file(options.file) {
    if (options.is_watched && !options.file.empty()) {
      LogOptions without_file = options;
      without_file.file.clear();
      screen.emplace(without_file);
    }
  }

  [[nodiscard]] bool is_enabled(LogLevel line) const {
    return line <= level.load(std::memory_order_relaxed);
  }

  std::atomic<LogLevel> level;  // Relaxed: a line may see the old level, which is harmless.

  std::mutex mutex;  // Guards the rest of this group.
  Console console;
  const std::filesystem::path file;  // --log-file, or empty.
  // Standard error, if a watched node has --log-file. It receives the sentences.
  std::optional<Console> screen;
  LogFile filtered{kMaxFileBytes};
  LogFile all{kMaxFileBytes};
  std::uint64_t handled = 0;
  std::condition_variable line_handled;

  // The ring buffers for /v1/logs. They have their own lock, so readers never wait for a disk.
  std::mutex recent_mutex;
  std::uint64_t last_sequence = 0;
  std::array<std::deque<http::LogLine>, kLogLevelCount> recent;

  /// Writes one line to all its destinations, on the writer thread.
  void log(const spdlog::details::log_msg& message) override {
    LineHeader header{};
    std::memcpy(&header, message.payload.data(), sizeof header);
    const std::string_view text(message.payload.begin() + sizeof header, message.payload.end());
    const LogPriority priority(header.verbosity, static_cast<Severity>(message.level));

    const std::scoped_lock lock(mutex);
    if (header.is_sentence) (screen ? *screen : console).print_sentence(text, priority);
    if (header.is_printed && is_enabled(header.verbosity)) {
      // The input files are not known yet when the log is opened.
      if (header.is_sensitive && !file.empty()) limit_log_access(file);
      console.print(text, priority);
    }
    if (header.is_stored) {
      if (is_enabled(header.verbosity)) filtered.append(header.verbosity, text);
      all.append(header.verbosity, text);
      remember(priority, floor<std::chrono::milliseconds>(message.time), text);
    }

    // Tell drain() about the progress.
    ++handled;
    line_handled.notify_all();
  }

  /// Adds a line to the ring buffer of its verbosity.
  void remember(LogPriority priority, http::WallTime time, std::string_view text) {
    const std::scoped_lock lock(recent_mutex);
    auto& lines = recent[std::to_underlying(priority.verbosity)];
    if (lines.size() == kRingLinesPerLevel) lines.pop_front();
    ++last_sequence;
    lines.push_back({.sequence = last_sequence,
                     .time = time,
                     .level = std::string(to_string(priority.severity)),
                     .verbosity = std::to_underlying(priority.verbosity),
                     .text = std::string(text)});
  }

  void flush() override {
    const std::scoped_lock lock(mutex);
    filtered.flush();
    all.flush();
  }

  // Lines arrive formatted, so the program needs none of spdlog's formatters.
  void set_pattern(const std::string& /*pattern*/) override {}
  void set_formatter(std::unique_ptr<spdlog::formatter> /*formatter*/) override {}
};

std::expected<std::unique_ptr<Logging>, std::string> Logging::open(const LogOptions& options) {
  std::unique_ptr<Logging> log(new Logging(options));
  if (auto opened = log->reopen(); !opened) return std::unexpected(std::move(opened.error()));
  return log;
}

Logging::Logging(const LogOptions& options)
    : options_(options),
      sink_(std::make_shared<Sink>(options)),
      pool_(std::make_shared<spdlog::details::thread_pool>(kMaxQueuedLines, /*threads_n=*/1)),
      logger_(std::make_shared<spdlog::async_logger>(
          "hogwild", sink_, pool_, spdlog::async_overflow_policy::overrun_oldest)) {
  logger_->set_level(spdlog::level::debug);
  logger_->flush_on(spdlog::level::info);
}

Logging::~Logging() {
  drain();
  pool_.reset();  // Join the writer thread first, because queued lines refer to the logger.
}

// Formats an event on the calling thread, and queues the line for the writer thread.
void Logging::log(LogPriority priority, std::string_view event, std::span<const LogField> fields,
                  bool is_sensitive) {
  // The last quarter of the queue is reserved for lines that matter more than traffic.
  if (priority.verbosity == LogLevel::kTraffic && pool_->queue_size() > kMaxQueuedLines * 3 / 4) {
    dropped_lines_.fetch_add(1, std::memory_order_relaxed);  // Only a counter.
    return;
  }

  const LogRecord record{wall_now(), priority, event, fields};
  const auto enqueue = [&](LineHeader header, std::string text) {
    text.insert(0, reinterpret_cast<const char*>(&header), sizeof header);
    queued_lines_.fetch_add(1, std::memory_order_relaxed);  // Only a counter, for drain().
    logger_->log(record.time, {}, to_spdlog(priority.severity), text);
  };

  const bool has_sentence = needs_sentence(options_, priority);
  if (has_sentence) {
    enqueue({.verbosity = priority.verbosity,
             .is_sentence = true,
             .is_printed = false,
             .is_stored = false},
            format_sentence(record));
  }

  // A screen with a progress display shows structured lines only if the user has asked for details.
  // The --log-file of `hogwild local` has all lines except those that may quote the data.
  bool is_printed = true;
  if (options_.is_watched && options_.file.empty()) {
    is_printed =
        is_enabled(LogLevel::kMembership) && !has_sentence && !priority.is_covered_by_viewer;
  } else if (options_.is_watched) {
    is_printed = !is_sensitive;
  }

  // Sensitive lines are not stored, because the files may be uploaded and /v1/logs needs no token.
  enqueue(
      {.verbosity = priority.verbosity,
       .is_sentence = false,
       .is_printed = is_printed,
       .is_stored = !is_sensitive,
       .is_sensitive = is_sensitive},
      options_.format == LogFormat::kJson ? format_json_line(record) : format_text_line(record));
}

void Logging::log_sensitive(LogPriority priority, std::string_view event, std::string_view key,
                            const SensitiveText& text) {
  const LogField field{key, std::string_view(text)};
  log(priority, event, {&field, 1}, /*is_sensitive=*/true);
}

bool Logging::is_enabled(LogLevel level) const { return sink_->is_enabled(level); }
void Logging::set_level(LogLevel level) { sink_->level.store(level, std::memory_order_relaxed); }

std::vector<http::LogLine> Logging::lines(const http::LogQuery& query) const {
  const int level = query.level.value_or(std::to_underlying(sink_->level.load()));
  std::vector<http::LogLine> found;
  const std::scoped_lock lock(sink_->recent_mutex);
  for (const auto& lines : sink_->recent | std::views::take(level + 1)) {
    // Only the newest `limit` lines of each level can be among the newest `limit` lines overall.
    for (auto i = lines.size() - std::min(lines.size(), query.limit); i < lines.size(); ++i) {
      if (lines[i].sequence > query.since) found.push_back(lines[i]);
    }
  }

  // Keep the newest lines, and return them oldest first.
  std::ranges::sort(found, std::greater(), &http::LogLine::sequence);
  found.resize(std::min(found.size(), query.limit));
  std::ranges::reverse(found);
  return found;
}

std::expected<void, std::string> Logging::reopen() {
  const std::scoped_lock lock(sink_->mutex);
  return sink_->console.open();
}

std::expected<void, std::string> Logging::open_files(const std::filesystem::path& directory) {
  const std::scoped_lock lock(sink_->mutex);
  const auto filtered = sink_->filtered.open(directory / "filtered_logs.txt");
  const auto all = sink_->all.open(directory / "all_logs.txt");
  return filtered ? all : filtered;
}

std::expected<void, std::string> Logging::finish_files() {
  drain();
  if (const auto dropped = dropped_lines(); dropped != 0) {
    warning("log_lines_dropped", {{"lines", dropped}});
    drain();
  }

  const std::scoped_lock lock(sink_->mutex);
  const auto filtered = sink_->filtered.finish();
  const auto all = sink_->all.finish();
  return filtered ? all : filtered;
}

bool Logging::drain() {
  const auto queued = queued_lines_.load(std::memory_order_relaxed);
  std::unique_lock lock(sink_->mutex);

  // Each queued line is eventually handled, or overwritten in a full queue.
  const bool is_done = sink_->line_handled.wait_for(lock, std::chrono::seconds(2), [&] {
    return sink_->handled + pool_->overrun_counter() >= queued;
  });
  lock.unlock();

  sink_->flush();
  return is_done;
}

std::uint64_t Logging::dropped_lines() {
  const std::scoped_lock lock(sink_->mutex);
  return dropped_lines_.load(std::memory_order_relaxed) + pool_->overrun_counter() +
         sink_->filtered.dropped_lines() + sink_->all.dropped_lines();
}

void warn_if_not_private(const std::filesystem::path& path, Logging& log) {
  struct stat status{};
  if (path.empty() || ::stat(path.c_str(), &status) != 0) return;
  if ((status.st_mode & (S_IROTH | S_IWOTH | S_IWGRP)) == 0) return;
  log.warning(
      "token_file_insecure",
      {{"file", path.string()}, {"hint", "other users can read or change it; use chmod 600"}});
}

}  // namespace hogwild::daemon
