#pragma once

#include <charconv>
#include <chrono>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

/// Numbers, percentages, durations, rates and dates as text, and back.
///
/// Nothing here depends on the locale. A parser reads the whole text, or returns nothing. Text for
/// people shows a number that is unknown or not finite as "-".
namespace hogwild::http {

// Numbers

/// Reads a whole number from `least` to `most`, written with digits only.
template <std::integral Number>
[[nodiscard]] std::optional<Number> parse_integer(std::string_view text, Number min, Number max) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const bool is_valid = error == std::errc{} && end == text.data() + text.size();
  if (!is_valid || number < min || number > max) return std::nullopt;
  return number;
}
/// Reads a finite number, such as 0.5 or 1e-4.
[[nodiscard]] std::optional<double> parse_finite_double(std::string_view text);

/// For programs: the shortest text that reads back as `number`, or `unknown` if it is not finite.
[[nodiscard]] std::string format_shortest(double number, std::string_view fallback = "null");
/// Six significant digits, or all digits before the point. No exponent from 1e-4 to 1e15.
[[nodiscard]] std::string format_rounded(std::optional<double> number);
/// A number with this many decimals, or none from 100,000 on. `unit` follows if it is known.
[[nodiscard]] std::string format_fixed(std::optional<double> number, int digits,
                                   std::string_view unit = "");
/// A share as "94.42 %".
[[nodiscard]] std::string format_percent(std::optional<double> fraction, std::string_view suffix = " %");
/// "950", "12.3 k", "1.20 M"; with a unit "950 B", "1.20 MB".
[[nodiscard]] std::string format_si(double number, std::string_view unit = "");
/// For the axis of a chart: "0.25", "2500", "12.5k", "3M".
[[nodiscard]] std::string format_axis_tick(double number);

// Durations and rates, as options have them. A parser reads each text back as the same value.

using Duration = std::chrono::nanoseconds;

/// Reads `250us`, `5ms`, `1.5s`, `2m` or `1h`, but never a number alone.
[[nodiscard]] std::optional<Duration> parse_duration(std::string_view text);
[[nodiscard]] std::string format_duration(Duration duration);
/// Reads `500kbit`, `200Mbit` or `1Gbit` as bits per second, in steps of 1000.
[[nodiscard]] std::optional<std::uint64_t> parse_bandwidth(std::string_view text);
[[nodiscard]] std::string format_bandwidth(std::uint64_t bits_per_second);

// Durations, rounded for people

/// "0.3 s", "42 s", "3 min 12 s", "1 h 03 min", "2 d 04 h".
[[nodiscard]] std::string format_elapsed(double seconds);
/// As one word, for columns: "45s", "12m30s", "3h05m", "17d04h".
[[nodiscard]] std::string format_age(std::chrono::milliseconds time);
/// The milliseconds of `seconds`, with about three digits.
[[nodiscard]] std::string format_milliseconds(double seconds);

// Dates and clocks

/// An instant of the wall clock.
using WallTime = std::chrono::sys_time<std::chrono::milliseconds>;

/// The clocks of the process. This folder reads none by itself.
struct Clocks {
  using Instant = std::chrono::steady_clock::time_point;
  Instant (*now)();    ///< For all that waits, expires or is measured: the clock of Asio's timers.
  WallTime (*wall)();  ///< For dates.
};

/// "Sun, 06 Nov 1994 08:49:37 GMT" (RFC 9110, 5.6.7).
[[nodiscard]] std::string format_http_date(WallTime time);
/// "2026-11-23T04:13:00.123Z".
[[nodiscard]] std::string format_iso_8601(WallTime time);
[[nodiscard]] std::optional<WallTime> parse_iso_8601(const std::string& text);

}  // namespace hogwild::http
