#pragma once

#include <concepts>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "http/util/format.hpp"

namespace hogwild::daemon {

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
};

/// The verbosity of the log (--log-level). Each level includes the lower levels.
enum class LogLevel : std::uint8_t {
  kMinimal = 0,      ///< Warnings, the final result and upload links.
  kEvaluations = 1,  ///< Evaluations and coordinators. The oldest node also logs joins and deaths.
  kMembership = 2,   ///< Joins, leaves, suspicions and elections.
  kTraffic = 3,      ///< Rounds, and every send and receive.
};
inline constexpr std::size_t kLogLevelCount = 4;

/// The value of a log field: a bool, a number or a string. A string is not copied, so it must
/// outlive the logging call.
class LogValue {
 public:
  template <std::same_as<bool> Bool>
  LogValue(Bool value) : value_(value) {}
  template <std::signed_integral Int>
  LogValue(Int value) : value_(static_cast<std::int64_t>(value)) {}
  template <std::unsigned_integral UInt>
  requires(!std::same_as<UInt, bool>) LogValue(UInt value)
      : value_(static_cast<std::uint64_t>(value)) {}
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
using EventSink = std::function<void(LogLevel, std::string_view event, std::span<const LogField>)>;

/// One log entry before formatting. `event` is a snake_case name such as `member_joined`.
struct LogRecord {
  http::WallTime time;
  LogLevel level = LogLevel::kMinimal;
  std::string_view event;
  std::span<const LogField> fields;
};

/// Formats `record` as one line, without a newline:
/// `2026-11-23T04:13:00.123Z event=member_suspect name=b incarnation=3`.
///
/// Floating-point values have six significant digits. A string is quoted as in JSON if it is empty,
/// is invalid UTF-8, or contains a space, a quote, `=`, a backslash or a control character. So no
/// value can forge a line or send commands to a terminal.
[[nodiscard]] std::string format_text_line(const LogRecord& record);

/// Formats `record` for a person: `nodes missing: REASON; HINT`, without control characters.
/// Returns nothing unless it has fields, and all of them are texts named `reason` or `hint`.
[[nodiscard]] std::optional<std::string> format_sentence(const LogRecord& record);

/// Formats `record` as one JSON object, without a newline:
/// `{"time":"…","level":2,"event":"member_suspect","name":"b","incarnation":3}`.
/// Non-finite numbers become null and invalid UTF-8 becomes U+FFFD, so the JSON is always valid.
[[nodiscard]] std::string format_json_line(const LogRecord& record);

}  // namespace hogwild::daemon
