// Parses dates, times and durations; see parse_time() and parse_seconds().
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
#include "sgd/data/features/parse_values.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::array<std::string_view, 12> kMonths{"january",   "february", "march",    "april",
                                                   "may",       "june",     "july",     "august",
                                                   "september", "october",  "november", "december"};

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
  if (length < 3 || length > kMonths[8].size()) return std::nullopt;
  const std::string word = to_lower(text.substr(0, length));
  const auto found = std::ranges::find_if(
      kMonths, [&](std::string_view month) { return month.starts_with(word); });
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

/// Consumes a time such as `14:30` or `14:30:15.250`, and returns it in hours.
std::optional<double> take_clock(std::string_view& text) {
  const auto hour = take_number(text, 2);
  if (!hour || !take(text, ":")) return std::nullopt;
  const auto minute = take_number(text, 2);
  if (!minute || minute->digits != 2 || minute->value > 59) return std::nullopt;
  double hours = hour->value + minute->value / 60.0;
  if (!take(text, ":")) return hours;
  const auto second = take_number(text, 2);
  if (!second || second->digits != 2 || second->value > 60) return std::nullopt;
  hours += second->value / 3600.0;
  if (!take(text, ".,")) return hours;
  for (double unit = 360.0 * 100.0; !text.empty() && is_digit(text.front()); unit *= 10.0) {
    hours += (text.front() - '0') / unit;
    text.remove_prefix(1);
  }
  return hours;
}

/// Parses all of `text` as a time of day, with an optional zone.
std::optional<WrittenTime> parse_time_of_day(std::string_view text) {
  auto hours = take_clock(text);
  if (!hours) return std::nullopt;
  take(text, " ");
  if (const std::string half = to_lower(text.substr(0, 3)); half == "am" || half == "pm") {
    if (*hours < 1.0 || *hours >= 13.0) return std::nullopt;
    if (*hours >= 12.0) *hours -= 12.0;
    if (half == "pm") *hours += 12.0;
    text = {};
  }
  if (*hours >= 24.0) return std::nullopt;
  WrittenTime time{.days = *hours / 24.0};
  if (text.empty()) return time;
  if (const std::size_t open = text.find('['); open != text.npos && text.ends_with(']')) {
    time.zone_name = text.substr(open + 1, text.size() - open - 2);
    text = text.substr(0, open);
  }
  if (text == "Z" || text == "UTC" || text == "GMT") {
    return WrittenTime{.days = time.days, .offset_minutes = 0};  // Even a name leaves it in UTC.
  }
  const int sign = text.starts_with('-') ? -1 : 1;
  if (!take(text, "+-")) return std::nullopt;
  const auto zone_hour = take_number(text, 2);
  take(text, ":");
  const auto zone_minute = take_number(text, 2);
  if (!zone_hour || !text.empty()) return std::nullopt;
  time.offset_minutes = sign * (60 * zone_hour->value + zone_minute.value_or(DateField{}).value);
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
  if (!days || !(text.empty() || take(text, " T"))) return std::nullopt;
  auto time = text.empty() ? WrittenTime() : parse_time_of_day(text);
  if (!time) return std::nullopt;
  time->days += *days;
  time->has_date = true;
  return time;
}

std::optional<double> parse_date(std::string_view text, DateOrder order, unsigned first_year) {
  const auto time = parse_time(text, order, first_year);
  return time ? std::optional(time->to_offset(0)) : std::nullopt;
}

std::optional<double> parse_seconds(std::string_view text) {
  constexpr double kHour = 3600.0;
  const bool is_negated = text.starts_with("-P") && take(text, "-");
  double seconds = 0.0;
  if (text.size() > 2 && take(text, "P")) {
    seconds = 24 * kHour * take_amount(text, "D");
    if (take(text, "T")) {
      seconds += kHour * take_amount(text, "H");
      seconds += 60 * take_amount(text, "M");
      seconds += take_amount(text, "S");
    }
  } else {
    if (!text.contains(" day")) return std::nullopt;
    seconds = 24 * kHour * take_amount(text, text.contains(" days") ? " days" : " day");
    if (take(text, " ")) {
      take(text, "+");
      seconds += kHour * take_clock(text).value_or(std::nan(""));
    }
  }
  if (!text.empty() || !std::isfinite(seconds)) return std::nullopt;
  return is_negated ? -seconds : seconds;
}

double WrittenTime::to_offset(int minutes) const {
  const double shifted = days + (minutes - offset_minutes.value_or(minutes)) / (24.0 * 60.0);
  return has_date ? shifted : shifted - std::floor(shifted);
}

ValueType ValueType::from_time(const WrittenTime& time) {
  ValueType type{.is_time_of_day = !time.has_date};
  if (const auto offset = time.offset_minutes)
    type.zone = TimeZone{*offset, *offset, std::string(time.zone_name)};
  return type;
}

std::optional<double> ValueType::convert(const WrittenTime& time) const {
  if (time.has_date == is_time_of_day || time.offset_minutes.has_value() != zone.has_value())
    return std::nullopt;
  if (!zone) return time.days;
  const auto& [min_offset, max_offset, name] = *zone;
  if (name.empty() && min_offset == max_offset) return time.to_offset(min_offset);
  const bool is_local = name.empty() || time.zone_name.empty()
                            ? time.offset_minutes >= min_offset && time.offset_minutes <= max_offset
                            : time.zone_name == name;
  return is_local ? std::optional(time.days) : std::nullopt;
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
    while (names.size() < kCalendarParts[0].count)
      names.push_back("hour " + std::to_string(names.size()));
    for (const char* name : {"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday",
                             "Sunday", "January", "February", "March", "April", "May", "June",
                             "July", "August", "September", "October", "November", "December"}) {
      names.emplace_back(name);
    }
    return names;
  }();
  return kNames.at(value);
}

}  // namespace hogwild::sgd
