#pragma once

#include <concepts>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "http/util/format.hpp"

namespace hogwild::daemon {

class ScreenGate;

/// The format of log lines (--log-format): `key=value` text, or one JSON object per line.
enum class LogFormat { kText, kJson };

/// The configuration of a process's log.
struct LogOptions {
  int level = 1;  ///< The highest LogLevel to print, 0 to 3.
  LogFormat format = LogFormat::kText;
  std::filesystem::path file;  ///< The log file; standard error if empty.
  std::string prefix{};        ///< Prepended to each console line.
  /// True if progress is shown by `hogwild watch`, so the console omits the lines that it covers.
  bool is_watched = false;
  /// True if a watcher on the same terminal prints the run's result and upload errors.
  bool has_viewer = false;
  /// Lets that watcher end the structured lines on its screen. May be null.
  std::shared_ptr<ScreenGate> screen_gate{};
};

/// The verbosity of the log (--log-level). Each level includes the lower levels.
enum class LogLevel : std::uint8_t {
  kMinimal = 0,      ///< Warnings, the final result and upload links.
  kEvaluations = 1,  ///< Evaluations, coordinators, joins, departures and deaths.
  kMembership = 2,   ///< Suspicions, elections and the stages of a run.
  kTraffic = 3,      ///< Rounds, and every send and receive.
};
inline constexpr std::size_t kLogLevelCount = 4;

/// The severity of an event, printed as the field `level`. The values are spdlog's levels.
enum class Severity : std::uint8_t {
  kDebug = 1,  ///< A detail of normal operation.
  kInfo = 2,   ///< Progress or a result.
  kWarn = 3,   ///< A problem that the process can survive.
  kError = 4,  ///< The process has to exit, or has failed to deliver a result.
};

/// Returns "debug", "info", "warn" or "error".
[[nodiscard]] std::string_view to_string(Severity severity);

/// Describes how serious an event is, and when it is printed. The two are independent: the result
/// is printed at every verbosity but is not a problem, while a suspected member is a problem that
/// is printed only on request.
struct LogPriority {
  /// Creates the priority of a routine event: info up to the default verbosity, and debug above it.
  constexpr LogPriority(LogLevel level = LogLevel::kMinimal)
      : verbosity(level),
        severity(level <= LogLevel::kEvaluations ? Severity::kInfo : Severity::kDebug),
        is_covered_by_viewer(level <= LogLevel::kEvaluations) {}
  constexpr LogPriority(LogLevel level, Severity event_severity)
      : verbosity(level), severity(event_severity) {}

  /// Returns a copy with `is_covered_by_viewer` set.
  [[nodiscard]] constexpr LogPriority covered_by_viewer() const {
    LogPriority copy = *this;
    copy.is_covered_by_viewer = true;
    return copy;
  }

  LogLevel verbosity;  ///< The lowest --log-level at which the event is printed.
  Severity severity;
  /// True if the progress display replaces this event on the terminal. Log files still include it.
  bool is_covered_by_viewer = false;
};

/// The priorities of problems that are printed at every verbosity.
inline constexpr LogPriority kLogWarning{LogLevel::kMinimal, Severity::kWarn};
inline constexpr LogPriority kLogError{LogLevel::kMinimal, Severity::kError};

/// The value of a log field: a bool, a number or a string. A string is not copied, so it must
/// outlive the logging call.
class LogValue {
 public:
  template <std::same_as<bool> Bool>
  LogValue(Bool value) : value_(value) {}
  template <std::signed_integral Int>
  LogValue(Int value) : value_(static_cast<std::int64_t>(value)) {}
  template <std::unsigned_integral UInt>
    requires(!std::same_as<UInt, bool>)
  LogValue(UInt value) : value_(static_cast<std::uint64_t>(value)) {}
  LogValue(double value) : value_(value) {}
  LogValue(std::string_view value) : value_(value) {}
  LogValue(const std::string& value) : value_(std::string_view(value)) {}
  LogValue(const char* value) : value_(std::string_view(value)) {}

  using Variant = std::variant<bool, std::int64_t, std::uint64_t, double, std::string_view>;
  [[nodiscard]] const Variant& variant() const { return value_; }

 private:
  Variant value_;
};

/// Text that may quote the user's data, such as values, labels or column names. It does not convert
/// to LogValue, so it cannot end up in uploaded log files or in /v1/logs by accident. Log it with
/// Logging::log_sensitive().
struct SensitiveText {
  std::string text{};

  SensitiveText() = default;
  SensitiveText(std::string value) : text(std::move(value)) {}
  operator std::string_view() const { return text; }
};

/// A key-value pair in a log line.
struct LogField {
  std::string_view key;  ///< In snake_case. It is not escaped, so it must not come from a peer.
  LogValue value;
};

/// Writes one event to a log.
using EventSink =
    std::function<void(LogPriority, std::string_view event, std::span<const LogField>)>;

/// One log entry before formatting. `event` is a snake_case name such as `member_joined`.
struct LogRecord {
  http::WallTime time;
  LogPriority priority;
  std::string_view event;
  std::span<const LogField> fields;
};

/// Formats `record` as one line, without a newline:
/// `2026-11-23T04:13:00.123Z level=warn event=member_suspect name=b incarnation=3`.
///
/// Floating-point values have six significant digits. A string is quoted as in JSON if it is empty,
/// is invalid UTF-8, or contains a space, a quote, `=`, a backslash or a control character. So no
/// value can forge a line or send commands to a terminal.
[[nodiscard]] std::string format_text_line(const LogRecord& record);

/// Formats a warning or an error for a person, without control characters:
/// `warning: slow node (node: b): REASON; HINT`. Fields other than `reason` and `hint` are listed
/// in the parentheses.
[[nodiscard]] std::string format_sentence(const LogRecord& record);

/// Formats `record` as one JSON object, without a newline:
/// `{"time":"…","level":"warn","verbosity":2,"event":"member_suspect","name":"b"}`.
/// Non-finite numbers become null and invalid UTF-8 becomes U+FFFD, so the JSON is always valid.
[[nodiscard]] std::string format_json_line(const LogRecord& record);

}  // namespace hogwild::daemon
