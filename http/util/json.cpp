#include "http/util/json.hpp"

#include <fmt/format.h>

namespace hogwild::http {

namespace json = boost::json;

void append_quoted(std::string& out, std::string_view text) {
  const bool needs_no_escaping = std::ranges::all_of(
      text, [](char c) { return c >= 0x20 && c < 0x7f && c != '"' && c != '\\'; });
  if (needs_no_escaping) {  // The common case, which needs no temporary string.
    out.append(1, '"').append(text).append(1, '"');
    return;
  }

  // JSON allows DEL and the C1 controls (U+0080 to U+009F), so Boost leaves them unescaped. Escape
  // them here, because a terminal may interpret them as commands. In UTF-8, a C1 control is the
  // byte 0xc2 followed by a byte below 0xa0.
  const std::string quoted = json::serialize(json::string_view{sanitize_utf8(text)});
  for (std::size_t i = 0; i < quoted.size(); ++i) {
    const bool is_c1 = quoted[i] == '\xc2' && static_cast<unsigned char>(quoted[i + 1]) < 0xa0;
    if (is_c1) ++i;  // The second UTF-8 byte equals the code point.
    if (is_c1 || quoted[i] == '\x7f') {
      out += fmt::format("\\u{:04x}", static_cast<unsigned char>(quoted[i]));
    } else {
      out += quoted[i];
    }
  }
}

void append_key(std::string& out, std::string_view name) {
  if (out.back() != '{') out += ',';
  append_quoted(out, name);
  out += ':';
}

std::string format_json_value(const json::value& value) { return format_json(value); }

json::value parse_json(std::string_view text) {
  boost::system::error_code error;
  return json::parse(text, error);
}

const json::value& get_member(const json::value& from, std::string_view name) {
  static const json::value kNull = nullptr;
  const auto* const found = from.is_object() ? from.get_object().if_contains(name) : nullptr;
  return found == nullptr ? kNull : *found;
}

std::string to_display(const json::value& value) {
  if (value.is_string()) return to_printable(value.get_string());
  if (value.is_double()) return format_rounded(value.get_double());
  if (value.is_bool()) return value.get_bool() ? "yes" : "no";
  return value.is_number() ? format_json_value(value) : "-";
}

}  // namespace hogwild::http
