#pragma once

#include <boost/describe/members.hpp>
#include <boost/json.hpp>
#include <boost/json/visit.hpp>
#include <boost/mp11/algorithm.hpp>
#include <concepts>
#include <ranges>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "http/json_text.hpp"
#include "http/status.hpp"

/// JSON of the values in http/status.hpp, and its schema, both from their descriptions.
namespace hogwild::http {

template <typename T>
concept Described = boost::describe::has_describe_members<T>::value;
template <typename T>
concept Optional = requires(T value) {
  value.has_value();
};
template <typename T>
concept Text = std::convertible_to<T, std::string_view>;
/// A list of names with their values: an object in JSON.
template <typename T>
concept Named = std::same_as<T, boost::json::object> || requires(T value) {
  value.front().first;
};

/// Calls `visit` with the description (name, pointer) of each member of T, inherited ones first.
template <Described T>
void for_each_member(auto visit) {
  using namespace boost::describe;
  boost::mp11::mp_for_each<describe_members<T, mod_public | mod_inherited>>(visit);
}

/// Appends `value` as JSON, straight into text: a tree of values first would cost three times as
/// much.
template <typename T>
void append_json(std::string& out, const T& value) {
  const auto append_all = [&out](char open, const auto& elements, char close, auto append) {
    out += open;
    const std::size_t begin = out.size();
    for (const auto& element : elements) {
      if (out.size() > begin) out += ',';
      append(element);
    }
    out += close;
  };
  if constexpr (std::is_null_pointer_v<T>) {
    out += "null";
  } else if constexpr (std::same_as<T, bool>) {
    out += value ? "true" : "false";
  } else if constexpr (std::is_enum_v<T>) {
    append_json(out, name_of(value));
  } else if constexpr (std::same_as<T, WallTime>) {
    append_json(out, iso_8601(value));
  } else if constexpr (Text<T>) {
    append_quoted(out, value);
  } else if constexpr (std::integral<T>) {
    out += std::to_string(value);
  } else if constexpr (std::floating_point<T>) {
    out += number_text(value);
  } else if constexpr (Optional<T>) {
    value ? append_json(out, *value) : append_json(out, nullptr);
  } else if constexpr (std::same_as<T, boost::json::value>) {
    boost::json::visit([&out](const auto& held) -> void { append_json(out, held); }, value);
  } else if constexpr (Described<T>) {
    char before = '{';
    for_each_member<T>([&](auto member) {
      out.append(1, before).append(1, '"').append(member.name).append("\":");
      append_json(out, value.*member.pointer);
      before = ',';
    });
    out += '}';
  } else if constexpr (Named<T>) {
    append_all('{', value, '}', [&out](const auto& named) {
      const auto& [name, element] = named;
      append_quoted(out, name);
      out += ':';
      append_json(out, element);
    });
  } else {
    append_all('[', value, ']', [&out](const auto& element) { append_json(out, element); });
  }
}

/// `value` as JSON, in one line without its end.
template <typename T>
[[nodiscard]] std::string json_of(const T& value) {
  std::string out;
  append_json(out, value);
  return out;
}

[[nodiscard]] inline std::string json_of(const Settings& settings) {
  return json_of(Config(settings));
}

/// The schema (JSON Schema 2020-12) of what json_of() gives for a T; `about` has a sentence for
/// the names of members that need one.
template <typename T>
[[nodiscard]] boost::json::object schema_of(std::string_view (*about)(std::string_view name)) {
  namespace json = boost::json;
  if constexpr (std::same_as<T, bool>) {
    return {{"type", "boolean"}};
  } else if constexpr (std::unsigned_integral<T>) {
    return {{"type", "integer"}, {"minimum", 0}};
  } else if constexpr (std::integral<T>) {
    return {{"type", "integer"}};
  } else if constexpr (std::floating_point<T>) {
    return {{"type", "number"}};
  } else if constexpr (std::is_enum_v<T>) {
    const auto names = names_of(T{});
    return {{"type", "string"}, {"enum", json::array(names.begin(), names.end())}};
  } else if constexpr (std::same_as<T, WallTime>) {
    return {{"type", "string"}, {"format", "date-time"}};
  } else if constexpr (Text<T>) {
    return {{"type", "string"}};
  } else if constexpr (Optional<T>) {
    json::object schema = schema_of<typename T::value_type>(about);
    schema["type"] = {schema["type"], "null"};
    return schema;
  } else if constexpr (Described<T>) {
    json::object properties;
    json::array required;
    for_each_member<T>([&](auto member) {
      using Member = std::remove_cvref_t<decltype(std::declval<T>().*member.pointer)>;
      json::object schema = schema_of<Member>(about);
      if (const auto text = about(member.name); !text.empty()) schema["description"] = text;
      properties[member.name] = std::move(schema);
      required.emplace_back(member.name);
    });
    return {{"type", "object"}, {"required", required}, {"properties", properties}};
  } else if constexpr (Named<T>) {
    return {{"type", "object"},
            {"additionalProperties", schema_of<typename T::value_type::second_type>(about)}};
  } else {
    return {{"type", "array"}, {"items", schema_of<typename T::value_type>(about)}};
  }
}

}  // namespace hogwild::http
