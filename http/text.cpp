#include "http/text.hpp"

#include <boost/locale/utf.hpp>
#include <utility>

namespace hogwild::http {
namespace {

std::string mended(std::string_view text, bool hides_controls) {
  namespace utf = boost::locale::utf;
  std::string out;
  out.reserve(text.size());
  for (auto next = text.begin(); next != text.end();) {
    const auto first = next;
    const utf::code_point letter = utf::utf_traits<char>::decode(next, text.end());
    if (letter == utf::illegal || letter == utf::incomplete) {
      out += "\xef\xbf\xbd";
      next = first + 1;
    } else if (hides_controls && (letter < 0x20 || (letter >= 0x7f && letter < 0xa0))) {
      out += '?';
    } else {
      out.append(first, next);
    }
  }
  return out;
}

bool begins_character(char byte) { return (static_cast<unsigned char>(byte) & 0xc0) != 0x80; }

std::size_t width_of(std::string_view text) {
  return static_cast<std::size_t>(std::ranges::count_if(text, begins_character));
}

/// False for versions and addresses, which only look like numbers. True for "-".
bool is_number(std::string_view text) {
  return (is_digit(text.front()) || text.front() == '-') &&
         text.find_first_not_of("0123456789.e+-") == std::string_view::npos &&
         std::ranges::count(text, '.') <= 1;
}

}  // namespace

std::string valid_utf8(std::string_view text) { return mended(text, /*hides_controls=*/false); }

std::string printable(std::string_view text) { return mended(text, /*hides_controls=*/true); }

std::string clipped(std::string_view text, std::size_t width, std::size_t height) {
  std::string out;
  for (std::size_t rows = 0; rows < height && !text.empty(); ++rows) {
    std::size_t columns = 0;
    for (const char c : take_until(text, '\n')) {
      if (begins_character(c) && ++columns > width) break;
      out += c;
    }
    out += '\n';
  }
  return out;
}

std::string table_text(const Cells& header, std::vector<Cells> rows) {
  struct Layout {
    std::size_t width = 0;
    bool is_numeric = true;
  };
  std::vector<Layout> columns;
  if (!header.empty()) rows.insert(rows.begin(), header);
  for (Cells& row : rows) {
    const bool is_header = !header.empty() && &row == rows.data();
    columns.resize(std::max(columns.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) {
      row[i] = row[i].empty() ? "-" : printable(row[i]);
      columns[i].width = std::max(columns[i].width, width_of(row[i]));
      columns[i].is_numeric &= is_header || is_number(row[i]);
    }
  }
  std::string out;
  for (const Cells& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string padding(columns[i].width - width_of(row[i]), ' ');
      line += (columns[i].is_numeric ? padding + row[i] : row[i] + padding) + "  ";
    }
    out += line.erase(line.find_last_not_of(' ') + 1) + '\n';
  }
  return out;
}

}  // namespace hogwild::http
