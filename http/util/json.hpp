#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <boost/describe/members.hpp>
#include <boost/json.hpp>
#include <boost/json/visit.hpp>
#include <boost/mp11/list.hpp>
#include <concepts>
#include <limits>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "http/util/format.hpp"
#include "http/util/strings.hpp"

// Converts structs to and from JSON, using the member lists given by BOOST_DESCRIBE_STRUCT.
namespace hogwild::http {

/// A struct whose members are listed with BOOST_DESCRIBE_STRUCT. It maps to a JSON object.
template <typename T>
concept Described = boost::describe::has_describe_members<T>::value;
/// A type like std::optional. An empty value maps to JSON null.
template <typename T>
concept OptionalLike = requires(T value) { value.has_value(); };
/// A type that converts to std::string_view. It maps to a JSON string.
template <typename T>
concept StringLike = std::convertible_to<T, std::string_view>;
/// A map, or a sequence of (name, value) pairs. It maps to a JSON object.
template <typename T>
concept MapLike =
    std::same_as<T, boost::json::object> || requires(T value) { value.begin()->first; };
/// A range that is neither a string nor a map. It maps to a JSON array.
template <typename T>
concept ListLike = std::ranges::range<T> && !StringLike<T> && !MapLike<T>;

/// An optional struct member that is left out of the JSON object when it is empty. In contrast, an
/// empty std::optional is written as null.
template <typename T>
struct Omissible : std::optional<T> {
  using std::optional<T>::optional;
};
/// Returns true if a struct member is left out of JSON, which only an empty Omissible is.
template <typename T>
bool is_omitted(const T&) {
  return false;
}
/// Returns true if `member` is empty, and is therefore left out of its JSON object.
template <typename T>
bool is_omitted(const Omissible<T>& member) {
  return !member;
}

/// The list of the Boost.Describe descriptors (`name`, `pointer`) of the public members of T,
/// inherited members first.
///
/// Expand it into calls of a function that depends only on the member's type. A generic lambda
/// would be compiled once for each of several hundred members.
template <Described T>
using Members =
    boost::mp11::mp_rename<boost::describe::describe_members<T, boost::describe::mod_public |
                                                                    boost::describe::mod_inherited>,
                           boost::mp11::mp_list>;

// ── Writing ──

/// Appends `text` to `out` as a quoted and escaped JSON string. Invalid UTF-8 becomes U+FFFD.
void append_quoted(std::string& out, std::string_view text);

/// Appends the key `name` to the JSON object that is being written at the end of `out`.
void append_key(std::string& out, std::string_view name);

template <typename T>
void append_json(std::string& out, const T& value);

/// Appends `member` to the JSON object that is being written, unless it is omitted.
void append_member(std::string& out, const char* name, const auto& member) {
  if (is_omitted(member)) return;
  append_key(out, name);
  append_json(out, member);
}

/// Appends `value` to `out` as JSON. It writes the text directly, because building a
/// boost::json::value first would take three times as long.
template <typename T>
void append_json(std::string& out, const T& value) {
  if constexpr (std::is_null_pointer_v<T>) {
    out += "null";
  } else if constexpr (std::same_as<T, bool>) {
    out += value ? "true" : "false";
  } else if constexpr (std::is_enum_v<T>) {
    append_json(out, enum_name(value));
  } else if constexpr (std::same_as<T, WallTime>) {
    append_json(out, format_iso_8601(value));
  } else if constexpr (StringLike<T>) {
    append_quoted(out, value);
  } else if constexpr (std::integral<T>) {
    out += std::to_string(value);
  } else if constexpr (std::floating_point<T>) {
    out += format_shortest(value);
  } else if constexpr (OptionalLike<T>) {
    if (value) {
      append_json(out, *value);
    } else {
      append_json(out, nullptr);
    }
  } else if constexpr (std::same_as<T, boost::json::value>) {
    boost::json::visit([&out](const auto& held) -> void { append_json(out, held); }, value);
  } else if constexpr (Described<T>) {
    out += '{';
    [&]<class... Member>(boost::mp11::mp_list<Member...>) {
      // The fold expression makes one call for each member of the struct.
      (append_member(out, Member::name, value.*Member::pointer), ...);
    }(Members<T>());
    out += '}';
  } else if constexpr (MapLike<T>) {
    out += '{';
    for (const auto& [name, element] : value) {
      append_key(out, name);
      append_json(out, element);
    }
    out += '}';
  } else {
    out += '[';
    for (const auto& element : value) {
      if (out.back() != '[') out += ',';
      append_json(out, element);
    }
    out += ']';
  }
}

/// Returns `value` as single-line JSON without a trailing newline. NaN and infinity become null.
template <typename T>
[[nodiscard]] std::string format_json(const T& value) {
  std::string out;
  append_json(out, value);
  return out;
}

/// Returns a JSON tree as single-line text, like format_json(). It also accepts any argument that
/// converts to boost::json::value.
[[nodiscard]] std::string format_json_value(const boost::json::value& value);

template <typename T>
boost::json::value to_json(const T& value);

/// Stores `member` in `object` under `name`, unless it is omitted.
void store_member(boost::json::object& object, const char* name, const auto& member) {
  if (!is_omitted(member)) object[name] = to_json(member);
}

/// Converts `value` to a JSON tree, for code that iterates over or edits its members.
template <typename T>
[[nodiscard]] boost::json::value to_json(const T& value) {
  if constexpr (std::is_enum_v<T>) {
    return to_json(enum_name(value));
  } else if constexpr (std::same_as<T, WallTime>) {
    return to_json(format_iso_8601(value));
  } else if constexpr (OptionalLike<T>) {
    return value ? to_json(*value) : boost::json::value();
  } else if constexpr (Described<T>) {
    boost::json::object object;
    [&]<class... Member>(boost::mp11::mp_list<Member...>) {
      // The fold expression makes one call for each member of the struct.
      (store_member(object, Member::name, value.*Member::pointer), ...);
    }(Members<T>());
    return object;
  } else if constexpr (MapLike<T>) {
    boost::json::object object;
    for (const auto& [name, element] : value) object[name] = to_json(element);
    return object;
  } else if constexpr (ListLike<T>) {
    boost::json::array array;
    for (const auto& element : value) array.push_back(to_json(element));
    return array;
  } else {
    return boost::json::value_from(value);
  }
}

// ── Reading ──

/// Parses `text` as JSON. Returns JSON null if it is invalid.
[[nodiscard]] boost::json::value parse_json(std::string_view text);
/// Returns the member `name` of `from`, or JSON null if `from` is not an object with that member.
[[nodiscard]] const boost::json::value& get_member(const boost::json::value& from,
                                                   std::string_view name);

template <typename T>
T from_json(const boost::json::value& from);

/// Sets `member` to the member `name` of the object `from`, as from_json() converts it.
template <typename T>
void load_member(const boost::json::value& from, const char* name, T& member) {
  member = from_json<T>(get_member(from, name));
  // An empty Omissible is never written, so null stands for a number that was not finite.
  if constexpr (std::same_as<T, Omissible<double>>) {
    if (!member && from.is_object() && from.get_object().contains(name)) {
      member = std::numeric_limits<double>::quiet_NaN();
    }
  }
}

/// Converts JSON that format_json() wrote back to a T, for display. Control characters in strings
/// are replaced by "?".
///
/// It never fails, because the writer may be another version of hogwild. Unknown members are
/// ignored. A missing or mistyped value becomes an empty optional, "-" (strings), NaN (floating
/// point), or zero.
template <typename T>
[[nodiscard]] T from_json(const boost::json::value& from) {
  T value{};
  if constexpr (std::same_as<T, boost::json::value>) {
    value = from;
  } else if constexpr (std::same_as<T, bool>) {
    value = from.is_bool() && from.get_bool();
  } else if constexpr (std::is_enum_v<T>) {
    // An unknown name gives the value after the last enumerator, which enum_name() shows as "-".
    const auto names = enum_names(value);
    value = static_cast<T>(std::ranges::find(names, from_json<std::string>(from)) - names.begin());
  } else if constexpr (std::same_as<T, WallTime>) {
    value = parse_iso_8601(from_json<std::string>(from)).value_or(value);
  } else if constexpr (StringLike<T>) {
    value = from.is_string() ? to_printable(from.get_string()) : "-";
  } else if constexpr (std::is_arithmetic_v<T>) {
    boost::system::error_code error;
    value = from.to_number<T>(error);
    if (error) value = std::numeric_limits<T>::quiet_NaN();  // This is 0 for integers.
  } else if constexpr (OptionalLike<T>) {
    // The optional stays empty for null, and if a trial conversion to a numeric Value fails.
    using Value = typename T::value_type;
    boost::system::error_code error;
    if constexpr (std::is_arithmetic_v<Value> && !std::same_as<Value, bool>) {
      static_cast<void>(from.to_number<Value>(error));
    }
    if (!from.is_null() && !error) value = from_json<Value>(from);
  } else if constexpr (Described<T>) {
    [&]<class... Member>(boost::mp11::mp_list<Member...>) {
      // The fold expression makes one call for each member of the struct.
      (load_member(from, Member::name, value.*Member::pointer), ...);
    }(Members<T>());
  } else if constexpr (MapLike<T>) {
    if (!from.is_object()) return value;
    for (const auto& [name, each] : from.get_object()) {
      value.insert(value.end(),
                   {to_printable(name), from_json<typename T::value_type::second_type>(each)});
    }
  } else if (from.is_array()) {
    for (const auto& each : from.get_array()) {
      value.push_back(from_json<typename T::value_type>(each));
    }
  }
  return value;
}

// ── Human-readable output ──

/// Formats a scalar for display: a string without control characters, a rounded number, or "yes" or
/// "no" for a boolean. Returns "-" for null, arrays and objects.
[[nodiscard]] std::string to_display(const boost::json::value& value);
/// Converts `value` to JSON and formats it for display. An empty optional becomes "-".
[[nodiscard]] std::string to_display(const auto& value) { return to_display(to_json(value)); }

/// Formats like fmt::format(), but converts each value with to_display() first.
[[nodiscard]] std::string format_display(std::string_view pattern, const auto&... values) {
  return fmt::format(fmt::runtime(pattern), to_display(values)...);
}

}  // namespace hogwild::http
