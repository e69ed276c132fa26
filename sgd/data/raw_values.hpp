#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

/// `text` with small letters in place of A to Z.
[[nodiscard]] std::string to_lower(std::string_view text);

/// The text without blanks, tabs and no-break spaces around it.
[[nodiscard]] std::string_view trim(std::string_view text);

/// Whether a field of a column of numbers stands for a missing value: nothing, marks alone ("-",
/// "?"), NA and the other words that pandas knows, or an error of a spreadsheet (#DIV/0!).
[[nodiscard]] bool is_missing(std::string_view field);

/// A finite number as people and spreadsheets write it; `mark` ('.' or ',') is before its decimals.
///
///   1,234.5   1 234.5   1'234.5   12,34,567   groups of digits
///   5% = 0.05   $5   -$5   5 €   (5) = -5   +5   1.5E+03
///   $(5) = -5   $- = 0   - € = 0   Excel's Accounting format
[[nodiscard]] std::optional<double> parse_formatted_number(std::string_view text, char decimal_separator = '.');

/// What stands after a number, in the singular: "m²" for "194 m²", "month" for "12 months". Empty
/// if `text` does not begin with a number, or nothing but that is there.
[[nodiscard]] std::string_view find_unit(std::string_view text);
/// The text without that unit at its end, or as it is.
[[nodiscard]] std::string_view strip_unit(std::string_view text, std::string_view unit);

/// What comes first in 3/4/2026.
enum class DateOrder : std::uint8_t { kMonthFirst, kDayFirst };

/// Days since 1970 until a date, with its time as a fraction, as people and programs write it:
///
///   2026-08-21   2026/8/21   2026-08         21.8.2026 (always the day first)   8/21/2026 21-8-26
///   21 Aug 2026  Aug 21, 2026  August 2026   21-Aug-26
///
/// A time may follow a blank or a T, or stand alone: 14:30, 2:30 PM, 14:30:15.250+02:00. Without a
/// day the first of the month is meant. Two digits of a year are 1969 to 2068, as for POSIX.
/// `order` is for numbers with slashes or hyphens, unless the year comes first.
[[nodiscard]] std::optional<double> parse_date(std::string_view text, DateOrder order);

/// The `most` names that look most like `wanted`, the nearest first: the fewest letters to change,
/// add or drop, in upper or lower case. For messages about a name that is unknown.
[[nodiscard]] std::vector<std::string> find_similar_names(std::string_view wanted,
                                                  std::span<const std::string> names,
                                                  std::size_t max_count);

/// Levenshtein's distance: the fewest letters to change, add or drop.
[[nodiscard]] std::size_t edit_distance(std::string_view a, std::string_view b);

}  // namespace hogwild::sgd
