#include "http/json_text.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <boost/json/parse.hpp>
#include <cstdint>

#include "http/described.hpp"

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

const json::value& part(const json::value& from, JsonKeys keys) {
  static const json::value kNothing = nullptr;
  const json::value* at = &from;
  for (const auto key : keys) {
    const auto* object = at->if_object();
    at = object == nullptr ? nullptr : object->if_contains(key);
    if (at == nullptr) return kNothing;
  }
  return *at;
}

std::optional<double> number(const json::value& from, JsonKeys keys) {
  const json::value& value = part(from, keys);
  if (!value.is_number()) return std::nullopt;
  return value.to_number<double>();
}

std::string word(const json::value& from, JsonKeys keys) {
  const json::value& value = part(from, keys);
  if (value.is_string()) return printable(value.get_string());
  if (value.is_double()) return rounded_text(value.get_double());
  if (value.is_bool()) return value.get_bool() ? "yes" : "no";
  return value.is_number() ? json::serialize(value) : "-";
}

std::string decimals(const json::value& from, JsonKeys keys, int digits, double factor) {
  const auto value = number(from, keys);
  return decimals(value ? std::optional(*value * factor) : std::nullopt, digits);
}

std::string percent(const json::value& from, JsonKeys keys) {
  return percent_text(number(from, keys));
}

const json::array& elements(const json::value& from, JsonKeys keys) {
  static const json::array kNone;
  const auto* list = part(from, keys).if_array();
  return list == nullptr ? kNone : *list;
}

}  // namespace hogwild::http
