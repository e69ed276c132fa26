#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

/// Returns true if `field` denotes a missing value: it is empty, only punctuation ("-", "?"), one
/// of pandas' NA strings ("NA", "null", …), or a spreadsheet error ("#DIV/0!").
[[nodiscard]] bool is_missing(std::string_view field);

/// Parses a finite number in the formats that people and spreadsheets use, or returns nullopt.
/// `decimal_separator` is '.' or ','.
///
///   1,234.5   1 234.5   1'234.5   12,34,567   digit grouping
///   5% = 0.05   $5   -$5   5 €   (5) = -5   +5   1.5E+03
///   $(5) = -5   $- = 0   - € = 0   Excel's Accounting format
[[nodiscard]] std::optional<double> parse_formatted_number(std::string_view text,
                                                           char decimal_separator = '.');

/// Parses those of `texts` that have the usual form of a number: an optional minus, and up to 15
/// digits with an optional decimal separator. Sets `numbers` to the results, which equal those of
/// parse_formatted_number(), and to NaN for all other texts.
void parse_short_decimals(std::span<const std::string_view> texts, char decimal_separator,
                          std::span<double> numbers);

/// Returns true if `text` is an IPv4 address in dotted decimal notation, without leading zeros.
[[nodiscard]] bool is_ipv4_address(std::string_view text);

/// Returns the unit that follows the number in `text`, without a plural "s": "m²" for "194 m²", and
/// "month" for "12 months". Returns an empty view unless `text` is a number followed by a unit.
/// Hexadecimal ids such as 7801e8d9 and sizes such as 300x250 have no unit.
[[nodiscard]] std::string_view find_unit(std::string_view text);
/// Strips a trailing `unit`, singular or plural, from `text`. Returns `text` unchanged if it does
/// not end in the unit.
[[nodiscard]] std::string_view strip_unit(std::string_view text, std::string_view unit);

/// Returns 1 for "true", 0 for "false", and nullopt otherwise. The comparison is case-insensitive.
[[nodiscard]] std::optional<double> parse_boolean(std::string_view text);

inline constexpr double kDaySeconds = 24 * 3600;

/// Selects how an ambiguous date such as 03/04/26 is read.
enum class DateOrder : std::uint8_t {
  kMonthFirst,
  kDayFirst,
  kYearFirst,
  /// The day comes first if the numbers are separated by dots. Otherwise, the month comes first.
  kBySeparator,
};
/// The names of the DateOrder values that can appear in options and model files.
inline constexpr std::array<std::string_view, 3> kDateOrderNames{"mdy", "dmy", "ymd"};
/// The start of the 100-year window that POSIX uses for two-digit years.
inline constexpr unsigned kDefaultFirstYear = 1969;
/// The maximum value of `first_year`. It ensures that every year in the 100-year window has four
/// digits.
inline constexpr unsigned kMaxFirstYear = 9900;

/// A date, a time of day, or both, as written in the input.
struct WrittenTime {
  /// Seconds since 1970-01-01. If the input has a UTC offset, the time is converted to UTC.
  /// Otherwise, it is taken as written.
  double seconds = 0.0;
  bool has_date = false;
  std::optional<int> offset_seconds{};  ///< The UTC offset, positive if ahead of UTC.
  /// The time zone name, such as America/Denver. It points into the parsed text.
  std::string_view zone_name{};

  /// Returns the number of days since 1970-01-01 on a clock that is `offset` seconds ahead of UTC.
  [[nodiscard]] double to_days(double offset) const;
  /// Returns the zone name if there is one, and otherwise the offset, such as "-05:00".
  /// REQUIRES: there is an offset.
  [[nodiscard]] std::string format_zone() const;
};

/// Parses a date or a time, or returns nullopt. These formats are accepted:
///
///   2026-08-21   2026/8/21     2026-08       21.8.2026   8/21/2026   21-8-26
///   21 Aug 2026  Aug 21, 2026  August 2026   21-Aug-26
///   20260821     2026. 8. 21.  2026年8月21日  2026년 8월 21일
///
/// A weekday may come first. A time (14:30, 2:30 PM, 14:30:15.250+02:00) may follow after spaces, a
/// comma or a T, or stand alone. It may also precede the year, as in Fri Aug 21 14:30:15 2026. A
/// time with an abbreviation such as CET counts as local, since these are not unique. A missing
/// day means the first of the month. A two-digit year is mapped to the 100 years starting at
/// `first_year`. `order` is used if neither a month name nor a four-digit year makes the date
/// unambiguous. A zone name may follow the offset, as in 14:30+02:00[Europe/Rome] (RFC 9557).
[[nodiscard]] std::optional<WrittenTime> parse_time(std::string_view text, DateOrder order,
                                                    unsigned first_year = kDefaultFirstYear);
/// Returns the result of parse_time() as days since 1970-01-01, in UTC if it has a zone.
[[nodiscard]] std::optional<double> parse_date(std::string_view text, DateOrder order,
                                               unsigned first_year = kDefaultFirstYear);

/// Describes a date that starts with its day and its month as two different numbers.
struct DayAndMonth {
  bool has_dots = false;
  /// The only possible order, if one of the numbers exceeds 12: kDayFirst or kMonthFirst.
  std::optional<DateOrder> only_order{};
};
/// Returns nullopt unless the meaning of `text` depends on the order of day and month. If the
/// `usual_order` of its column is kYearFirst, that requires a year of four digits.
[[nodiscard]] std::optional<DayAndMonth> find_day_and_month(std::string_view text,
                                                            DateOrder usual_order);

/// Parses a duration in ISO 8601 format (P2DT1H30M, PT0.5S) or pandas format (2 days 01:30:00).
/// Returns its length in seconds, or nullopt. Months and years are rejected because they have no
/// fixed length.
[[nodiscard]] std::optional<double> parse_seconds(std::string_view text);

/// A time zone and its rules. Models store the rules, so that predictions are the same on every
/// machine, with or without a time zone database. The default, UTC, is used for a column with
/// several zones.
struct TimeZone {
  std::string name = "+00:00";        ///< An offset, or a name such as Europe/Rome or UTC.
  std::vector<double> transitions{};  ///< The ascending Unix times at which the offset changes.
  /// UTC offsets in seconds: the initial offset, and the offset after each transition.
  std::vector<double> offsets{0.0};

  /// Loads the time zone `name` from the system, with its rules up to the year 2100. Returns
  /// nullopt if the zone is unknown.
  [[nodiscard]] static std::optional<TimeZone> load(const std::string& name);
  /// Returns true if the name is just a fixed offset, which has no daylight saving rules.
  [[nodiscard]] bool is_offset() const { return name.starts_with('+') || name.starts_with('-'); }
  /// Returns the zone's UTC offset, in seconds, at the Unix time `seconds`.
  [[nodiscard]] double find_offset(double seconds) const;

  friend bool operator==(const TimeZone&, const TimeZone&) = default;
};

/// Returns a description of a time value's type, such as "a date without a time zone".
[[nodiscard]] std::string describe_time_type(bool has_date, const std::optional<std::string>& zone);
/// Returns a description of the type of `text`: "a number", "a duration", or the result of
/// describe_time_type(). Returns "" if `text` is none of these.
[[nodiscard]] std::string describe_value_type(std::string_view text,
                                              DateOrder order = DateOrder::kBySeparator);

/// The range of calendar values that represents hours, weekdays or months. Calendar values are a
/// single consecutive numbering of all hours, weekdays and months. Each date has one value in each
/// range.
struct CalendarPart {
  unsigned first;
  unsigned count;
};
/// The ranges for hours (starting at 0), weekdays (starting on Monday) and months (starting in
/// January).
inline constexpr std::array<CalendarPart, 3> kCalendarParts{{{0, 24}, {24, 7}, {31, 12}}};
/// The total number of calendar values.
inline constexpr unsigned kCalendarValues = 43;

/// Returns the index of the entry in kCalendarParts that contains the calendar `value`.
[[nodiscard]] constexpr std::size_t find_calendar_part(unsigned value) {
  if (value < kCalendarParts[1].first) return 0;
  return value < kCalendarParts[2].first ? 1 : 2;
}
/// Returns the calendar values of `days`, one for each entry of kCalendarParts. `days` is a result
/// of parse_date().
[[nodiscard]] std::array<unsigned, kCalendarParts.size()> find_calendar_values(double days);
/// Returns the name of a calendar value, such as "hour 14", "Monday" or "March".
[[nodiscard]] const std::string& format_calendar_value(unsigned value);
/// Formats `days`, a result of parse_date(), as "2026-08-21" or "2026-08-21 14:30:00".
[[nodiscard]] std::string format_date(double days);

}  // namespace hogwild::sgd
