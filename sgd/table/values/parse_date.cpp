// Parses dates, times and durations; see parse_time() and parse_seconds().
#include <absl/strings/match.h>
#include <absl/time/time.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/table/values/parse_values.hpp"

namespace hogwild::sgd {
namespace {

constexpr int kHourSeconds = 3600;
constexpr std::array kMonths{"January", "February", "March",     "April",   "May",      "June",
                             "July",    "August",   "September", "October", "November", "December"};

/// One component of a date or time: a number, or a month name.
struct DateField {
  int value = 0;
  std::size_t digits = 0;  ///< 0 for a month name

  [[nodiscard]] bool is_name() const { return digits == 0; }
  [[nodiscard]] bool is_long_year() const { return digits == 4; }
};

/// Consumes up to `max_digits` leading digits. Returns nullopt if there are none.
std::optional<DateField> take_number(std::string_view& text, std::size_t max_digits) {
  DateField field;
  while (field.digits < max_digits && !text.empty() && is_digit(text.front())) {
    field.value = 10 * field.value + (text.front() - '0');
    ++field.digits;
    text.remove_prefix(1);
  }
  return field.digits > 0 ? std::optional(field) : std::nullopt;
}

/// Consumes a full or abbreviated English month name, such as `Aug`, `August` or `Sept`.
std::optional<DateField> take_month(std::string_view& text) {
  const std::size_t length = std::min(text.find_first_of(" -/.,"), text.size());
  if (length < 3) return std::nullopt;
  const absl::string_view word(text.data(), length);
  const auto found = std::ranges::find_if(
      kMonths, [&](const char* month) { return absl::StartsWithIgnoreCase(month, word); });
  if (found == kMonths.end()) return std::nullopt;
  text.remove_prefix(length);
  return DateField{.value = static_cast<int>(found - kMonths.begin()) + 1};
}

bool take(std::string_view& text, std::string_view any_of) {
  if (text.empty() || any_of.find(text.front()) == std::string_view::npos) return false;
  text.remove_prefix(1);
  return true;
}

/// Consumes and returns a separator, and skips a space after it. Returns '\0' if there is none.
char take_separator(std::string_view& text) {
  const char separator = text.empty() ? '\0' : text.front();
  if (!take(text, "-/., ")) return '\0';
  if (separator != ' ') take(text, " ");
  return separator;
}

/// The three components of a date.
using DateFields = std::array<DateField, 3>;

/// Reorders the first `count` of `fields` into year, month and day. Returns nullopt if invalid.
std::optional<DateFields> to_year_month_day(const DateFields& fields, std::size_t count,
                                            char separator, DateOrder order) {
  constexpr DateField kFirst{.value = 1, .digits = 1};
  const auto [a, b, c] = fields;
  if (count == 2) {
    if (a.is_long_year() && separator != '.') return DateFields{a, b, kFirst};
    if (b.is_long_year() && separator != '.') return DateFields{b, a, kFirst};
    return std::nullopt;
  }
  if (a.is_long_year()) return fields;
  if (!c.is_long_year()) {
    // 1.2.24 is more likely a version number than a date.
    if (separator == '.' && (a.digits != 2 || b.digits != 2 || c.digits != 2)) return std::nullopt;
    const bool is_year_first = order == DateOrder::kYearFirst && !a.is_name();
    if ((is_year_first ? a : c).digits != 2) return std::nullopt;
    if (is_year_first) return fields;
  }
  const bool prefers_month =
      order == DateOrder::kMonthFirst || (order == DateOrder::kBySeparator && separator != '.');
  const bool is_month_first = a.is_name() || (!b.is_name() && prefers_month);
  return is_month_first ? DateFields{c, a, b} : DateFields{c, b, a};
}

/// Consumes a date from the front of `text`, and returns the days since 1970-01-01.
std::optional<double> take_date(std::string_view& text, DateOrder order, int first_year) {
  DateFields fields;
  std::size_t count = 0;
  char separator = '\0';  // the first separator
  while (count < fields.size()) {
    if (count > 0) {
      const char next = take_separator(text);
      if (next == '\0') break;
      if (count == 1) separator = next;
    }
    auto taken = take_number(text, 4);
    if (!taken) taken = take_month(text);
    if (!taken) return std::nullopt;
    fields[count++] = *taken;
  }
  if (count < 2) return std::nullopt;
  const auto names =
      std::ranges::count_if(fields.begin(), fields.begin() + count, &DateField::is_name);
  if (names > 1 || (names == 0 && (separator == ' ' || separator == ','))) return std::nullopt;
  const auto found = to_year_month_day(fields, count, separator, order);
  if (!found) return std::nullopt;
  const auto& [year, month, day] = *found;
  if ((names == 1 && !month.is_name()) || month.digits > 2 || day.digits > 2) return std::nullopt;
  const int full_year =
      year.is_long_year() ? year.value : first_year + (year.value + 100 - first_year % 100) % 100;
  const std::chrono::year_month_day date(std::chrono::year{full_year},
                                         std::chrono::month(static_cast<unsigned>(month.value)),
                                         std::chrono::day(static_cast<unsigned>(day.value)));
  if (!date.ok()) return std::nullopt;
  return std::chrono::sys_days(date).time_since_epoch().count();
}

/// Consumes a time such as `14:30` or `14:30:15.250`, and returns it in seconds.
std::optional<double> take_clock(std::string_view& text) {
  const auto hour = take_number(text, 2);
  if (!hour || !take(text, ":")) return std::nullopt;
  const auto minute = take_number(text, 2);
  if (!minute || minute->digits != 2 || minute->value > 59) return std::nullopt;
  double seconds = kHourSeconds * hour->value + 60 * minute->value;
  if (!take(text, ":")) return seconds;
  const auto second = take_number(text, 2);
  if (!second || second->digits != 2 || second->value > 60) return std::nullopt;
  seconds += second->value;
  if (!take(text, ".,")) return seconds;
  for (double unit = 10.0; const auto digit = take_number(text, 1); unit *= 10.0) {
    seconds += digit->value / unit;
  }
  return seconds;
}

/// Parses all of `text` as an offset such as `-05`, `+0530` or `+05:30`, and returns its seconds.
std::optional<int> parse_utc_offset(std::string_view text) {
  const int sign = text.starts_with('-') ? -1 : 1;
  if (!take(text, "+-")) return std::nullopt;
  const auto hours = take_number(text, 2);
  take(text, ":");
  const int minutes = take_number(text, 2).value_or(DateField{}).value;
  if (!hours || hours->value > 23 || minutes > 59 || !text.empty()) return std::nullopt;
  return sign * (kHourSeconds * hours->value + 60 * minutes);
}

/// Parses all of `text` as a time of day, with an optional zone.
std::optional<WrittenTime> parse_time_of_day(std::string_view text) {
  constexpr double kNoon = kDaySeconds / 2;
  const auto clock = take_clock(text);
  if (!clock || *clock >= kDaySeconds) return std::nullopt;
  WrittenTime time{.seconds = *clock};
  take(text, " ");
  if (const std::string half = to_lower(text.substr(0, 2)); half == "am" || half == "pm") {
    if (*clock < kHourSeconds || *clock >= kNoon + kHourSeconds) return std::nullopt;
    time.seconds = std::fmod(*clock, kNoon) + (half == "pm" ? kNoon : 0.0);
    text = trim(text.substr(2));
  }
  if (text.empty()) return time;
  const std::string_view offset = text.ends_with(']') ? text.substr(0, text.find('[')) : text;
  const bool is_utc = offset == "Z" || offset == "z" || offset == "UTC" || offset == "GMT";
  time.offset_seconds = is_utc ? 0 : parse_utc_offset(offset);
  if (!time.offset_seconds) return std::nullopt;
  time.seconds -= *time.offset_seconds;
  if (is_utc) time.zone_name = "UTC";
  if (offset != text) {
    time.zone_name = text.substr(offset.size() + 1, text.size() - offset.size() - 2);
  }
  return time;
}

/// Consumes a number and the `unit` after it. Returns 0, and consumes nothing, if either is absent.
double take_amount(std::string_view& text, std::string_view unit) {
  const std::size_t end = text.find(unit);
  const auto amount = end == text.npos ? std::nullopt : parse_number<double>(text.substr(0, end));
  if (amount) text.remove_prefix(end + unit.size());
  return amount.value_or(0.0);
}

}  // namespace

std::optional<WrittenTime> parse_time(std::string_view text, DateOrder order, unsigned first_year) {
  text = trim(text);
  if (text.empty()) return std::nullopt;
  if (text.find(':') <= 2) return parse_time_of_day(text);
  const auto days = take_date(text, order, static_cast<int>(first_year));
  if (!days || !(text.empty() || take(text, " Tt"))) return std::nullopt;
  auto time = text.empty() ? WrittenTime() : parse_time_of_day(text);
  if (!time) return std::nullopt;
  time->seconds += *days * kDaySeconds;
  time->has_date = true;
  return time;
}

std::optional<double> parse_date(std::string_view text, DateOrder order, unsigned first_year) {
  const auto time = parse_time(text, order, first_year);
  return time ? std::optional(time->to_days(0)) : std::nullopt;
}

std::optional<double> parse_seconds(std::string_view text) {
  const bool is_negated = text.starts_with("-P") && take(text, "-");
  double seconds = 0.0;
  if (text.size() > 2 && take(text, "P")) {
    seconds = kDaySeconds * take_amount(text, "D");
    if (take(text, "T")) {
      seconds += kHourSeconds * take_amount(text, "H");
      seconds += 60 * take_amount(text, "M");
      seconds += take_amount(text, "S");
    }
  } else {
    if (!text.contains(" day")) return std::nullopt;
    seconds = kDaySeconds * take_amount(text, text.contains(" days") ? " days" : " day");
    if (take(text, " ")) {
      take(text, "+");
      seconds += take_clock(text).value_or(std::nan(""));
    }
  }
  if (!text.empty() || !std::isfinite(seconds)) return std::nullopt;
  return is_negated ? -seconds : seconds;
}

double WrittenTime::to_days(double offset) const {
  const double local = seconds + offset;
  return (has_date ? local : local - kDaySeconds * std::floor(local / kDaySeconds)) / kDaySeconds;
}

std::string WrittenTime::format_zone() const {
  if (has_date && !zone_name.empty()) return std::string(zone_name);
  const int minutes = std::abs(*offset_seconds) / 60;
  return fmt::format("{}{:02}:{:02}", offset_seconds < 0 ? '-' : '+', minutes / 60, minutes % 60);
}

std::optional<TimeZone> TimeZone::load(const std::string& name) {
  if (const auto offset = parse_utc_offset(name)) {
    return TimeZone{name, {}, {static_cast<double>(*offset)}};
  }
  // The name may come from the data, and Abseil would open any path.
  const bool is_path = name.starts_with('/') || name.find_first_of(".:") != name.npos;
  absl::TimeZone rules;
  if (is_path || name == "localtime" || !absl::LoadTimeZone(name, &rules)) return std::nullopt;
  absl::Time time = absl::FromCivil(absl::CivilYear(1900), rules);
  TimeZone zone{name, {}, {static_cast<double>(rules.At(time).offset)}};
  for (absl::TimeZone::CivilTransition next;
       rules.NextTransition(time, &next) && next.to.year() <= 2100;) {
    time += absl::Seconds(next.from - rules.At(time).cs);
    zone.transitions.push_back(static_cast<double>(absl::ToUnixSeconds(time)));
    zone.offsets.push_back(rules.At(time).offset);
  }
  return zone;
}

double TimeZone::find_offset(double seconds) const {
  const auto next = std::ranges::upper_bound(transitions, seconds);
  return offsets[static_cast<std::size_t>(next - transitions.begin())];
}

std::string describe_time_type(bool has_date, const std::optional<std::string>& zone) {
  const std::string noun = has_date ? "a date" : "a time of day";
  return noun + (zone ? " in the time zone " + *zone : " without a time zone");
}

std::string describe_value_type(std::string_view text, DateOrder order) {
  if (const auto time = parse_time(text, order)) {
    return describe_time_type(
        time->has_date, time->offset_seconds ? std::optional(time->format_zone()) : std::nullopt);
  }
  if (parse_seconds(text)) return "a duration";
  return parse_formatted_number(text) ? "a number" : "";
}

std::string format_date(double days) {
  const absl::Time time = absl::FromUnixSeconds(std::llround(days * kDaySeconds));
  return absl::FormatTime(days == std::floor(days) ? "%E4Y-%m-%d" : "%E4Y-%m-%d %T", time,
                          absl::UTCTimeZone());
}

std::array<unsigned, kCalendarParts.size()> find_calendar_values(double days) {
  namespace chrono = std::chrono;
  // Rounding to milliseconds undoes the error of the fraction, which would turn 14:00 into 13:59.
  const chrono::sys_time<chrono::milliseconds> time{
      chrono::milliseconds(std::llround(days * 86'400'000.0))};
  const auto day = chrono::floor<chrono::days>(time);
  return {static_cast<unsigned>((time - day) / chrono::hours(1)),
          kCalendarParts[1].first + chrono::weekday(day).iso_encoding() - 1,
          kCalendarParts[2].first + static_cast<unsigned>(chrono::year_month_day(day).month()) - 1};
}

const std::string& format_calendar_value(unsigned value) {
  static const std::vector<std::string> kNames = [] {
    std::vector<std::string> names;
    while (names.size() < kCalendarParts[0].count) {
      names.push_back("hour " + std::to_string(names.size()));
    }
    names.insert(names.end(),
                 {"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"});
    names.insert(names.end(), kMonths.begin(), kMonths.end());
    return names;
  }();
  return kNames.at(value);
}

}  // namespace hogwild::sgd
