#include "daemon/host/logging.hpp"

#include <spdlog/async_logger.h>
#include <spdlog/details/thread_pool.h>
#include <spdlog/sinks/base_sink.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

#include "daemon/host/clocks.hpp"
#include "daemon/host/console.hpp"
#include "daemon/host/log_file.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono_literals::operator""s;

constexpr std::string_view kBold = "\x1b[1m";
constexpr std::string_view kBoldYellow = "\x1b[33m\x1b[1m";

// What spdlog's levels stand for here: the four of LogLevel, and a warning.
constexpr auto kWarning = spdlog::level::err;

/// The logger of lines that no file gets.
constexpr const char* kConsoleAlone = "console";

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

/// The lines of /v1/logs. It has a lock of its own, so that readers never wait for a disk.
class LogRing {
 public:
  void push(http::WallTime time, LogLevel level, std::string_view text) {
    const std::scoped_lock lock(mutex_);
    auto& lines = levels_[static_cast<std::size_t>(level)];
    if (lines.size() == Logging::kRingLinesPerLevel) lines.pop_front();
    lines.push_back({++last_sequence_, time, static_cast<int>(level), std::string(text)});
  }

  std::vector<http::LogLine> lines(const http::LogQuery& query) {
    std::vector<http::LogLine> found;
    const std::scoped_lock lock(mutex_);
    for (const auto& lines : std::span(levels_).first(static_cast<std::size_t>(query.level) + 1)) {
      // The newest `limit` of all levels are among the newest `limit` of each.
      for (auto i = lines.size() - std::min(lines.size(), query.limit); i < lines.size(); ++i) {
        if (lines[i].sequence > query.since) found.push_back(lines[i]);
      }
    }
    std::ranges::sort(found, std::greater(), &http::LogLine::sequence);
    found.resize(std::min(found.size(), query.limit));
    std::ranges::reverse(found);
    return found;
  }

 private:
  std::mutex mutex_;
  std::uint64_t last_sequence_ = 0;
  std::array<std::deque<http::LogLine>, kLogLevelCount> levels_;
};

/// Where lines go. spdlog's thread holds the lock of its base while it writes one.
class Logging::Sink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit Sink(const LogOptions& options)
      : level(static_cast<LogLevel>(options.level)),
        console(options.file, options.is_watched),
        prefix(options.prefix),
        is_watched(options.is_watched) {}

  /// Calls `use` while nothing is written.
  template <class Use>
  auto with_lock(Use use) {
    const std::scoped_lock lock(mutex_);
    return use();
  }
  /// Waits until `is_over`(lines handled) is true; false after two seconds.
  template <class Condition>
  bool wait(Condition is_over) {
    std::unique_lock lock(mutex_);
    return has_handled_.wait_for(lock, 2s, [&] { return is_over(handled_); });
  }

  // Any thread, relaxed: a line more or less at the switch is harmless
  std::atomic<LogLevel> level;
  // Any thread, locked inside
  LogRing ring;
  // With the lock
  Console console;
  std::string prefix;  ///< these two as in LogOptions
  bool is_watched;
  LogFile filtered{Logging::kMostFileBytes};
  LogFile all{Logging::kMostFileBytes};

 private:
  void sink_it_(const spdlog::details::log_msg& message) override {
    const std::string_view text(message.payload.data(), message.payload.size());
    const LogLevel line_level = from_spdlog(message.level);
    const bool is_for_files = message.logger_name != kConsoleAlone;
    if (line_level <= level.load(std::memory_order_relaxed)) {
      const std::string_view colour = message.level == kWarning ? kBoldYellow : kBold;
      if (!is_watched || message.level == kWarning || line_level >= LogLevel::kMembership) {
        console.print(prefix + std::string(text), line_level == LogLevel::kMinimal ? colour : "");
      }
      if (is_for_files) filtered.append(line_level, text);
    }
    if (is_for_files) {
      all.append(line_level, text);
      ring.push(floor<std::chrono::milliseconds>(message.time), line_level, text);
    }
    ++handled_;
    has_handled_.notify_all();
  }
  void flush_() override {
    filtered.flush();
    all.flush();
  }

  std::condition_variable_any has_handled_;
  std::uint64_t handled_ = 0;
};

std::expected<std::unique_ptr<Logging>, std::string> Logging::open(const LogOptions& options) {
  std::unique_ptr<Logging> log(new Logging(options));
  if (auto opened = log->reopen(); !opened) return std::unexpected(std::move(opened.error()));
  return log;
}

Logging::Logging(const LogOptions& options)
    : format_(options.format),
      sink_(std::make_shared<Sink>(options)),
      pool_(std::make_shared<spdlog::details::thread_pool>(kQueueLines, 1)) {
  const auto logger_named = [this](const char* name) {
    auto logger = std::make_shared<spdlog::async_logger>(
        name, sink_, pool_, spdlog::async_overflow_policy::overrun_oldest);
    logger->set_level(spdlog::level::trace);
    logger->flush_on(spdlog::level::info);
    return logger;
  };
  everywhere_ = logger_named("hogwild");
  console_alone_ = logger_named(kConsoleAlone);
}

Logging::~Logging() {
  drain();
  pool_.reset();  // Its thread ends before the loggers, which queued lines share.
}

void Logging::log(spdlog::async_logger& to, LogLevel level, bool is_warning, std::string_view event,
                  std::span<const LogField> fields) {
  if (level == LogLevel::kTraffic && pool_->queue_size() > kQueueLines * 3 / 4) {
    dropped_lines_.fetch_add(1, std::memory_order_relaxed);  // a counter, orders nothing
    return;
  }
  const LogRecord record{wall_now(), level, event, fields};
  const auto line = format_ == LogFormat::kJson ? json_line(record) : text_line(record);
  queued_lines_.fetch_add(1, std::memory_order_relaxed);  // read by the thread that drains
  to.log(record.time, {}, is_warning ? kWarning : to_spdlog(level), line);
}

void Logging::event(LogLevel level, std::string_view event,
                    std::initializer_list<LogField> fields) {
  log(*everywhere_, level, /*is_warning=*/false, event, fields);
}

void Logging::event(LogLevel level, std::string_view event, std::span<const LogField> fields) {
  log(*everywhere_, level, /*is_warning=*/false, event, fields);
}

void Logging::warning(std::string_view event, std::initializer_list<LogField> fields) {
  log(*everywhere_, LogLevel::kMinimal, /*is_warning=*/true, event, fields);
}

void Logging::show_data_text(LogLevel level, std::string_view event, std::string_view key,
                             const DataText& text) {
  const LogField field{key, std::string_view(text)};
  log(*console_alone_, level, /*is_warning=*/level == LogLevel::kMinimal, event, {&field, 1});
}

LogLevel Logging::level() const { return sink_->level.load(std::memory_order_relaxed); }

void Logging::set_level(LogLevel level) { sink_->level.store(level, std::memory_order_relaxed); }

std::vector<http::LogLine> Logging::lines(const http::LogQuery& query) const {
  return sink_->ring.lines(query);
}

std::expected<void, std::string> Logging::reopen() {
  return sink_->with_lock([&] { return sink_->console.open(); });
}

std::expected<void, std::string> Logging::open_files(const std::filesystem::path& directory) {
  return sink_->with_lock([&] {
    auto opened = sink_->filtered.open(directory / "filtered_logs.txt");
    return opened ? sink_->all.open(directory / "all_logs.txt") : opened;
  });
}

std::expected<void, std::string> Logging::finish_files() {
  drain();
  if (const auto dropped = dropped_lines(); dropped != 0) {
    warning("log_lines_dropped", {{"lines", dropped}});
    drain();
  }
  return sink_->with_lock([&] {
    auto finished = sink_->filtered.finish();
    return finished ? sink_->all.finish() : finished;
  });
}

bool Logging::drain() {
  const auto queued = queued_lines_.load(std::memory_order_relaxed);
  const bool is_done = sink_->wait(
      [&](std::uint64_t handled) { return handled + pool_->overrun_counter() >= queued; });
  sink_->flush();
  return is_done;
}

std::uint64_t Logging::dropped_lines() {
  return dropped_lines_.load(std::memory_order_relaxed) + pool_->overrun_counter() +
         sink_->with_lock(
             [&] { return sink_->filtered.dropped_lines() + sink_->all.dropped_lines(); });
}

}  // namespace hogwild::daemon
