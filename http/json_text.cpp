#include "http/json_text.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <boost/json/parse.hpp>
#include <cstdint>

namespace hogwild::http {

namespace json = boost::json;

namespace {

constexpr std::size_t kUsualBytes = 1500;  // A status.

void append_value(std::string& out, const json::value& value);

void append_array(std::string& out, const json::array& array) {
  out += '[';
  bool is_first = true;
  for (const auto& element : array) {
    if (!is_first) out += ',';
    is_first = false;
    append_value(out, element);
  }
  out += ']';
}

void append_object(std::string& out, const json::object& object) {
  out += '{';
  bool is_first = true;
  for (const auto& [key, element] : object) {
    if (!is_first) out += ',';
    is_first = false;
    append_quoted(out, key);
    out += ':';
    append_value(out, element);
  }
  out += '}';
}

void append_value(std::string& out, const json::value& value) {
  switch (value.kind()) {
    case json::kind::null:
      out += "null";
      break;
    case json::kind::bool_:
      out += value.get_bool() ? "true" : "false";
      break;
    case json::kind::int64:
      out += std::to_string(value.get_int64());
      break;
    case json::kind::uint64:
      out += std::to_string(value.get_uint64());
      break;
    case json::kind::double_:
      out += number_text(value.get_double());
      break;
    case json::kind::string:
      append_quoted(out, value.get_string());
      break;
    case json::kind::array:
      append_array(out, value.get_array());
      break;
    case json::kind::object:
      append_object(out, value.get_object());
      break;
  }
}

}  // namespace

void append_quoted(std::string& out, std::string_view text) {
  const bool is_plain = std::ranges::all_of(
      text, [](char c) { return c >= 0x20 && c < 0x7f && c != '"' && c != '\\'; });
  if (is_plain) {  // Nearly all are: no copies for them.
    out.append(1, '"').append(text).append(1, '"');
  } else {
    out += json::serialize(json::string_view{valid_utf8(text)});
  }
}

std::string json_text(const json::value& value) {
  std::string out;
  out.reserve(kUsualBytes);
  append_value(out, value);
  return out;
}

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
  const std::string text = decimals(from, keys, 2, 100);
  return text == "-" ? text : text + " %";
}

const json::array& elements(const json::value& from, JsonKeys keys) {
  static const json::array kNone;
  const auto* list = part(from, keys).if_array();
  return list == nullptr ? kNone : *list;
}

}  // namespace hogwild::http
