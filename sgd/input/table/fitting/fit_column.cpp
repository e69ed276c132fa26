#include "sgd/input/table/fitting/fit_column.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <ranges>
#include <vector>

#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {
namespace {

// The thresholds in this file are heuristics based on typical tables. Each one balances two
// opposite ways of misclassifying a column. Users can override the inferred kind with --columns.

constexpr std::uint64_t kMinPatternValues = ColumnProfile::kMinValuesForPatterns;
/// A category with fewer rows than this is learned poorly.
constexpr double kMinRowsPerCategory = 5;
/// A smaller table says too little about a column to question its type.
constexpr std::uint64_t kMinValuesForAdvice = 100;

/// Returns the first year of the 100-year window in which to read the two-digit years of `dates`.
/// For example, the years 98 to 04 are taken as 1998 to 2004, and get the window from 1951.
unsigned infer_first_year(const DateProfile& dates) {
  std::vector<int> years;
  for (unsigned year = 0; year < 100; ++year) {
    const bool occurs = (dates.short_years[year / 64] >> year % 64 & 1U) != 0;
    if (occurs) years.push_back(static_cast<int>(year));
  }
  if (years.empty()) return kDefaultFirstYear;

  // Try each window, and find the one in which the years lie closest together.
  constexpr int kFirstTried = 1930;  // This window wins if all 100 years occur.
  std::ranges::minmax_result<int> best{0, 100};
  for (int first = kFirstTried; first < kFirstTried + 100; ++first) {
    const auto expand = [first](int year) { return first + (year + 100 - first % 100) % 100; };
    const auto range = std::ranges::minmax(years | std::views::transform(expand));
    if (range.max - range.min < best.max - best.min) best = range;
  }

  // Centre the window on these years, in the century that puts its middle between 1945 and 2044.
  constexpr int kEarliestMiddle = 1945;  // Tables reach further into the past than into the future.
  const int middle = (best.min + best.max + 1) / 2;
  return static_cast<unsigned>(kEarliestMiddle + (middle + 100 - kEarliestMiddle) % 100 - 50);
}

/// Returns the number of days between the earliest and the latest of `dates`.
double measure_extent(const DateProfile& dates) {
  return dates.valid > 0.0 ? dates.range.max - dates.range.min : 0.0;
}

/// Returns true if `dates` cover most of a year or more, and each is the first of its month.
bool is_monthly(const DateProfile& dates) {
  constexpr double kMinExtentDays = 300.0;
  return measure_extent(dates) >= kMinExtentDays && dates.are_all_first_of_month;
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

/// Returns the order of dates such as 3/4/2026, or nullopt if nothing in `profile` suggests one.
std::optional<DateOrder> infer_day_and_month(const ColumnProfile& profile) {
  using enum DateOrder;
  if (profile.dotted_orders.find_majority() == kMonthFirst) return kMonthFirst;
  if (const auto shown = profile.other_orders.find_majority()) {
    return shown == kDayFirst ? kDayFirst : kBySeparator;
  }

  // A field that is always 1 is the day. Otherwise dots, or a decimal comma, select day/month.
  const bool is_day_constant = is_monthly(profile.date(kDayFirst));
  if (is_day_constant != is_monthly(profile.date(kBySeparator))) {
    return is_day_constant ? kDayFirst : kBySeparator;
  }
  if (2 * profile.rows_hinting_day_first > profile.filled_rows) return kDayFirst;
  return std::nullopt;
}

/// Returns true if each order has too many dates for them to be typos, as when the files come from
/// several countries.
bool has_both_orders(const DateOrderCounts& counts) {
  const auto [fewer, more] = std::minmax(counts.day_first, counts.month_first);
  return fewer > more / 10;
}

/// Returns a date column with the order that fits `profile` best.
DateColumn choose_date_order(const ColumnProfile& profile) {
  using enum DateOrder;
  const std::optional<DateOrder> inferred = infer_day_and_month(profile);
  const DateOrder year_last = inferred.value_or(kBySeparator);
  if (is_year_first(profile.date(kYearFirst), profile.date(year_last))) {
    return {.order = kYearFirst, .is_order_unknown = true};
  }

  return {.order = year_last,
          .is_order_guessed = !profile.other_orders.find_majority() && profile.do_orders_differ,
          .is_order_unknown = !inferred || has_both_orders(profile.other_orders)};
}

/// Returns the words of `name` before its last, if that is the lower-case `word`. The last word of
/// user_id, userId and "User ID" is "id".
std::optional<std::string_view> remove_last_word(std::string_view name, std::string_view word) {
  if (!to_lower(name).ends_with(word)) return std::nullopt;
  const bool is_capitalized = name[name.size() - word.size()] != word.front();
  name.remove_suffix(word.size());
  if (name.empty() || (is_capitalized && name.back() >= 'a' && name.back() <= 'z')) return name;
  if (!std::string_view("_-. ").contains(name.back())) return std::nullopt;
  return name.substr(0, name.size() - 1);
}

bool is_named_id(std::string_view name) { return remove_last_word(name, "id").has_value(); }

/// Returns true for a name such as student_id, but not for the key of a calendar, such as date_id.
bool is_named_id_of_no_date(std::string_view name) {
  const std::optional<std::string_view> subject = remove_last_word(name, "id");
  const auto is_subject = [&](std::string_view word) {
    return remove_last_word(*subject, word).has_value();
  };
  return subject && std::ranges::none_of(std::array{"date", "day", "dt", "time"}, is_subject);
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

  /// Returns a column of the kind that the user has `declared`. Only its format is inferred.
  [[nodiscard]] FittedColumn follow(const DeclaredColumn& declared) const {
    if (declared.kind == ColumnKind::kDate) return make_lenient(fit_dates(declared));
    if (declared.kind == ColumnKind::kNumeric) return make_lenient(fit_numbers());
    if (declared.kind == ColumnKind::kEmbedding) return fit_embedding();
    if (declared.kind == ColumnKind::kText) return make_result(TextColumn{.reads_lists = true});
    if (declared.kind == ColumnKind::kCategorical) {
      return make_result(CategoricalColumn{.keeps_case = true});
    }
    return make_lenient(make_result(make_reading(declared.kind)));
  }

  /// Returns a message if typed files disagree on the column, as with numbers in one file and
  /// strings in another.
  [[nodiscard]] std::optional<std::string> find_disagreement() const {
    std::optional<WriterType> first;
    for (std::size_t i = 1; i < kWriterTypes; ++i) {  // Skips WriterType::kUntyped.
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
          place(*first), place(type), format_option("KIND"));
    }
    return std::nullopt;
  }

  /// Infers the kind of the column, by the rules that the comment of fit_column() lists.
  [[nodiscard]] FittedColumn infer() const {
    if (profile_.nesting.is_embedding()) return fit_embedding();
    if (profile_.nesting.is_mostly_nested()) return ignore_nested_values();
    if (has_compact_dates()) return mark_repeats_as_relevant(fit_dates({}));
    if (auto typed = infer_from_stored_type()) return std::move(*typed);
    if (has_durations()) return fit_numbers();
    if (profile_.values == 0) return make_result(IgnoredColumn{.is_empty = true});
    if (has_codes()) return mark_repeats_as_relevant(infer_codes());
    if (is_mostly_valid(count_numbers())) return infer_numbers();
    if (is_mostly_valid(dates_.valid)) return mark_repeats_as_relevant(fit_dates({}));
    return infer_strings();
  }

 private:
  // ── The types of the writer ──

  [[nodiscard]] bool has_values(WriterType type) const { return profile_.type(type).values > 0; }

  /// Returns what the values of `type` are, for a message. Types with equal results are compatible.
  [[nodiscard]] std::string_view describe_meaning(WriterType type) const {
    switch (type) {
      case WriterType::kNumberOrId:
      case WriterType::kNumber:
        return "numbers";
      case WriterType::kDuration:
        return "durations";
      case WriterType::kTime:
        return "times";
      case WriterType::kList:
        return "lists";
      case WriterType::kString:
        // One file may store dates as strings, and another as times.
        if (has_values(WriterType::kTime) && is_mostly_valid(dates_.valid)) return "times";
        [[fallthrough]];
      case WriterType::kCategory:
      case WriterType::kUntyped:
        break;
    }
    return "strings or categories";
  }

  /// Infers the column from its stored type in a typed input, such as Parquet or a DataFrame.
  /// Returns nullopt if the kind must be inferred from the values.
  [[nodiscard]] std::optional<FittedColumn> infer_from_stored_type() const {
    // Writers assign an arbitrary type to an empty column, so the type in a file without values is
    // only used if no file has any values.
    const bool has_typed_values = std::ranges::any_of(profile_.types, &TypeCounts::values);
    const auto has_type = [&](WriterType type) {
      return has_typed_values ? has_values(type)
                              : profile_.values == 0 && profile_.type(type).is_present;
    };

    // These types leave no doubt, so the column is lenient: an invalid value counts as missing.
    if (has_type(WriterType::kTime)) return make_lenient(fit_dates({}));
    if (has_type(WriterType::kDuration)) {
      return make_lenient(make_result(NumericColumn{.is_duration = true}));
    }
    if (has_type(WriterType::kNumber)) return make_lenient(make_result(NumericColumn()));
    // Numbers in a table may be ids. If there are any, the caller decides by looking at them.
    if (has_type(WriterType::kNumberOrId) && profile_.values == 0) {
      return make_result(NumericColumn());
    }
    if (has_type(WriterType::kCategory)) return make_result(CategoricalColumn());

    // Strings that look like numbers, such as zip codes, must stay categories.
    const bool are_numeric_strings =
        has_type(WriterType::kString) && 2 * numbers_.plain >= profile_.filled_rows;
    if (are_numeric_strings) {
      return make_result(CategoricalColumn(), describe_numeric_strings(),
                         NoteTopic::kNumericStrings);
    }
    return std::nullopt;
  }

  /// Returns a note if strings of digits repeat so rarely that they may be meant as numbers.
  [[nodiscard]] std::string describe_numeric_strings() const {
    if (profile_.values < kMinValuesForAdvice || do_values_repeat()) return {};
    return fmt::format(
        "has strings{}, which are read as categories even though they rarely repeat; if they are "
        "numbers, convert the column to a numeric type",
        format_such_as(profile_.first));
  }

  // ── Patterns in the values ──

  [[nodiscard]] bool are_all_distinct() const {
    return profile_.values >= kMinPatternValues && distinct_count_ >= value_count_;
  }
  /// Returns true if a value occurs at least twice on average.
  [[nodiscard]] bool do_values_repeat() const { return 2 * distinct_count_ <= value_count_; }
  /// Returns true if the values repeat too rarely to be learned as categories.
  [[nodiscard]] bool are_values_rare() const {
    return distinct_count_ >= kMinPatternValues &&
           distinct_count_ * kMinRowsPerCategory > value_count_;
  }

  /// Returns true if the values seem to come from a short list, so that new rows will repeat them.
  [[nodiscard]] bool has_few_repeated_values() const {
    const bool are_all_counted =
        profile_.distinct.is_complete() && !profile_.distinct.smallest.empty();
    if (!are_all_counted || are_values_rare()) return false;

    // Texts can repeat too, as when each has several ratings. But then the number of distinct texts
    // far exceeds the repeats of each, which are value_count_/distinct_count_.
    constexpr double kMaxValuesPerRepeat = 5;
    if (distinct_count_ * distinct_count_ > kMaxValuesPerRepeat * value_count_) return false;

    // Values that occur once estimate the rate of new values (Good, 1953). The most frequent value
    // is left out, because it may stand for no text, as "no comment" does.
    constexpr double kMinRowsPerNewValue = 20;
    const auto counts =
        profile_.distinct.smallest | std::views::transform(&DistinctValues::Entry::count);
    const auto singles = static_cast<double>(std::ranges::count(counts, 1U));
    return kMinRowsPerNewValue * singles <= value_count_ - std::ranges::max(counts);
  }

  /// Returns the rows that have a number. A unit counts only if different numbers have it.
  [[nodiscard]] double count_numbers() const {
    return numbers_.sole_value_with_unit ? numbers_.plain : numbers_.valid;
  }

  /// Returns true if `valid` rows are 99 % of the rows with a value. If the values are too rare to
  /// be categories, 90 % suffice.
  [[nodiscard]] bool is_mostly_valid(double valid) const {
    const double invalid = profile_.filled_rows - valid;
    return valid > 0.0 && (100 * invalid <= profile_.filled_rows ||
                           (10 * invalid <= profile_.filled_rows && are_values_rare()));
  }

  /// Returns true if the values are numbers such as 20260821. Amounts are hardly ever valid dates,
  /// so a tenth of the rows may have another number, such as 0 for an unknown date. But ids may
  /// consist of a year, a class and a seat.
  [[nodiscard]] bool has_compact_dates() const {
    return is_mostly_valid(numbers_.plain) && 10 * dates_.valid >= 9 * profile_.filled_rows &&
           !has_values(WriterType::kCategory) && !has_values(WriterType::kNumber) &&
           !is_named_id_of_no_date(name_);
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

  /// Returns true if the words of the values promise better features than the whole values do.
  [[nodiscard]] bool is_text() const {
    if (has_few_repeated_values()) return false;
    if (is_free_text()) return true;

    // Rare values are texts if they average 1.5 terms, and a quarter of the terms are common.
    const auto terms = static_cast<double>(profile_.words.terms);
    const auto distinct = static_cast<double>(profile_.distinct.count_in_parts);
    return are_values_rare() && 2 * terms >= 3 * distinct && 4 * estimate_rare_terms() <= 3 * terms;
  }

  /// Returns true if the values look like texts regardless of how often their words repeat.
  [[nodiscard]] bool is_free_text() const {
    // Long values are texts. Scripts without spaces show their length by a term per character.
    constexpr double kMaxCategoryTerms = 8;
    const auto terms = static_cast<double>(profile_.words.terms);
    const auto distinct = static_cast<double>(profile_.distinct.count_in_parts);
    if (profile_.has_long_values() || terms > kMaxCategoryTerms * distinct) return true;

    // If no value repeats, only the words can say something about new rows.
    return are_all_distinct() && profile_.words.spaces > 0;
  }

  /// Estimates how many of WordProfile::terms are in fewer than three distinct values.
  [[nodiscard]] double estimate_rare_terms() const {
    constexpr double kMinTermRepeats = 3;
    const DistinctValues& terms = profile_.words.distinct_terms;
    if (terms.smallest.empty()) return static_cast<double>(profile_.words.terms);

    // A value that occurs in several parts had its terms counted once in each part.
    const double overlap = profile_.distinct.estimate_overlap();
    double rare = 0.0;
    for (const DistinctValues::Entry& entry : terms.smallest) {
      rare += std::round(entry.count / overlap) < kMinTermRepeats ? entry.count : 0;
    }

    // Extrapolate from the sampled terms to all terms.
    return rare * terms.estimate_count() / static_cast<double>(terms.smallest.size());
  }

  // ── Categories and texts ──

  /// Decides on a column of codes such as 02134.
  [[nodiscard]] FittedColumn infer_codes() const {
    if (are_all_distinct()) return ignore_as_ids("categorical");
    return make_result(CategoricalColumn(),
                       "has codes with leading zeros, so they are read as categories; use " +
                           format_option("numeric") + " to read them as numbers",
                       NoteTopic::kLeadingZeros);
  }

  /// Decides whether values that are neither numbers nor dates are texts, ids or categories.
  [[nodiscard]] FittedColumn infer_strings() const {
    const std::string note = describe_near_miss();
    const NoteTopic topic =
        dates_.valid > count_numbers() ? NoteTopic::kOther : NoteTopic::kMostlyNumbers;
    if (is_text()) {
      FittedColumn text = make_result(TextColumn(), note, topic);
      text.needs_hashes = profile_.distinct.is_complete() || !is_free_text();
      return text;
    }

    if (are_all_distinct()) {
      return mark_repeats_as_relevant(note.empty()
                                          ? ignore_as_ids("categorical", suggest_char_ngrams())
                                          : make_result(ignore_until_values_repeat(), note, topic));
    }
    return mark_repeats_as_relevant(
        note.empty()
            ? make_result(CategoricalColumn(), describe_rare_values(), NoteTopic::kRareValues)
            : make_result(CategoricalColumn(), note, topic));
  }

  // ── Numbers and dates ──

  /// Returns a numeric column with the format of the values: durations, or numbers with any unit.
  [[nodiscard]] FittedColumn fit_numbers(const std::string& note = {},
                                         NoteTopic topic = NoteTopic::kOther) const {
    if (has_durations() || has_values(WriterType::kDuration)) {
      return make_result(NumericColumn{.is_duration = true});
    }

    // A shard that starts with a typo such as "12o" reports a unit, so require it of over 1 % of
    // rows.
    const bool has_unit = 100 * (numbers_.valid - numbers_.plain) > profile_.filled_rows;
    FittedColumn fitted =
        make_result(NumericColumn{.unit = has_unit ? numbers_.unit : ""}, note, topic);

    // The other shards may still make the column categorical: by a few words among numbers that
    // repeat, or by ids that repeat only across shards. Both decisions need the hashes.
    fitted.needs_hashes = numbers_.are_integers || do_values_repeat();
    return fitted;
  }

  /// Decides whether a column of numbers has quantities, ids or row numbers.
  [[nodiscard]] FittedColumn infer_numbers() const {
    if (!numbers_.are_integers) return fit_numbers();

    // In a mostly empty column, the few profiled values may stand for any number of rows.
    const bool has_many_values = profile_.values >= kMinPatternValues;
    const bool is_small_table = !has_many_values && profile_.rows < kMinValuesForAdvice;
    if (is_named_id(name_) && !is_small_table) return infer_integer_ids();
    if (!has_many_values || !is_ascending()) return fit_numbers();

    // Row numbers would leak the label of a file that is sorted by label. Up to 5 % of the adjacent
    // values may differ by more than 1, because rows may have been deleted.
    const bool starts_like_row_numbers = numbers_.range.min == 0.0 || numbers_.range.min == 1.0;
    const bool counts_by_one =
        20 * (numbers_.adjacent_pairs - numbers_.pairs_rising_by_one) < profile_.values;
    if (starts_like_row_numbers && counts_by_one) {
      return mark_repeats_as_relevant(ignore_as_ids("numeric"));
    }
    return fit_numbers("increases with every row; if it is a row number, leave it out with " +
                           format_option("ignored"),
                       NoteTopic::kAscending);
  }

  /// Decides on integers in a column with a name such as user_id. How often they repeat in the
  /// profile says little, because a large input has far more ids than the profile has rows.
  [[nodiscard]] FittedColumn infer_integer_ids() const {
    if (are_all_distinct()) return mark_repeats_as_relevant(ignore_as_ids("numeric"));

    FittedColumn fitted = mark_repeats_as_relevant(
        make_result(CategoricalColumn(),
                    "has a name that suggests an id, so its numbers are read as categories; use " +
                        format_option("numeric") + " to read them as numbers",
                    NoteTopic::kIdAsCategory));
    if (profile_.values < kMinPatternValues || !do_values_repeat()) {
      fitted.shard_reading = fit_numbers().column.reading;
    }
    return fitted;
  }

  /// Returns true if the integers ascend in each part of the table, and their range is wide enough
  /// for all of them to be distinct.
  [[nodiscard]] bool is_ascending() const {
    const double room = numbers_.range.max - numbers_.range.min + 1;
    return numbers_.is_ascending && 2 * numbers_.adjacent_pairs >= profile_.values &&
           room >= value_count_ * numbers_.valid / profile_.filled_rows - 0.5;
  }

  /// Returns a date column. Infers the order, the century and the time zone unless they are
  /// `declared`.
  [[nodiscard]] FittedColumn fit_dates(const DeclaredColumn& declared) const {
    DateColumn column = declared.date_order ? DateColumn{.order = *declared.date_order} : order_;
    column.is_order_unknown |= column.order == DateOrder::kYearFirst;
    const DateProfile& dates = profile_.date(column.order);
    column.first_year = declared.first_year.value_or(infer_first_year(dates));
    // The column holds times of day, such as 14:30, if fewer than half of its values have a date.
    column.is_time_of_day = 2 * dates.dated < dates.valid;

    // A month is read as its first day, whose weekday means nothing.
    constexpr double kMinMonthDays = 28.0;
    if (dates.are_all_first_of_month && measure_extent(dates) >= kMinMonthDays) {
      column.calendar_baseline = DateColumn::kAllWeekdays;
    }

    // The column gets a zone if most values have an offset. Values in several zones have no common
    // name, and get UTC. load_zone() adds the rules.
    if (declared.zone || 2 * dates.zoned > dates.valid) {
      const std::string name = declared.zone.value_or(dates.zone.value_or(""));
      column.zone = name.empty() ? TimeZone() : TimeZone{.name = name};
    }
    return make_result(column, declared.first_year ? "" : describe_date_guess(column, dates));
  }

  /// Returns a note that shows how `column` reads a date, and how to override that. It is empty if
  /// neither the order nor the century is a guess.
  [[nodiscard]] std::string describe_date_guess(const DateColumn& column,
                                                const DateProfile& dates) const {
    const bool has_short_year = !dates.first_short_year.text.empty();
    if (!has_short_year && (!column.is_order_guessed || column.is_order_unknown)) return {};

    const std::string& example =
        (has_short_year ? dates.first_short_year : profile_.first_ambiguous_date).text;
    const auto days = parse_date(example, column.order, column.first_year);
    if (!days) return {};

    return fmt::format(
        "has dates such as {}, read as {}; use {} to set the order (mdy, dmy or ymd){}",
        quote_value(example), format_date(std::floor(*days)),
        format_option(has_short_year ? "date:ORDER:YEAR" : "date:ORDER"),
        has_short_year ? fmt::format(" and the earliest year (now {})", column.first_year) : "");
  }

  // ── Lists ──

  /// REQUIRES: the column has a list of numbers.
  [[nodiscard]] FittedColumn fit_embedding() const {
    return make_result(EmbeddingColumn{.length = *profile_.nesting.find_usual_length()});
  }

  [[nodiscard]] FittedColumn ignore_nested_values() const {
    const auto& lengths = profile_.nesting.lengths;
    const std::string reason =
        lengths.size() > 1 ? fmt::format("its lists have different lengths, such as {} and {}",
                                         lengths.begin()->first, lengths.rbegin()->first)
                           : "it has lists or objects";
    return make_result(
        IgnoredColumn(),
        fmt::format("is ignored, because {}; use {} to learn from the words in its lists", reason,
                    format_option("text")));
  }

  // ── Results ──

  /// Returns an ignored column that remembers some hashes, so that an update can notice repeats.
  [[nodiscard]] IgnoredColumn ignore_until_values_repeat() const {
    IgnoredColumn column;
    for (const DistinctValues::Entry& entry : profile_.distinct.smallest) {
      column.remember(entry.hash);
    }
    return column;
  }

  /// Returns an ignored column, with a note that suggests `kind`, and ends with `more`.
  [[nodiscard]] FittedColumn ignore_as_ids(std::string_view kind,
                                           const std::string& more = {}) const {
    return make_result(ignore_until_values_repeat(),
                       "has a different value in each row, so it is ignored; use " +
                           format_option(kind) + " to keep it" + more,
                       kind == "numeric" ? NoteTopic::kUniqueNumbers : NoteTopic::kUniqueNames);
  }

  /// Returns a note if most values, but too few, are numbers or dates.
  [[nodiscard]] std::string describe_near_miss() const {
    const bool are_dates = dates_.valid > count_numbers();
    const double valid = are_dates ? dates_.valid : count_numbers();
    if (2 * valid <= profile_.filled_rows) return {};

    const Example& first = are_dates ? dates_.first_invalid : numbers_.first_invalid;
    const std::string place = first.line == 0 ? "it" : fmt::format("line {}", first.line);
    return fmt::format(
        "{}: {}{:.0f} of {:.0f} values are {}; use {} to treat the others as missing",
        are_dates ? "has values that are not dates" : "is not numeric",
        first.text.empty() ? "" : fmt::format("{} has {}, but ", place, quote_value(first.text)),
        valid, profile_.filled_rows, are_dates ? "dates" : "numbers",
        format_option(are_dates ? "date" : "numeric"));
  }

  /// Returns a note if there are many categories with few rows each.
  [[nodiscard]] std::string describe_rare_values() const {
    constexpr double kMinListedValues = 50;
    if (distinct_count_ <= kMinListedValues || !are_values_rare()) return {};
    return fmt::format(
        "has many different values{}, and the model learns a separate weight for each; use {} to "
        "leave it out{}",
        format_such_as(profile_.first), format_option("ignored"), suggest_char_ngrams());
  }

  /// Returns a further alternative for single words, such as names, that rarely or never repeat.
  [[nodiscard]] std::string suggest_char_ngrams() const {
    return ", or " + format_option("text") + " with --char-ngrams to learn from its spelling";
  }

  /// Returns the command-line option that would give this column the `kind`.
  [[nodiscard]] std::string format_option(std::string_view kind) const {
    return fmt::format("--columns '{}={}'", name_, kind);
  }

  /// Returns the result for `reading`. A `note` continues a sentence that starts with the column.
  [[nodiscard]] FittedColumn make_result(ColumnReading reading, const std::string& note = {},
                                         NoteTopic topic = NoteTopic::kOther) const {
    return {{name_, std::move(reading)},
            note.empty() ? note : fmt::format(R"(column "{}" {})", name_, note),
            topic};
  }

  /// Notes that the decision depends on how often values repeat; see FittedColumn::needs_hashes.
  static FittedColumn mark_repeats_as_relevant(FittedColumn fitted) {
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
  const double value_count_ = static_cast<double>(profile_.values);
  const double distinct_count_ = std::round(profile_.distinct.estimate_count());
};

/// Returns `fitted` with the rules of its time zone, if it has one. Fails if the zone is unknown.
std::expected<FittedColumn, std::string> load_zone(FittedColumn fitted) {
  auto* const dates = std::get_if<DateColumn>(&fitted.column.reading);
  if (dates == nullptr || !dates->zone) return fitted;

  auto zone = TimeZone::load(dates->zone->name);
  if (!zone) {
    return std::unexpected(fmt::format(
        "column \"{0}\" uses the unknown time zone {1}; name its zone with --columns "
        "'{0}=date@ZONE', such as Europe/Rome or UTC, or update tzdata if the zone is new",
        fitted.column.name, quote_value(dates->zone->name)));
  }
  dates->zone = std::move(zone);
  return fitted;
}

}  // namespace

std::expected<FittedColumn, std::string> fit_column(std::string name, const ColumnProfile& profile,
                                                    const DeclaredColumn* declared) {
  const bool needs_lists = declared != nullptr && declared->kind == ColumnKind::kEmbedding;
  if ((declared == nullptr || needs_lists) && profile.nesting.has_shortened_arrays()) {
    return std::unexpected(fmt::format(
        "column \"{0}\" has arrays that NumPy abbreviated with \"...\", so most numbers are "
        "missing; write them with tolist() or as Parquet, or use --columns '{0}=ignored'",
        name));
  }
  if (needs_lists && !profile.nesting.find_usual_length()) {
    return std::unexpected(fmt::format(
        "column \"{}\" is not an embedding; expected lists of 1 to {} numbers, such as [0.5, 1]",
        name, kMaxEmbeddingLength));
  }

  const ColumnFitter fitter(std::move(name), profile);
  if (declared != nullptr) return load_zone(fitter.follow(*declared));
  if (auto disagreement = fitter.find_disagreement()) {
    return std::unexpected(std::move(*disagreement));
  }
  return load_zone(fitter.infer());
}

std::vector<std::string> list_column_notes(std::span<const FittedColumn> columns) {
  constexpr std::size_t kMinCombinedNotes = 3;
  std::map<NoteTopic, std::vector<std::string>> names_by_topic;
  for (const FittedColumn& fitted : columns) {
    if (!fitted.note.empty()) names_by_topic[fitted.topic].push_back(fitted.column.name);
  }

  std::vector<std::string> notes;
  for (const FittedColumn& fitted : columns) {
    if (fitted.note.empty()) continue;
    const std::span<const std::string> names = names_by_topic.at(fitted.topic);
    if (fitted.topic == NoteTopic::kOther || names.size() < kMinCombinedNotes) {
      notes.push_back(fitted.note);
    } else if (fitted.column.name == names.front()) {
      notes.push_back(fmt::format("{}; the same applies to {} more columns: {}", fitted.note,
                                  names.size() - 1, format_name_list(names.subspan(1))));
    }
  }
  return notes;
}

}  // namespace hogwild::sgd
