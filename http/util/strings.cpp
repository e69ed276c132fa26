#include "http/util/strings.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>

#include <boost/locale/utf.hpp>

namespace hogwild::http {
namespace {

/// Returns true for the ASCII controls, DEL, and the C1 controls U+0080 to U+009F.
constexpr bool is_control_code_point(boost::locale::utf::code_point code_point) {
  return code_point < 0x20 || (code_point >= 0x7f && code_point < 0xa0);
}

/// Replaces each byte of invalid UTF-8 by U+FFFD. With `replace_controls`, also replaces control
/// characters by "?", except for the characters in `kept`.
std::string sanitize(std::string_view text, bool replace_controls, std::string_view kept = {}) {
  namespace utf = boost::locale::utf;
  std::string out;
  out.reserve(text.size());

  for (auto next = text.begin(); next != text.end();) {
    const auto first = next;
    // decode() advances `next` past the bytes that it reads.
    const utf::code_point code_point = utf::utf_traits<char>::decode(next, text.end());
    if (code_point == utf::illegal || code_point == utf::incomplete) {
      out += "\xef\xbf\xbd";  // U+FFFD, the replacement character.
      next = first + 1;
    } else if (replace_controls && !kept.contains(*first) && is_control_code_point(code_point)) {
      out += '?';
    } else {
      out.append(first, next);
    }
  }
  return out;
}

/// Returns true unless `byte` is a UTF-8 continuation byte.
bool is_character_start(char byte) { return (static_cast<unsigned char>(byte) & 0xc0) != 0x80; }

std::size_t count_characters(std::string_view text) {
  return static_cast<std::size_t>(std::ranges::count_if(text, is_character_start));
}

/// Returns true if a table cell looks like a number or is "-". Versions and IP addresses do not
/// count. REQUIRES: `text` is not empty.
bool is_number(std::string_view text) {
  return (absl::ascii_isdigit(text.front()) || text.front() == '-') &&
         text.find_first_not_of("0123456789.e+-") == std::string_view::npos &&
         std::ranges::count(text, '.') <= 1;
}

}  // namespace

bool is_name_char(char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.'; }

bool ascii_iequal(std::string_view a, std::string_view b) {
  return absl::EqualsIgnoreCase({a.data(), a.size()}, {b.data(), b.size()});
}

std::string_view trim_ascii(std::string_view text) {
  const auto trimmed = absl::StripAsciiWhitespace(absl::string_view(text.data(), text.size()));
  return {trimmed.data(), trimmed.size()};
}

std::string sanitize_utf8(std::string_view text) {
  return sanitize(text, /*replace_controls=*/false);
}

std::string to_printable(std::string_view text) {
  return sanitize(text, /*replace_controls=*/true);
}

std::string to_printable_lines(std::string_view text) {
  return sanitize(text, /*replace_controls=*/true, /*kept=*/"\n\t");
}

std::string clip_to_screen(std::string_view text, std::size_t width, std::size_t height) {
  std::string out;
  for (std::size_t rows = 0; rows < height && !text.empty(); ++rows) {
    std::size_t columns = 0;
    for (const char c : take_until(text, '\n')) {
      if (is_character_start(c)) ++columns;
      if (columns > width) break;
      out += c;
    }
    out += '\n';
  }
  return out;
}

std::string shell_quote(std::string_view text) {
  const auto is_plain = [](char c) {
    return is_name_char(c) || std::string_view("/:@%+=,").contains(c);
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);

  // Nothing can be escaped inside single quotes. For a quote, close them, add \', and reopen them.
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? "'\\''" : std::string(1, c);
  return word + "'";
}

std::string format_table(const TableRow& header, std::vector<TableRow> rows) {
  struct ColumnLayout {
    std::size_t width = 0;
    bool is_numeric = true;
  };
  if (!header.empty()) rows.insert(rows.begin(), header);

  // Make the cells printable, and find the width and the type of each column.
  std::vector<ColumnLayout> columns;
  for (TableRow& row : rows) {
    const bool is_header = !header.empty() && &row == rows.data();
    columns.resize(std::max(columns.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) {
      row[i] = row[i].empty() ? "-" : to_printable(row[i]);
      columns[i].width = std::max(columns[i].width, count_characters(row[i]));
      columns[i].is_numeric &= is_header || is_number(row[i]);
    }
  }

  // Align numeric columns to the right, and all other columns to the left.
  std::string out;
  for (const TableRow& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string padding(columns[i].width - count_characters(row[i]), ' ');
      line += (columns[i].is_numeric ? padding + row[i] : row[i] + padding) + "  ";
    }
    line.erase(line.find_last_not_of(' ') + 1);  // Remove trailing spaces.
    out += line + '\n';
  }
  return out;
}

}  // namespace hogwild::http
