#include "http/text.hpp"

#include <fmt/format.h>

#include <boost/locale/utf.hpp>
#include <cmath>
#include <cstdint>
#include <ctime>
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

std::string utc_text(WallTime time, const char* format) {
  const std::time_t seconds = floor<std::chrono::seconds>(time).time_since_epoch().count();
  std::tm parts{};
  char text[64];
  return {text, std::strftime(text, sizeof text, format, ::gmtime_r(&seconds, &parts))};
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

std::string number_text(double number) {
  if (!std::isfinite(number)) return "null";
  char text[32];
  // Plain notation if it is short. to_chars would write 200000 as 2e+05.
  const double magnitude = std::abs(number);
  const bool is_plain = magnitude == 0 || (magnitude >= 1e-6 && magnitude < 1e15);
  const auto end = is_plain ? std::to_chars(text, std::end(text), number, std::chars_format::fixed)
                            : std::to_chars(text, std::end(text), number);
  return {text, end.ptr};
}

std::string rounded_text(std::optional<double> number) {
  if (!number || !std::isfinite(*number)) return "-";
  const double magnitude = std::abs(*number);
  return magnitude >= 1e5 && magnitude < 1e15 ? decimals(number, 0)
                                              : fmt::format("{:.6g}", *number);
}

std::string decimals(std::optional<double> number, int digits) {
  if (!number || !std::isfinite(*number)) return "-";
  return fmt::format("{:.{}f}", *number, std::abs(*number) < 1e5 ? digits : 0);
}

std::string short_number(double number, std::string_view unit) {
  for (const auto& [size, prefix] : {std::pair(1e12, 'T'), {1e9, 'G'}, {1e6, 'M'}, {1e3, 'k'}}) {
    const double scaled = number / size;
    if (scaled < 0.99995) continue;
    const int digits = scaled < 9.995 ? 2 : scaled < 99.95 ? 1 : 0;
    return fmt::format("{:.{}f} {}{}", scaled, digits, prefix, unit);
  }
  return fmt::format("{:.3g}{}{}", number, unit.empty() ? "" : " ", unit);
}

WallTime wall_now() { return floor<std::chrono::milliseconds>(std::chrono::system_clock::now()); }

std::string http_date(WallTime time) { return utc_text(time, "%a, %d %b %Y %T GMT"); }

std::string iso_8601(WallTime time) {
  const auto fraction = time - floor<std::chrono::seconds>(time);
  return fmt::format("{}.{:03}Z", utc_text(time, "%FT%T"), fraction.count());
}

std::string short_duration(double seconds) {
  if (!std::isfinite(seconds) || seconds >= 1e12) return "-";
  if (seconds < 9.95) return fmt::format("{:.1f} s", seconds);
  const auto whole = std::llround(seconds);
  if (whole < 60) return fmt::format("{} s", whole);
  if (whole < 3600) return fmt::format("{} min {:02} s", whole / 60, whole % 60);
  if (whole < 86400) return fmt::format("{} h {:02} min", whole / 3600, whole / 60 % 60);
  return fmt::format("{} d {:02} h", whole / 86400, whole / 3600 % 24);
}

std::string age_text(std::chrono::milliseconds time) {
  const auto whole = std::max<std::int64_t>(0, time.count() / 1000);
  if (whole < 60) return fmt::format("{}s", whole);
  if (whole < 3600) return fmt::format("{}m{:02}s", whole / 60, whole % 60);
  if (whole < 86400) return fmt::format("{}h{:02}m", whole / 3600, whole / 60 % 60);
  return fmt::format("{}d{:02}h", whole / 86400, whole / 3600 % 24);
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
