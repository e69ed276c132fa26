#include "http/json.hpp"

namespace hogwild::http {

namespace json = boost::json;

void append_quoted(std::string& out, std::string_view text) {
  const bool is_plain = std::ranges::all_of(
      text, [](char c) { return c >= 0x20 && c < 0x7f && c != '"' && c != '\\'; });
  if (is_plain) {  // Nearly all are: no copies for them.
    out.append(1, '"').append(text).append(1, '"');
  } else {
    out += json::serialize(json::string_view{valid_utf8(text)});
  }
}

std::string json_text(const json::value& value) { return json_of(value); }

json::value parse_json(std::string_view text) {
  boost::system::error_code error;
  return json::parse(text, error);
}

const json::value& part(const json::value& from, std::string_view name) {
  static const json::value kNothing = nullptr;
  const auto* const found = from.is_object() ? from.get_object().if_contains(name) : nullptr;
  return found == nullptr ? kNothing : *found;
}

std::string word(const json::value& value) {
  if (value.is_string()) return printable(value.get_string());
  if (value.is_double()) return rounded_text(value.get_double());
  if (value.is_bool()) return value.get_bool() ? "yes" : "no";
  return value.is_number() ? json_text(value) : "-";
}

}  // namespace hogwild::http
