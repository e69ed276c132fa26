#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

/// Characters and tables. Nothing here depends on the locale.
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
[[nodiscard]] constexpr bool is_name_char(char c) {
  return (ascii_lower(c) >= 'a' && ascii_lower(c) <= 'z') || is_digit(c) || c == '-' || c == '_' ||
         c == '.';
}
/// Compares without regard to case.
[[nodiscard]] constexpr bool ascii_iequal(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, {}, ascii_lower, ascii_lower);
}

/// `text` without blanks, tabs and line ends around it.
[[nodiscard]] constexpr std::string_view trim_ascii(std::string_view text) {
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

/// The value of an environment variable. Empty if it is not set.
[[nodiscard]] inline std::string_view get_env(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

/// Replaces each byte that is not part of valid UTF-8 (RFC 3629) with U+FFFD.
[[nodiscard]] std::string sanitize_utf8(std::string_view text);
/// As valid_utf8(), and replaces control characters with "?", including U+0080 to U+009F.
[[nodiscard]] std::string to_printable(std::string_view text);
/// Cuts `text` to `height` lines of `width` characters.
[[nodiscard]] std::string clip_to_screen(std::string_view text, std::size_t width, std::size_t height);

// Tables

using TableRow = std::vector<std::string>;

/// Aligns `rows` in columns below `header`, if there is one. Columns of numbers align to the right.
/// Cells are made printable(), and an empty one becomes "-".
[[nodiscard]] std::string format_table(const TableRow& header, std::vector<TableRow> rows);

}  // namespace hogwild::http
