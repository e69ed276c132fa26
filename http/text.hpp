#pragma once

#include <algorithm>
#include <charconv>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// Characters, numbers, times and tables as text. Nothing here depends on the locale.
namespace hogwild::http {

// Characters

[[nodiscard]] constexpr char ascii_lower(char c) {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
[[nodiscard]] constexpr bool is_digit(char c) { return c >= '0' && c <= '9'; }
[[nodiscard]] constexpr bool is_control(char c) {
  return static_cast<unsigned char>(c) < 0x20 || c == 0x7f;
}
/// Printable ASCII, except the space.
[[nodiscard]] constexpr bool is_visible(char c) { return c > 0x20 && c < 0x7f; }
/// Names of hosts and nodes consist of A to Z, digits, "-", "_" and ".".
[[nodiscard]] constexpr bool is_name_letter(char c) {
  return (ascii_lower(c) >= 'a' && ascii_lower(c) <= 'z') || is_digit(c) || c == '-' || c == '_' ||
         c == '.';
}
/// Compares without regard to case.
[[nodiscard]] constexpr bool ascii_iequal(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, {}, ascii_lower, ascii_lower);
}

/// `text` without blanks, tabs and line ends around it.
[[nodiscard]] constexpr std::string_view trimmed(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kSpace) + 1);
}
/// Returns the part of `text` before the first `separator`, or all of it if there is none. Removes
/// that part and the separator from `text`.
[[nodiscard]] constexpr std::string_view take_until(std::string_view& text, char separator) {
  const auto head = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(head.size() + 1, text.size()));
  return head;
}

/// Replaces each byte that is not part of valid UTF-8 (RFC 3629) with U+FFFD.
[[nodiscard]] std::string valid_utf8(std::string_view text);
/// As valid_utf8(), and replaces control characters with "?", including U+0080 to U+009F.
[[nodiscard]] std::string printable(std::string_view text);
/// Cuts `text` to `height` lines of `width` characters.
[[nodiscard]] std::string clipped(std::string_view text, std::size_t width, std::size_t height);

// Numbers

/// Reads a whole number from `least` to `most`, written with digits only.
template <std::integral Number>
[[nodiscard]] std::optional<Number> parse_whole(std::string_view text, Number least, Number most) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const bool is_whole = error == std::errc{} && end == text.data() + text.size();
  if (!is_whole || number < least || number > most) return std::nullopt;
  return number;
}

/// The shortest text that reads back as `number`, or "null" if it is not finite.
[[nodiscard]] std::string number_text(double number);
/// Six significant digits, without an exponent from 1e-5 to 1e15. "-" if unknown or not finite.
[[nodiscard]] std::string rounded_text(std::optional<double> number);
/// A number with this many decimals, or none from 100,000 on. "-" if unknown or not finite.
[[nodiscard]] std::string decimals(std::optional<double> number, int digits);
/// "950", "12.3 k", "1.20 M"; with a unit "950 B", "1.20 MB".
[[nodiscard]] std::string short_number(double number, std::string_view unit = "");

// Times

/// An instant of the wall clock.
using WallTime = std::chrono::sys_time<std::chrono::milliseconds>;
/// For dates that people read. Use the steady clock for everything that waits or expires.
[[nodiscard]] WallTime wall_now();

/// "Sun, 06 Nov 1994 08:49:37 GMT" (RFC 9110, 5.6.7).
[[nodiscard]] std::string http_date(WallTime time);
/// "2026-11-23T04:13:00.123Z".
[[nodiscard]] std::string iso_8601(WallTime time);
/// "0.3 s", "42 s", "3 min 12 s", "1 h 03 min", "2 d 04 h".
[[nodiscard]] std::string short_duration(double seconds);
/// The same as one word, for columns: "45s", "12m30s", "3h05m", "17d04h".
[[nodiscard]] std::string age_text(std::chrono::milliseconds time);

// Tables

using Cells = std::vector<std::string>;

/// Aligns `rows` in columns below `header`, if there is one. Columns of numbers align to the right.
/// Cells are made printable(), and an empty one becomes "-".
[[nodiscard]] std::string table_text(const Cells& header, std::vector<Cells> rows);

}  // namespace hogwild::http
