#include "daemon/log/logging.hpp"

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
#include <deque>
#include <mutex>
#include <optional>
#include <ranges>
#include <utility>

#include "daemon/log/console.hpp"
#include "daemon/log/log_file.hpp"
#include "daemon/os/clocks.hpp"

namespace hogwild::daemon {
namespace {

// spdlog's levels warn, info, debug and trace stand for the four LogLevels. That leaves its level
// err to mark our warnings.
constexpr auto kWarning = spdlog::level::err;

/// The name of the logger whose lines go only to the console.
constexpr const char* kConsoleOnlyLogger = "console";

constexpr spdlog::level::level_enum to_spdlog(LogLevel level) {
  constexpr std::array kLevels{spdlog::level::warn, spdlog::level::info, spdlog::level::debug,
                               spdlog::level::trace};
  return kLevels[static_cast<std::size_t>(level)];
}

constexpr LogLevel from_spdlog(spdlog::level::level_enum level) {
  return level >= spdlog::level::warn
             ? LogLevel::kMinimal
             : static_cast<LogLevel>(spdlog::level::warn - static_cast<int>(level));
}

}  // namespace

/// Passes lines to the console, the files and the ring buffers.
class Logging::Sink final : public spdlog::sinks::sink {
 public:
  explicit Sink(const LogOptions& options)
      : level(static_cast<LogLevel>(options.level)), console(options) {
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
  // Standard error, if a watched node has --log-file. It repeats the warnings, and takes the
  // sensitive lines in place of the file.
  std::optional<Console> screen;
  LogFile filtered{kMaxFileBytes};
  LogFile all{kMaxFileBytes};
  std::uint64_t handled = 0;
  std::condition_variable line_handled;

  // The ring buffers for /v1/logs. They have their own lock, so readers never wait for a disk.
  std::mutex recent_mutex;
  std::uint64_t last_sequence = 0;
  std::array<std::deque<http::LogLine>, kLogLevelCount> recent;

  /// Writes one line to all its destinations, on the writer thread. A line is sensitive if it may
  /// quote the user's data.
  void log(const spdlog::details::log_msg& message) override {
    const std::scoped_lock lock(mutex);
    const std::string_view text(message.payload.data(), message.payload.size());
    const LogLevel line_level = from_spdlog(message.level);
    const bool is_warning = message.level == kWarning;
    const bool is_sensitive = message.logger_name == kConsoleOnlyLogger;

    // `console` is standard error or --log-file. `screen` exists only if the log goes to a file
    // while the user watches standard error. It repeats the warnings, and alone gets the
    // sensitive lines.
    if (is_enabled(line_level)) {
      if (screen && (is_warning || is_sensitive)) screen->print(text, line_level, is_warning);
      if (!screen || !is_sensitive) console.print(text, line_level, is_warning);
    }

    // Keep sensitive lines out of filtered_logs.txt and all_logs.txt, which may be uploaded, and
    // out of the remembered lines, which /v1/logs serves without a token.
    if (!is_sensitive) {
      if (is_enabled(line_level)) filtered.append(line_level, text);
      all.append(line_level, text);
      remember(line_level, floor<std::chrono::milliseconds>(message.time), text);
    }

    // Tell drain() about the progress.
    ++handled;
    line_handled.notify_all();
  }

  /// Adds a line to the ring buffer of its level.
  void remember(LogLevel line_level, http::WallTime time, std::string_view text) {
    const std::scoped_lock lock(recent_mutex);
    auto& lines = recent[std::to_underlying(line_level)];
    if (lines.size() == kRingLinesPerLevel) lines.pop_front();
    ++last_sequence;
    lines.push_back({.sequence = last_sequence,
                     .time = time,
                     .level = std::to_underlying(line_level),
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
    : format_(options.format),
      shows_sentences_(options.is_watched && ::isatty(STDERR_FILENO) == 1),
      sink_(std::make_shared<Sink>(options)),
      pool_(std::make_shared<spdlog::details::thread_pool>(kMaxQueuedLines, /*threads_n=*/1)) {
  const auto make_logger = [this](const char* name) {
    auto logger = std::make_shared<spdlog::async_logger>(
        name, sink_, pool_, spdlog::async_overflow_policy::overrun_oldest);
    logger->set_level(spdlog::level::trace);
    logger->flush_on(spdlog::level::info);
    return logger;
  };
  main_logger_ = make_logger("hogwild");
  console_logger_ = make_logger(kConsoleOnlyLogger);
}

Logging::~Logging() {
  drain();
  pool_.reset();  // Join the writer thread first, because queued lines refer to the loggers.
}

// Formats an event on the calling thread, and queues the line for the writer thread.
void Logging::log(spdlog::async_logger& logger, LogLevel level, bool is_warning,
                  std::string_view event, std::span<const LogField> fields) {
  // The last quarter of the queue is reserved for lines that matter more than traffic.
  if (level == LogLevel::kTraffic && pool_->queue_size() > kMaxQueuedLines * 3 / 4) {
    dropped_lines_.fetch_add(1, std::memory_order_relaxed);  // Only a counter.
    return;
  }

  const LogRecord record{wall_now(), level, event, fields};
  const auto line =
      format_ == LogFormat::kJson ? format_json_line(record) : format_text_line(record);
  const auto enqueue = [&](spdlog::async_logger& to, bool as_warning, const std::string& text) {
    queued_lines_.fetch_add(1, std::memory_order_relaxed);  // Only a counter, for drain().
    to.log(record.time, {}, as_warning ? kWarning : to_spdlog(level), text);
  };

  // A terminal that shows a run's progress gets a warning as a readable sentence. The structured
  // line is then queued as an ordinary event, which that terminal hides, but the files keep.
  const auto sentence = is_warning && shows_sentences_ ? format_sentence(record) : std::nullopt;
  if (sentence) enqueue(*console_logger_, /*as_warning=*/true, *sentence);
  enqueue(logger, /*as_warning=*/is_warning && !sentence, line);
}

void Logging::log_sensitive(LogLevel level, std::string_view event, std::string_view key,
                            const SensitiveText& text) {
  const LogField field{key, std::string_view(text)};
  log(*console_logger_, level, /*is_warning=*/level == LogLevel::kMinimal, event, {&field, 1});
}

bool Logging::is_enabled(LogLevel level) const { return sink_->is_enabled(level); }
void Logging::set_level(LogLevel level) { sink_->level.store(level, std::memory_order_relaxed); }

std::vector<http::LogLine> Logging::lines(const http::LogQuery& query) const {
  std::vector<http::LogLine> found;
  const std::scoped_lock lock(sink_->recent_mutex);
  for (const auto& lines : sink_->recent | std::views::take(query.level + 1)) {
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
  struct stat status {};
  if (path.empty() || ::stat(path.c_str(), &status) != 0) return;
  if ((status.st_mode & (S_IROTH | S_IWOTH | S_IWGRP)) == 0) return;
  log.warning(
      "token_file_insecure",
      {{"file", path.string()}, {"hint", "other users can read or change it; use chmod 600"}});
}

}  // namespace hogwild::daemon
