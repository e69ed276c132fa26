#pragma once

#include <concepts>
#include <cstdint>
#include <filesystem>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "http/numbers.hpp"

namespace hogwild::daemon {

enum class LogFormat { kText, kJson };

struct LogOptions {
  int level = 1;
  LogFormat format = LogFormat::kText;
  std::filesystem::path file;  ///< empty: standard error
  std::string prefix{};        ///< of each line on standard error
  bool is_watched = false;     ///< `hogwild watch` shows the run there: no lines on what that shows
  bool has_viewer = false;     ///< A process that this one started follows the run on its terminal.
};

/// What the level lets through; each holds those before it.
enum class LogLevel : std::uint8_t {
  kMinimal = 0,      ///< warnings, the final result, the links
  kEvaluations = 1,  ///< each evaluation; joins and deaths, on the oldest node
  kMembership = 2,   ///< joins, leaves, suspicions, elections
  kTraffic = 3,      ///< rounds, each send and each receive
};
inline constexpr std::size_t kLogLevelCount = 4;

/// A value of a log line. Text is not owned: it must live until the call that logs it returns.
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

/// Text that may quote a user's data: values, words, labels, names of columns. It is no LogValue,
/// so that it gets into no file that is uploaded, and not to strangers: see
/// Logging::show_data_text().
struct SensitiveText {
  std::string text{};

  SensitiveText() = default;
  SensitiveText(std::string value) : text(std::move(value)) {}
  operator std::string_view() const { return text; }
};

struct LogField {
  std::string_view key;  ///< snake_case, from the program and never from a peer
  LogValue value;
};

/// What is logged: `event` in snake_case, as a verb of the past or a claim (`member_joined`).
struct LogRecord {
  http::WallTime time;
  LogLevel level = LogLevel::kMinimal;
  std::string_view event;
  std::span<const LogField> fields;
};

/// `2026-11-23T04:13:00.123Z event=member_suspect name=b incarnation=3`, without a newline.
/// Fractions have six digits here, and all of them in JSON.
/// A text value becomes a JSON string if it is empty, is not UTF-8, or contains a space, a quote,
/// `=`, a backslash or a control character. So no value can forge a line or move the cursor of a
/// terminal.
[[nodiscard]] std::string format_text_line(const LogRecord& record);

/// `{"time":"…","level":2,"event":"member_suspect","name":"b","incarnation":3}`, without a newline;
/// always valid JSON: numbers that are not finite are null, bytes that are not UTF-8 are U+FFFD.
[[nodiscard]] std::string format_json_line(const LogRecord& record);

}  // namespace hogwild::daemon
