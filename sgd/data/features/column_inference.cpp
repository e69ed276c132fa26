#include "sgd/data/features/column_inference.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <chrono>
#include <cmath>
#include <ranges>
#include <set>
#include <vector>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/data/values/tokenizer.hpp"

namespace hogwild::sgd {
namespace {

/// With fewer values, patterns such as "no value repeats" arise by chance.
constexpr std::size_t kMinValuesForPatterns = 20;
/// A category with fewer rows than this is learned poorly.
constexpr std::size_t kMinRowsPerCategory = 5;

/// The values of a column under one interpretation, such as dates with the day first.
struct Reading {
  std::vector<double> parsed{};
  std::size_t invalid = 0;
  const SampledValue* first_invalid = nullptr;

  /// Parses `values` as `column` would, but dates of any type. Gives up if hardly any parse.
  Reading(std::span<const SampledValue> values, const RecipeColumn& column) {
    constexpr std::size_t kMinInvalidToGiveUp = 200;
    for (const SampledValue& value : values) {
      const auto number = column.kind == ColumnKind::kDate
                              ? parse_date(value.text, column.date_order)
                              : column.parse_value(value.text, value.decimal_separator);
      if (number) {
        parsed.push_back(*number);
        continue;
      }
      if (invalid++ == 0) first_invalid = &value;
      if (invalid <= kMinInvalidToGiveUp + 10 * parsed.size()) continue;
      invalid = values.size() - parsed.size();  // The unread values must not count as valid.
      break;
    }
  }

  /// Returns the distance between the smallest and the largest parsed value.
  [[nodiscard]] double extent() const {
    return parsed.empty() ? 0.0 : std::ranges::max(parsed) - std::ranges::min(parsed);
  }
};

/// Returns the calendar date of `days`, a result of parse_date().
std::chrono::year_month_day to_calendar_date(double days) {
  return std::chrono::sys_days(std::chrono::days(std::lround(std::floor(days))));
}

/// Returns the year of the date `text`, from 0 to 99, if it is written with two digits.
std::optional<int> find_short_year(std::string_view text, DateOrder order) {
  const auto days = parse_date(text, order, 2000);
  if (!days || days == parse_date(text, order, 1900)) return std::nullopt;
  return static_cast<int>(to_calendar_date(*days).year()) % 100;
}

/// Returns the first of the 100 years that the two-digit `years` most likely stand for. They are
/// taken to lie as close together as possible, with equal room for earlier and later dates.
/// REQUIRES: `years` is not empty.
unsigned infer_first_year(const std::set<int>& years) {
  constexpr int kEarliestMiddle = 1945;  // Tables reach further into the past than into the future.
  constexpr int kFirstTried = 1930;      // It wins if all years occur.
  std::ranges::minmax_result<int> best{0, 100};
  for (int first = kFirstTried; first < kFirstTried + 100; ++first) {
    const auto expand = [first](int year) { return first + (year + 100 - first % 100) % 100; };
    const auto range = std::ranges::minmax(years | std::views::transform(expand));
    if (range.max - range.min < best.max - best.min) best = range;
  }
  const int middle = (best.min + best.max + 1) / 2;
  return static_cast<unsigned>(kEarliestMiddle + (middle + 100 - kEarliestMiddle) % 100 - 50);
}

/// Returns true if `dates` cover most of a year or more, and each is the first of its month.
bool is_monthly(const Reading& dates) {
  constexpr double kMinExtentDays = 300.0;
  const auto is_first = [](double days) {
    return to_calendar_date(days).day() == std::chrono::day(1);
  };
  return dates.extent() >= kMinExtentDays && std::ranges::all_of(dates.parsed, is_first);
}

/// Returns true if dates such as 24/08/21 more likely start with the year than end with it.
bool is_year_first(const Reading& year_first, const Reading& year_last) {
  // A few more valid dates prove nothing, since the typo 31/02/24 is a day in 2031.
  if (9 * year_first.parsed.size() > 10 * year_last.parsed.size()) return true;
  if (year_first.parsed.size() < year_last.parsed.size() || is_monthly(year_last)) return false;
  if (is_monthly(year_first)) return true;
  // The days of a month, mistaken for years, run from 2001 to 2028 or further.
  constexpr double kSuspectExtentDays = 27 * 365.0;
  return year_last.extent() > std::max(kSuspectExtentDays, year_first.extent());
}

/// Infers the kind of one column from its sampled values that are not missing.
class ColumnInference {
 public:
  ColumnInference(std::string name, std::vector<SampledValue> values)
      : values_(std::move(values)),
        column_{.name = std::move(name), .kind = ColumnKind::kNumeric, .unit = detect_unit()} {}

  InferredColumn run(const std::optional<DeclaredColumn>& declared) && {
    if (declared && declared->kind == ColumnKind::kDate) return finish_dates(*declared);
    if ((!declared || declared->kind == ColumnKind::kNumeric) && has_durations()) {
      column_.type.is_duration = true;
      column_.unit.clear();
      return finish(ColumnKind::kNumeric, {});
    }
    if (declared) return finish(declared->kind, {});
    if (values_.empty()) {
      column_.is_empty = true;
      return finish(ColumnKind::kIgnored, {});
    }
    if (has_codes()) {
      has_ids_ = true;
      if (are_all_distinct()) return ignore_as_ids();
      return finish(ColumnKind::kCategorical, "has codes with leading zeros; " + option("numeric") +
                                                  " reads them as numbers");
    }
    if (is_mostly_valid(numbers_)) return finish_numbers();
    if (is_mostly_valid(dates())) return finish_dates({});
    if (is_text()) return finish(ColumnKind::kText, describe_near_miss());
    has_ids_ = true;
    if (std::string note = describe_near_miss(); !note.empty()) {
      return finish(are_all_distinct() ? ColumnKind::kIgnored : ColumnKind::kCategorical, note);
    }
    if (are_all_distinct()) return ignore_as_ids();
    return finish(ColumnKind::kCategorical, describe_rare_values());
  }

 private:
  using TextCounts =
      boost::unordered_flat_map<std::string_view, std::size_t, std::hash<std::string_view>>;

  /// Returns the unit of the first number. After plain numbers, "12o" is a typo and not a unit.
  [[nodiscard]] std::string detect_unit() const {
    constexpr std::size_t kMaxTried = 10;
    for (const SampledValue& value :
         std::span(values_).first(std::min(kMaxTried, values_.size()))) {
      if (parse_formatted_number(value.text, value.decimal_separator) ||
          parse_date(value.text, DateOrder::kBySeparator) ||
          parse_date(value.text, DateOrder::kDayFirst) ||
          parse_date(value.text, DateOrder::kYearFirst)) {
        return {};
      }
      if (const std::string_view unit = find_unit(value.text); !unit.empty())
        return std::string(unit);
    }
    return {};
  }

  /// Chooses between two readings that are valid for equally many values. A field that is always 1
  /// is the day. Otherwise dots in the dates, or a decimal comma, select day/month.
  [[nodiscard]] bool prefers_day_first(const Reading& day_first, const Reading& month_first) const {
    if (is_monthly(day_first) != is_monthly(month_first)) return is_monthly(day_first);
    if (values_.empty()) return false;
    const SampledValue& first = values_.front();
    return first.decimal_separator == ',' || first.text.substr(0, 3).contains('.');
  }

  /// Returns the values as dates in the order that fits best, and sets that order in the column.
  const Reading& dates() {
    if (dates_) return *dates_;
    Reading month_first(values_,
                        {.kind = ColumnKind::kDate, .date_order = DateOrder::kBySeparator});
    Reading day_first(values_, {.kind = ColumnKind::kDate, .date_order = DateOrder::kDayFirst});
    const bool is_tie = day_first.parsed.size() == month_first.parsed.size();
    column_.is_date_order_guessed = is_tie && day_first.parsed != month_first.parsed;
    const bool is_day_first = is_tie ? prefers_day_first(day_first, month_first)
                                     : day_first.parsed.size() > month_first.parsed.size();
    column_.date_order = is_day_first ? DateOrder::kDayFirst : DateOrder::kBySeparator;
    Reading& year_last = is_day_first ? day_first : month_first;
    Reading year_first(values_, {.kind = ColumnKind::kDate, .date_order = DateOrder::kYearFirst});
    if (!is_year_first(year_first, year_last)) return dates_.emplace(std::move(year_last));
    column_.date_order = DateOrder::kYearFirst;
    column_.is_date_order_guessed = false;
    return dates_.emplace(std::move(year_first));
  }

  /// Returns the distinct values, each with its number of rows.
  const TextCounts& distinct() {
    if (distinct_.empty()) {
      for (const SampledValue& value : values_) ++distinct_[value.text];
    }
    return distinct_;
  }
  bool are_all_distinct() {
    return values_.size() >= kMinValuesForPatterns && distinct().size() == values_.size();
  }
  /// Returns true if the values repeat too rarely to be learned as categories.
  bool are_values_rare() {
    return distinct().size() >= kMinValuesForPatterns &&
           distinct().size() * kMinRowsPerCategory > values_.size();
  }

  /// Returns true if the values seem to come from a short list, so that new rows will repeat them.
  bool has_few_repeated_values() {
    // Texts repeat too, as with several ratings of each, but there are far more texts than repeats.
    constexpr std::size_t kMaxValuesPerRepeat = 5;
    constexpr std::size_t kMinRowsPerNewValue = 20;
    const std::size_t count = distinct().size();
    if (are_values_rare() || count > kMaxValuesPerRepeat * values_.size() / count) return false;
    // Values that occur once estimate the rate of new values (Good, 1953). The most frequent value
    // is left out, because it may stand for no text, as "no comment" does.
    const auto rows = distinct() | std::views::values;
    const auto singles = static_cast<std::size_t>(std::ranges::count(rows, 1U));
    return kMinRowsPerNewValue * singles <= values_.size() - std::ranges::max(rows);
  }

  bool is_mostly_valid(const Reading& reading) {
    if (reading.parsed.empty()) return false;
    return 100 * reading.invalid <= values_.size() ||
           (10 * reading.invalid <= values_.size() && are_values_rare());
  }

  /// Returns true if the values are durations, and not just numbers with the unit "days".
  bool has_durations() {
    if (numbers_.invalid == 0) return false;
    const Reading durations(values_, {.kind = ColumnKind::kNumeric, .type = {.is_duration = true}});
    return durations.invalid < numbers_.invalid && is_mostly_valid(durations);
  }

  /// Sets the type that most of the dates have, and the `declared` zone or else the one that all of
  /// them state. Returns a note if that zone is unknown.
  std::string infer_time_type(const std::optional<std::string>& declared) {
    std::size_t times = 0;
    std::size_t dated = 0;
    std::vector<std::string> zones;
    for (const SampledValue& value : values_) {
      const auto time = parse_time(value.text, column_.date_order);
      if (!time) continue;
      ++times;
      dated += time->has_date ? 1U : 0U;
      if (time->offset_seconds) zones.push_back(time->format_zone());
    }
    column_.type.is_time_of_day = 2 * dated < times;
    if (!declared && 2 * zones.size() <= times) return {};
    if (declared) zones = {*declared};
    const bool is_one_zone = std::ranges::count(zones, zones[0]) == std::ssize(zones);
    const auto zone = is_one_zone ? TimeZone::load(zones[0]) : TimeZone();
    column_.type.zone = zone.value_or(TimeZone());
    if (zone) return {};
    return fmt::format(
        "has the unknown time zone {}, so it is read in UTC; install tzdata, or use {}",
        quote_value(zones[0]), option("date@ZONE"));
  }

  /// Returns true if all values have the same number of digits, and some have a leading zero. Two
  /// digits do not count, since they are usually months or hours.
  [[nodiscard]] bool has_codes() const {
    const auto is_code = [length = values_.front().text.size()](const SampledValue& value) {
      return length > 2 && value.text.size() == length && std::ranges::all_of(value.text, is_digit);
    };
    const auto has_zero = [](const SampledValue& value) { return value.text.starts_with('0'); };
    return std::ranges::all_of(values_, is_code) && std::ranges::any_of(values_, has_zero);
  }

  /// Returns true if the last word of the name is "id", as in user_id, userId or "User ID".
  [[nodiscard]] bool is_named_id() const {
    std::string_view name = column_.name;
    if (!to_lower(name).ends_with("id")) return false;
    const bool is_capitalized = name[name.size() - 2] == 'I';
    name.remove_suffix(2);
    if (name.empty() || std::string_view("_-. ").contains(name.back())) return true;
    return is_capitalized && name.back() >= 'a' && name.back() <= 'z';
  }

  bool is_text() {
    constexpr std::size_t kMaxCategoryWords = 3;
    constexpr std::size_t kMaxCategoryTerms =
        8;  // Scripts without spaces have a term per character.
    constexpr std::size_t kMinTermRepeats = 3;
    if (has_few_repeated_values()) return false;
    std::size_t spaces = 0;
    for (const SampledValue& value : values_) {
      spaces += static_cast<std::size_t>(std::ranges::count(value.text, ' '));
      if (spaces + values_.size() > kMaxCategoryWords * values_.size()) return true;
    }
    boost::unordered_flat_map<std::size_t, std::size_t> counts;
    std::size_t terms = 0;
    Tokenizer tokenizer(1);
    for (const auto& [value, rows] : distinct()) {
      tokenizer.for_each_ngram(value, [&](std::string_view term) {
        ++counts[std::hash<std::string_view>()(term)];
        ++terms;
      });
    }
    std::size_t repeated = 0;
    for (const auto& [term, count] : counts) repeated += count >= kMinTermRepeats ? count : 0;
    if (terms > kMaxCategoryTerms * distinct().size()) return true;
    if (are_all_distinct() && spaces > 0) return true;  // Only their words can generalize.
    return are_values_rare() && 2 * terms >= 3 * distinct().size() && 4 * repeated >= terms;
  }

  InferredColumn finish_numbers() {
    const std::vector<double>& numbers = numbers_.parsed;
    const bool are_integers =
        numbers.size() >= kMinValuesForPatterns &&
        std::ranges::all_of(numbers, [](double x) { return x == std::floor(x); });
    has_ids_ = are_integers && is_named_id();
    if (has_ids_ && 2 * distinct().size() <= values_.size()) {
      return finish(ColumnKind::kCategorical,
                    "is named like an id, so its numbers are read as categories; " +
                        option("numeric") + " reads them as numbers");
    }
    const bool is_ascending =
        are_integers && std::ranges::adjacent_find(numbers, std::greater_equal()) == numbers.end();
    if (!is_ascending) return finish(ColumnKind::kNumeric, {});
    // In a file that is sorted by label, row numbers would leak the label. The sample has gaps.
    std::size_t gaps = 0;
    for (std::size_t i = 1; i < numbers.size(); ++i)
      gaps += numbers[i] != numbers[i - 1] + 1 ? 1U : 0U;
    if ((numbers.front() == 0.0 || numbers.front() == 1.0) && 20 * gaps < numbers.size()) {
      return ignore_as_ids("numeric");
    }
    return finish(ColumnKind::kNumeric,
                  "has a larger number in each row; if it numbers the rows, leave it out with " +
                      option("ignored"));
  }

  InferredColumn finish_dates(const DeclaredColumn& declared) {
    if (declared.date_order) {
      column_.date_order = *declared.date_order;
    } else {
      dates();  // sets the date order
    }
    std::set<int> short_years;
    std::string_view example;
    for (const SampledValue& value : values_) {
      const auto year = find_short_year(value.text, column_.date_order);
      if (year) short_years.insert(*year);
      if (example.empty() && (year || shows_guessed_order(value.text))) example = value.text;
    }
    column_.first_year = declared.first_year.value_or(
        short_years.empty() ? kDefaultFirstYear : infer_first_year(short_years));
    InferredColumn inferred = finish(ColumnKind::kDate, infer_time_type(declared.zone));
    const std::string guess = declared.first_year ? "" : describe_date_guess(column_, example);
    inferred.note += (inferred.note.empty() || guess.empty() ? "" : "; ") + guess;
    return inferred;
  }

  [[nodiscard]] bool shows_guessed_order(std::string_view date) const {
    return column_.is_date_order_guessed &&
           parse_date(date, DateOrder::kBySeparator) != parse_date(date, DateOrder::kDayFirst);
  }

  InferredColumn ignore_as_ids(std::string_view kind = "categorical") {
    return finish(ColumnKind::kIgnored, "has a different value in each row, so it is ignored; " +
                                            option(kind) + " uses it");
  }

  /// Returns a note if most values, but too few, are numbers or dates.
  std::string describe_near_miss() {
    const bool are_dates = dates().parsed.size() > numbers_.parsed.size();
    const Reading& reading = are_dates ? dates() : numbers_;
    if (2 * reading.parsed.size() <= values_.size()) return {};
    const SampledValue& first = *reading.first_invalid;
    return fmt::format("{}: {} has {}, {} of {} values are {}; {} treats the others as missing",
                       are_dates ? "has values that are not dates" : "is not numeric",
                       first.line == 0 ? "it" : fmt::format("line {}", first.line),
                       quote_value(first.text), reading.parsed.size(), values_.size(),
                       are_dates ? "dates" : "numbers", option(are_dates ? "date" : "numeric"));
  }

  std::string describe_rare_values() {
    constexpr std::size_t kMinListedValues = 50;
    if (distinct().size() <= kMinListedValues || !are_values_rare()) return {};
    return fmt::format(
        "has many different values, such as {}, and the model learns a separate weight for each; "
        "{} leaves it out",
        quote_value(values_.front().text), option("ignored"));
  }

  [[nodiscard]] std::string option(std::string_view kind) const {
    return fmt::format("--columns '{}={}'", column_.name, kind);
  }

  InferredColumn finish(ColumnKind kind, const std::string& note) {
    if (kind != ColumnKind::kDate) {
      column_.date_order = DateOrder::kBySeparator;
      column_.is_date_order_guessed = false;
    }
    if (kind != ColumnKind::kNumeric) column_.unit.clear();
    column_.kind = kind;
    return {column_, note.empty() ? note : fmt::format(R"(column "{}" {})", column_.name, note),
            has_ids_ && kind != ColumnKind::kCategorical};
  }

  std::vector<SampledValue> values_;
  RecipeColumn column_;
  Reading numbers_{values_, column_};
  bool has_ids_ = false;
  // Computed on first use.
  std::optional<Reading> dates_;
  TextCounts distinct_;
};

}  // namespace

std::string describe_date_guess(const RecipeColumn& column, std::string_view example) {
  const auto days = parse_date(example, column.date_order, column.first_year);
  const bool has_short_year = find_short_year(example, column.date_order).has_value();
  if (!days || (!has_short_year && !column.is_date_order_guessed)) return {};
  return fmt::format(
      "column \"{0}\" has dates such as {1}, read as {2}; --columns "
      "'{0}=date:ORDER{3}' sets the order (mdy, dmy or ymd){4}",
      column.name, quote_value(example), format_date(std::floor(*days)),
      has_short_year ? ":YEAR" : "",
      has_short_year ? fmt::format(" and the earliest year (now {})", column.first_year) : "");
}

InferredColumn infer_column(std::string name, std::span<const SampledValue> values,
                            const std::optional<DeclaredColumn>& declared) {
  std::vector<SampledValue> present;
  for (const SampledValue& value : values) {
    if (!is_missing(value.text)) present.push_back(value);
  }
  return ColumnInference(std::move(name), std::move(present)).run(declared);
}

}  // namespace hogwild::sgd
