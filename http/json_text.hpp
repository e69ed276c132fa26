#pragma once

#include <boost/json/value.hpp>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "http/numbers.hpp"
#include "http/text.hpp"

namespace hogwild::http {

/// Writes `value` for people as well as programs: numbers in their shortest form without needless
/// exponents (0.0001, not 1E-4), null for what is not finite, and every string as valid UTF-8. Ends
/// without a line feed.
[[nodiscard]] std::string json_text(const boost::json::value& value);

/// Appends `text` as a JSON string. Replaces bytes that are not UTF-8.
void append_quoted(std::string& out, std::string_view text);

// Parts of JSON from other programs: a missing part, or one of another type, is unknown.

/// Returns null if `text` is not JSON.
[[nodiscard]] boost::json::value parse_json(std::string_view text);

using JsonKeys = std::initializer_list<std::string_view>;

/// The nested member of `from` to which `keys` lead. Null if there is none.
[[nodiscard]] const boost::json::value& part(const boost::json::value& from, JsonKeys keys);
[[nodiscard]] std::optional<double> number(const boost::json::value& from, JsonKeys keys);
/// A string, a number, yes or no for people, control characters as "?"; "-" for anything else.
[[nodiscard]] std::string word(const boost::json::value& from, JsonKeys keys);
/// decimals() of a part, multiplied by `factor`.
[[nodiscard]] std::string decimals(const boost::json::value& from, JsonKeys keys, int digits,
                                   double factor = 1);
/// A share as "94.42 %"; "-" for anything else.
[[nodiscard]] std::string percent(const boost::json::value& from, JsonKeys keys);
/// The elements of an array. Empty if it is not an array.
[[nodiscard]] const boost::json::array& elements(const boost::json::value& from, JsonKeys keys);

}  // namespace hogwild::http
