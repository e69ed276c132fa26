#include "sgd/table/fitting/fit_column.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <ranges>
#include <vector>

#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::uint64_t kMinPatternValues = ColumnProfile::kMinValuesForPatterns;
/// A category with fewer rows than this is learned poorly.
constexpr double kMinRowsPerCategory = 5;
/// A smaller table says too little about a column to question its type.
constexpr std::uint64_t kMinValuesForAdvice = 100;

/// Returns the first of the 100 years that the two-digit years of `dates` most likely stand for.
/// They are taken to lie as close together as possible, with equal room for earlier and later ones.
unsigned infer_first_year(const DateProfile& dates) {
  constexpr int kEarliestMiddle = 1945;  // Tables reach further into the past than into the future.
  constexpr int kFirstTried = 1930;      // It wins if all years occur.
  std::vector<int> years;
  for (unsigned year = 0; year < 100; ++year) {
    if ((dates.short_years[year / 64] >> year % 64 & 1U) != 0) {
      years.push_back(static_cast<int>(year));
    }
  }
  if (years.empty()) return kDefaultFirstYear;
  std::ranges::minmax_result<int> best{0, 100};
  for (int first = kFirstTried; first < kFirstTried + 100; ++first) {
    const auto expand = [first](int year) { return first + (year + 100 - first % 100) % 100; };
    const auto range = std::ranges::minmax(years | std::views::transform(expand));
    if (range.max - range.min < best.max - best.min) best = range;
  }
  const int middle = (best.min + best.max + 1) / 2;
  return static_cast<unsigned>(kEarliestMiddle + (middle + 100 - kEarliestMiddle) % 100 - 50);
}

double measure_extent(const DateProfile& dates) {
  return dates.valid > 0.0 ? dates.range.max - dates.range.min : 0.0;
}

/// Returns true if `dates` cover most of a year or more, and each is the first of its month.
bool is_monthly(const DateProfile& dates) {
  constexpr double kMinExtentDays = 300.0;
  return measure_extent(dates) >= kMinExtentDays && dates.are_firsts;
}

/// Returns true if dates such as 24/08/21 more likely start with the year than end with it.
bool is_year_first(const DateProfile& year_first, const DateProfile& year_last) {
  // A few more valid dates prove nothing, since the typo 31/02/24 is a day in 2031.
  if (9 * year_first.valid > 10 * year_last.valid) return true;
  if (year_first.valid < year_last.valid || is_monthly(year_last)) return false;
  if (is_monthly(year_first)) return true;
  // The days of a month, mistaken for years, run from 2001 to 2028 or further.
  constexpr double kSuspectExtentDays = 27 * 365.0;
  return measure_extent(year_last) > std::max(kSuspectExtentDays, measure_extent(year_first));
}

/// Returns a date column with the order that fits `profile` best.
DateColumn choose_date_order(const ColumnProfile& profile) {
  const DateProfile& month_first = profile.date(DateOrder::kBySeparator);
  const DateProfile& day_first = profile.date(DateOrder::kDayFirst);
  const bool is_tie = day_first.valid == month_first.valid;
  // A field that is always 1 is the day. Otherwise dots, or a decimal comma, select day/month.
  const bool is_day_first = !is_tie ? day_first.valid > month_first.valid
                            : is_monthly(day_first) != is_monthly(month_first)
                                ? is_monthly(day_first)
                                : 2 * profile.dotted > profile.weight;
  if (is_year_first(profile.date(DateOrder::kYearFirst), is_day_first ? day_first : month_first)) {
    return {.order = DateOrder::kYearFirst};
  }
  return {.order = is_day_first ? DateOrder::kDayFirst : DateOrder::kBySeparator,
          .is_order_guessed = is_tie && profile.do_orders_differ};
}

/// Returns true if the last word of `name` is "id", as in user_id, userId or "User ID".
bool is_named_id(std::string_view name) {
  if (!to_lower(name).ends_with("id")) return false;
  const bool is_capitalized = name[name.size() - 2] == 'I';
  name.remove_suffix(2);
  if (name.empty() || std::string_view("_-. ").contains(name.back())) return true;
  return is_capitalized && name.back() >= 'a' && name.back() <= 'z';
}

/// Returns `, such as "VALUE"`, or nothing if only other nodes have such a value.
std::string format_such_as(const Example& example) {
  return example.text.empty() ? "" : ", such as " + quote_value(example.text);
}

/// Makes the decision of fit_column() for one column.
class ColumnFitter {
 public:
  ColumnFitter(std::string name, const ColumnProfile& profile)
      : name_(std::move(name)), profile_(profile) {}

  [[nodiscard]] FittedColumn follow(const DeclaredColumn& declared) const {
    FittedColumn fitted = declared.kind == ColumnKind::kDate ? fit_dates(declared)
                          : declared.kind == ColumnKind::kNumeric
                              ? fit_numbers()
                              : finish(make_reading(declared.kind));
    return make_lenient(std::move(fitted));
  }

  /// Returns a message if two of the writer's types have values that cannot be one column.
  [[nodiscard]] std::optional<std::string> find_disagreement() const {
    std::optional<WriterType> first;
    for (std::size_t i = 1; i < kWriterTypes; ++i) {
      const auto type = static_cast<WriterType>(i);
      if (!has_values(type)) continue;
      if (!first) first = type;
      if (describe_meaning(type) == describe_meaning(*first)) continue;
      const auto place = [this](WriterType each) {
        const std::string& file = profile_.type(each).file;
        return fmt::format("{} in {}", describe_meaning(each),
                           file.empty() ? "another shard" : file);
      };
      return fmt::format(
          R"(column "{}" has {}, but {}; write it with one type, or set its kind with {})", name_,
          place(*first), place(type), option("KIND"));
    }
    return std::nullopt;
  }

  [[nodiscard]] FittedColumn infer() const {
    if (auto typed = follow_writer()) return std::move(*typed);
    if (has_durations()) return fit_numbers();
    if (profile_.values == 0) return finish(IgnoredColumn{.is_empty = true});
    if (has_codes()) {
      return with_hashes(are_all_distinct()
                             ? ignore_as_ids("categorical")
                             : finish(CategoricalColumn(), "has codes with leading zeros; " +
                                                               option("numeric") +
                                                               " reads them as numbers"));
    }
    if (is_mostly_valid(numbers_.valid)) return infer_numbers();
    if (is_mostly_valid(dates_.valid)) return with_hashes(fit_dates({}));
    std::string note = describe_near_miss();
    if (is_text()) {
      FittedColumn text = finish(TextColumn(), note);
      text.needs_hashes = profile_.distinct.is_complete();
      return text;
    }
    if (are_all_distinct()) {
      return with_hashes(note.empty() ? ignore_as_ids("categorical")
                                      : finish(ignore_until_values_repeat(), note));
    }
    return with_hashes(finish(CategoricalColumn(), note.empty() ? describe_rare_values() : note));
  }

 private:
  // ── The types of the writer ──

  [[nodiscard]] bool has_values(WriterType type) const { return profile_.type(type).values > 0; }

  [[nodiscard]] std::string_view describe_meaning(WriterType type) const {
    switch (type) {
      case WriterType::kNumberOrId:
      case WriterType::kNumber:
        return "numbers";
      case WriterType::kDuration:
        return "durations";
      case WriterType::kTime:
        return "times";
      case WriterType::kString:
        if (has_values(WriterType::kTime) && is_mostly_valid(dates_.valid)) return "times";
        [[fallthrough]];
      case WriterType::kCategory:
      case WriterType::kUnknown:
        break;
    }
    return "strings or categories";
  }

  /// Returns the column that the types of the writer imply, unless the values must decide.
  [[nodiscard]] std::optional<FittedColumn> follow_writer() const {
    // Only values vote, because writers give any type to a column without them.
    const bool has_votes = std::ranges::any_of(profile_.types, &TypeCounts::values);
    const auto is = [&](WriterType type) {
      return has_votes ? has_values(type) : profile_.values == 0 && profile_.type(type).is_present;
    };
    if (is(WriterType::kTime)) return make_lenient(fit_dates({}));
    if (is(WriterType::kDuration)) return make_lenient(finish(NumericColumn{.is_duration = true}));
    if (is(WriterType::kNumber)) {
      return make_lenient(finish(NumericColumn(), describe_numeric_id()));
    }
    if (is(WriterType::kNumberOrId) && profile_.values == 0) return finish(NumericColumn());
    if (is(WriterType::kCategory)) return finish(CategoricalColumn());
    // Strings such as zip codes must not become numbers.
    if (!is(WriterType::kString) || 2 * numbers_.plain < profile_.weight) return std::nullopt;
    const bool do_repeat = profile_.values < kMinValuesForAdvice || 2 * distinct_ <= values_;
    return finish(CategoricalColumn(),
                  do_repeat ? ""
                            : fmt::format("has strings{}, which are read as categories, but rarely "
                                          "repeat; if they are numbers, convert the column to a "
                                          "numeric type",
                                          format_such_as(profile_.first)));
  }

  [[nodiscard]] std::string describe_numeric_id() const {
    if (!numbers_.are_integers || !is_named_id(name_) ||
        profile_.type(WriterType::kNumber).values < kMinValuesForAdvice) {
      return {};
    }
    return fmt::format(
        "is named like an id, but is read as a number; {} learns a weight for each id, and {} "
        "leaves it out",
        option("categorical"), option("ignored"));
  }

  // ── Patterns in the values ──

  [[nodiscard]] bool are_all_distinct() const {
    return profile_.values >= kMinPatternValues && distinct_ >= values_;
  }
  /// Returns true if the values repeat too rarely to be learned as categories.
  [[nodiscard]] bool are_values_rare() const {
    return distinct_ >= kMinPatternValues && distinct_ * kMinRowsPerCategory > values_;
  }

  /// Returns true if the values seem to come from a short list, so that new rows will repeat them.
  [[nodiscard]] bool has_few_repeated_values() const {
    // Texts repeat too, as with several ratings of each, but there are far more texts than repeats.
    constexpr double kMaxValuesPerRepeat = 5;
    constexpr double kMinRowsPerNewValue = 20;
    if (!profile_.distinct.is_complete() || profile_.distinct.smallest.empty() ||
        are_values_rare() || distinct_ * distinct_ > kMaxValuesPerRepeat * values_) {
      return false;
    }
    // Values that occur once estimate the rate of new values (Good, 1953). The most frequent value
    // is left out, because it may stand for no text, as "no comment" does.
    const auto counts =
        profile_.distinct.smallest | std::views::transform(&DistinctValues::Entry::count);
    const auto singles = static_cast<double>(std::ranges::count(counts, 1U));
    return kMinRowsPerNewValue * singles <= values_ - std::ranges::max(counts);
  }

  [[nodiscard]] bool is_mostly_valid(double valid) const {
    const double invalid = profile_.weight - valid;
    return valid > 0.0 && (100 * invalid <= profile_.weight ||
                           (10 * invalid <= profile_.weight && are_values_rare()));
  }

  /// Returns true if the values are durations, and not just numbers with the unit "days".
  [[nodiscard]] bool has_durations() const {
    return numbers_.durations > numbers_.valid && is_mostly_valid(numbers_.durations);
  }

  /// Returns true if all values have the same number of digits, and some have a leading zero. Two
  /// digits do not count, since they are usually months or hours.
  [[nodiscard]] bool has_codes() const {
    return numbers_.code_length > 2U && numbers_.has_leading_zero;
  }

  [[nodiscard]] bool is_text() const {
    // Scripts without spaces have a term per character.
    constexpr double kMaxCategoryTerms = 8;
    if (has_few_repeated_values()) return false;
    const auto terms = static_cast<double>(profile_.words.terms);
    const auto distinct = static_cast<double>(profile_.distinct.count_in_parts);
    if (profile_.has_long_values() || terms > kMaxCategoryTerms * distinct) return true;
    // Only their words can generalize.
    if (are_all_distinct() && profile_.words.spaces > 0) return true;
    return are_values_rare() && 2 * terms >= 3 * distinct && 4 * estimate_rare_terms() <= 3 * terms;
  }

  /// Estimates how many of WordProfile::terms are in fewer than three distinct values.
  [[nodiscard]] double estimate_rare_terms() const {
    constexpr double kMinTermRepeats = 3;
    const DistinctValues& terms = profile_.words.distinct_terms;
    if (terms.smallest.empty()) return static_cast<double>(profile_.words.terms);
    // A value that several parts have has counted its terms in each of them.
    const double overlap = profile_.distinct.estimate_overlap();
    double rare = 0.0;
    for (const DistinctValues::Entry& entry : terms.smallest) {
      rare += std::round(entry.count / overlap) < kMinTermRepeats ? entry.count : 0;
    }
    return rare * terms.estimate_count() / static_cast<double>(terms.smallest.size());
  }

  // ── Numbers and dates ──

  [[nodiscard]] FittedColumn fit_numbers(const std::string& note = {}) const {
    if (has_durations() || has_values(WriterType::kDuration)) {
      return finish(NumericColumn{.is_duration = true});
    }
    // A typo such as "12o" looks like a unit if some shard starts with it.
    const bool has_unit = 100 * (numbers_.valid - numbers_.plain) > profile_.weight;
    FittedColumn fitted = finish(NumericColumn{.unit = has_unit ? numbers_.unit : ""}, note);
    // Among numbers that repeat, a few words in other shards make the column categorical. Codes
    // may repeat in all shards together although they are rare in each.
    fitted.needs_hashes = numbers_.are_integers || 2 * distinct_ <= values_;
    return fitted;
  }

  [[nodiscard]] FittedColumn infer_numbers() const {
    const bool may_be_ids = numbers_.are_integers && is_named_id(name_);
    const bool are_integers = numbers_.are_integers && profile_.values >= kMinPatternValues;
    FittedColumn fitted;
    if (are_integers && may_be_ids && 2 * distinct_ <= values_) {
      fitted = with_hashes(finish(CategoricalColumn(),
                                  "is named like an id, so its numbers are read as categories; " +
                                      option("numeric") + " reads them as numbers"));
    } else if (may_be_ids && are_all_distinct()) {
      fitted = with_hashes(ignore_as_ids("numeric"));
    } else if (!are_integers || !is_ascending()) {
      fitted = fit_numbers();
    } else if ((numbers_.range.min == 0.0 || numbers_.range.min == 1.0) &&
               20 * (numbers_.steps - numbers_.unit_steps) < profile_.values) {
      // In a file that is sorted by label, row numbers would leak the label. The sample has gaps.
      fitted = with_hashes(ignore_as_ids("numeric"));
    } else {
      fitted = fit_numbers(
          "has a larger number in each row; if it numbers the rows, leave it out with " +
          option("ignored"));
    }
    return fitted;
  }

  /// Returns true if the integers ascend in each part, and the parts have room to follow each
  /// other.
  [[nodiscard]] bool is_ascending() const {
    const double room = numbers_.range.max - numbers_.range.min + 1;
    return numbers_.is_ascending && 2 * numbers_.steps >= profile_.values &&
           room >= values_ * numbers_.valid / profile_.weight - 0.5;
  }

  [[nodiscard]] FittedColumn fit_dates(const DeclaredColumn& declared) const {
    DateColumn column = declared.date_order ? DateColumn{.order = *declared.date_order} : order_;
    const DateProfile& dates = profile_.date(column.order);
    column.first_year = declared.first_year.value_or(infer_first_year(dates));
    column.is_time_of_day = 2 * dates.dated < dates.valid;
    std::vector<std::string> notes;
    if (declared.zone || 2 * dates.zoned > dates.valid) {
      const std::string name = declared.zone.value_or(dates.zone.value_or(""));
      const auto zone = name.empty() ? TimeZone() : TimeZone::load(name);
      column.zone = zone.value_or(TimeZone());
      if (!zone) {
        notes.push_back(fmt::format(
            "has the unknown time zone {}, so it is read in UTC; install tzdata, or use {}",
            quote_value(name), option("date@ZONE")));
      }
    }
    if (!declared.first_year) notes.push_back(describe_date_guess(column, dates));
    std::erase(notes, "");
    return finish(column, notes.size() == 2 ? notes[0] + "; it " + notes[1]
                          : notes.empty()   ? ""
                                            : notes[0]);
  }

  /// Returns a note that shows how `column` reads a date, and how to override that. It is empty if
  /// neither the order nor the century is a guess.
  [[nodiscard]] std::string describe_date_guess(const DateColumn& column,
                                                const DateProfile& dates) const {
    const bool has_short_year = !dates.first_short_year.text.empty();
    if (!has_short_year && !column.is_order_guessed) return {};
    const std::string& example =
        (has_short_year ? dates.first_short_year : profile_.first_ambiguous_date).text;
    const auto days = parse_date(example, column.order, column.first_year);
    if (!days) return {};
    return fmt::format(
        "has dates such as {}, read as {}; {} sets the order (mdy, dmy or ymd){}",
        quote_value(example), format_date(std::floor(*days)),
        option(has_short_year ? "date:ORDER:YEAR" : "date:ORDER"),
        has_short_year ? fmt::format(" and the earliest year (now {})", column.first_year) : "");
  }

  // ── Results ──

  [[nodiscard]] IgnoredColumn ignore_until_values_repeat() const {
    IgnoredColumn column;
    for (const DistinctValues::Entry& entry : profile_.distinct.smallest) {
      column.remember(entry.hash);
    }
    return column;
  }

  [[nodiscard]] FittedColumn ignore_as_ids(std::string_view kind) const {
    return finish(
        ignore_until_values_repeat(),
        "has a different value in each row, so it is ignored; " + option(kind) + " uses it");
  }

  /// Returns a note if most values, but too few, are numbers or dates.
  [[nodiscard]] std::string describe_near_miss() const {
    const bool are_dates = dates_.valid > numbers_.valid;
    const double valid = are_dates ? dates_.valid : numbers_.valid;
    if (2 * valid <= profile_.weight) return {};
    const Example& first = are_dates ? dates_.first_invalid : numbers_.first_invalid;
    const std::string place = first.line == 0 ? "it" : fmt::format("line {}", first.line);
    return fmt::format(
        "{}: {}{:.0f} of {:.0f} values are {}; {} treats the others as missing",
        are_dates ? "has values that are not dates" : "is not numeric",
        first.text.empty() ? "" : fmt::format("{} has {}, ", place, quote_value(first.text)), valid,
        profile_.weight, are_dates ? "dates" : "numbers", option(are_dates ? "date" : "numeric"));
  }

  [[nodiscard]] std::string describe_rare_values() const {
    constexpr double kMinListedValues = 50;
    if (distinct_ <= kMinListedValues || !are_values_rare()) return {};
    return fmt::format(
        "has many different values{}, and the model learns a separate weight for each; {} leaves "
        "it out",
        format_such_as(profile_.first), option("ignored"));
  }

  [[nodiscard]] std::string option(std::string_view kind) const {
    return fmt::format("--columns '{}={}'", name_, kind);
  }

  [[nodiscard]] FittedColumn finish(ColumnReading reading, const std::string& note = {}) const {
    return {{name_, std::move(reading)},
            note.empty() ? note : fmt::format(R"(column "{}" {})", name_, note)};
  }

  static FittedColumn with_hashes(FittedColumn fitted) {
    fitted.needs_hashes = true;
    return fitted;
  }

  /// Lets a column whose kind is certain take invalid values as missing.
  static FittedColumn make_lenient(FittedColumn fitted) {
    if (NumberScale* const scale = fitted.column.scale()) scale->is_lenient = true;
    fitted.needs_hashes = false;
    return fitted;
  }

  const std::string name_;
  const ColumnProfile& profile_;
  const NumberProfile& numbers_ = profile_.numbers;
  const DateColumn order_ = choose_date_order(profile_);
  const DateProfile& dates_ = profile_.date(order_.order);
  const double values_ = static_cast<double>(profile_.values);
  const double distinct_ = std::round(profile_.distinct.estimate_count());
};

}  // namespace

std::expected<FittedColumn, std::string> fit_column(std::string name, const ColumnProfile& profile,
                                                    const DeclaredColumn* declared) {
  const ColumnFitter fitter(std::move(name), profile);
  if (declared != nullptr) return fitter.follow(*declared);
  if (auto disagreement = fitter.find_disagreement()) {
    return std::unexpected(std::move(*disagreement));
  }
  return fitter.infer();
}

}  // namespace hogwild::sgd
