#include "sgd/input/table/fitting/column_profile.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <map>
#include <set>
#include <unordered_set>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/codec.hpp"
#include "sgd/base/decimal.hpp"
#include "sgd/input/table/columns/numeric_column.hpp"
#include "sgd/input/table/values/tokenizer.hpp"

namespace hogwild::sgd {
namespace {

using SampledValues = std::span<const SampledValue>;

/// Returns the number of `values` for which `try_value(value)` returns true. Stops early if almost
/// none are valid. Stores the first invalid value in `first_invalid`, unless that is null.
double count_valid(SampledValues values, Example* first_invalid, const auto& try_value) {
  // A numeric column may have a tenth of invalid values, and a sorted table may start with them.
  const std::size_t min_invalid_to_give_up = std::max<std::size_t>(200, values.size() / 10);
  std::size_t valid = 0;
  std::size_t invalid = 0;
  for (const SampledValue& value : values) {
    if (try_value(value)) {
      ++valid;
      continue;
    }

    if (invalid == 0 && first_invalid != nullptr) {
      *first_invalid = {std::string(value.text), value.line};
    }
    ++invalid;
    const bool is_hopeless = invalid > min_invalid_to_give_up + 10 * valid;
    if (is_hopeless) break;
  }
  return static_cast<double>(valid);
}

void keep_first(const SampledValue& value, Example& example) {
  if (example.text.empty()) example = {std::string(value.text), value.line};
}

void keep_first(const Example& later, Example& example) {
  if (example.text.empty()) example = later;
}

std::chrono::year_month_day to_calendar_date(double days) {
  return std::chrono::sys_days(std::chrono::days(std::lround(std::floor(days))));
}

/// Returns the unit of `value`, or "" if it is no number with a unit.
std::string_view find_value_unit(const SampledValue& value) {
  const bool needs_no_unit = parse_formatted_number(value.text, value.decimal_separator) ||
                             parse_date(value.text, DateOrder::kBySeparator) ||
                             parse_date(value.text, DateOrder::kDayFirst) ||
                             parse_date(value.text, DateOrder::kYearFirst);
  return needs_no_unit ? std::string_view() : find_unit(value.text);
}

/// Returns the usual unit of `values`, or "". It tries evenly spaced values, so that a sorted table
/// gives the same result.
std::string detect_unit(SampledValues values) {
  constexpr std::size_t kMaxTried = 64;
  const std::size_t tried = std::min(kMaxTried, values.size());
  std::map<std::string_view, std::vector<std::string_view>> texts_by_unit;
  for (std::size_t i = 0; i < tried; ++i) {
    const SampledValue& value = values[i * values.size() / tried];
    const std::string_view unit = find_value_unit(value);
    if (!unit.empty()) texts_by_unit[unit].push_back(value.text);
  }
  if (texts_by_unit.empty()) return {};

  // Among mostly plain numbers, "12o" is a typo and "4 or more" a category. Only a variety of
  // numbers then proves a unit, as in a column with 0 and amounts such as "5 mm".
  constexpr std::size_t kMinDifferentNumbers = 6;
  const auto& [unit, texts] = *std::ranges::max_element(
      texts_by_unit, {}, [](const auto& each) { return each.second.size(); });
  const bool is_varied = std::set(texts.begin(), texts.end()).size() >= kMinDifferentNumbers;
  return 2 * texts.size() >= tried || is_varied ? std::string(unit) : "";
}

/// Returns NumberProfile::sole_value_with_unit for `values`, of which `reading` parses `valid`.
std::optional<std::uint64_t> find_sole_value_with_unit(SampledValues values,
                                                       const NumericColumn& reading, double valid) {
  std::string_view sole_value;
  double occurrences = 0.0;
  for (const SampledValue& value : values) {
    const bool has_unit = strip_unit(value.text, reading.unit) != value.text &&
                          reading.parse(value.text, value.decimal_separator);
    if (!has_unit) continue;
    if (!sole_value.empty() && value.text != sole_value) return std::nullopt;
    sole_value = value.text;
    ++occurrences;
  }

  if (2 * occurrences <= valid) return std::nullopt;
  return hash_chunk(sole_value);
}

/// Returns true if the valid number `text` is a boolean, or has only a sign, digits, a point and an
/// exponent.
bool is_plain(std::string_view text) {
  const auto is_plain_byte = [](char c) {
    return is_digit(c) || c == '.' || c == '-' || c == '+' || c == 'e' || c == 'E';
  };
  return std::ranges::all_of(text, is_plain_byte) || parse_boolean(text);
}

/// Returns the length of `values` if all consist of equally many digits, and otherwise 0.
std::size_t find_common_code_length(SampledValues values) {
  const std::size_t length = values.front().text.size();
  const auto is_code = [length](const SampledValue& value) {
    return value.text.size() == length && std::ranges::all_of(value.text, is_digit);
  };
  return std::ranges::all_of(values, is_code) ? length : 0;
}

/// Parses `values` as numbers and as durations, and describes the result.
/// REQUIRES: there is a value, and none is missing.
NumberProfile profile_numbers(SampledValues values) {
  NumberProfile numbers;
  const NumericColumn reading{.unit = detect_unit(values)};
  std::optional<double> previous;

  // With a decimal comma, 192.168.100.142 is a valid number, but few real numbers look like it.
  const bool are_addresses =
      2 * std::ranges::count_if(values, is_ipv4_address, &SampledValue::text) > std::ssize(values);

  // The callback says whether a value is valid, and also adds each valid value to `numbers`.
  numbers.valid = count_valid(values, &numbers.first_invalid, [&](const SampledValue& value) {
    const auto number = reading.parse(value.text, value.decimal_separator);
    if (!number || are_addresses) return false;

    // A plain number has no thousands separators, currency or unit.
    numbers.plain += is_plain(value.text) ? 1 : 0;
    numbers.are_integers &= *number == std::floor(*number);
    numbers.has_leading_zero |= has_leading_zero(value.text);

    // Track whether the column counts up, as row numbers do.
    numbers.is_ascending &= !previous || *number > *previous;
    const bool rises_by_one = previous == *number - 1;
    numbers.adjacent_pairs += rises_by_one || (previous && !value.may_follow_gap) ? 1U : 0U;
    numbers.pairs_rising_by_one += rises_by_one ? 1U : 0U;
    numbers.range.merge({*number, *number});
    previous = number;
    return true;
  });

  // Keep the range only for possible row numbers, and the unit only if most values parse with it.
  const auto count = static_cast<double>(values.size());
  if (!numbers.is_ascending || !numbers.are_integers) numbers.range = kEmptyRange;
  if (2 * numbers.valid > count && !reading.unit.empty()) {
    numbers.unit = reading.unit;
    numbers.sole_value_with_unit = find_sole_value_with_unit(values, reading, numbers.valid);
  }

  if (numbers.plain < count) {
    numbers.durations =
        count_valid(values, /*first_invalid=*/nullptr,
                    [](const SampledValue& value) { return parse_seconds(value.text); });
  }
  numbers.code_length = find_common_code_length(values);
  return numbers;
}

/// Merges `other` into `zone`. Two different zones give ""; see DateProfile::zone.
void merge_zones(const std::optional<std::string>& other, std::optional<std::string>& zone) {
  if (other) zone = !zone || zone == other ? *other : "";
}

/// Returns true if `text` starts with a year of four digits, which leaves nothing to a DateOrder.
bool starts_with_long_year(std::string_view text) {
  return text.size() > 4 && std::ranges::all_of(text.substr(0, 4), is_digit) && !is_digit(text[4]);
}

/// Returns the year of the date `text`, from 0 to 99, if it is written with two digits.
std::optional<unsigned> find_short_year(std::string_view text, DateOrder order) {
  if (starts_with_long_year(text)) return std::nullopt;
  // The year has two digits if the result depends on the assumed century.
  const auto days = parse_date(text, order, 2000);
  if (!days || days == parse_date(text, order, 1900)) return std::nullopt;
  return static_cast<unsigned>(static_cast<int>(to_calendar_date(*days).year()) % 100);
}

/// The vote of each chunk on its order of day and month, by SampledValue::chunk.
using ChunkVotes = std::map<const void*, DateOrderVote>;

/// Returns the order that the chunk of `value` shows, or else the `assumed` order.
DateOrder choose_value_order(const SampledValue& value, const ChunkVotes& votes,
                             DateOrder assumed) {
  const std::optional<DayAndMonth> date = find_day_and_month(value.text, assumed);
  if (!date) return assumed;
  return votes.at(value.chunk).counts(date->has_dots).find_majority().value_or(assumed);
}

/// Parses `values` as dates with the `assumed` order of day, month and year, and describes the
/// result.
DateProfile profile_dates(SampledValues values, const ChunkVotes& votes, DateOrder assumed) {
  DateProfile dates;

  // The callback says whether a value is valid, and also adds each valid value to `dates`.
  dates.valid = count_valid(values, &dates.first_invalid, [&](const SampledValue& value) {
    const DateOrder order = choose_value_order(value, votes, assumed);
    const auto time = parse_time(value.text, order);
    if (!time) return false;

    const double days = time->to_days(0);
    dates.dated += time->has_date ? 1 : 0;
    dates.zoned += time->offset_seconds ? 1 : 0;
    // `zone` is the zone that all values share. It becomes "" for good once two zones differ.
    if (time->offset_seconds && dates.zone != "") merge_zones(time->format_zone(), dates.zone);

    dates.range.merge({days, days});
    // Note whether all dates are the first of a month, and add two-digit years to a set of 100
    // bits.
    dates.are_all_first_of_month =
        dates.are_all_first_of_month && to_calendar_date(days).day() == std::chrono::day(1);
    if (const auto year = find_short_year(value.text, order)) {
      dates.short_years[*year / 64] |= std::uint64_t{1} << *year % 64;
      keep_first(value, dates.first_short_year);
    }
    return true;
  });
  return dates;
}

/// Parses `values` as dates in each order of day, month and year, and stores the results in
/// `profile`, from which fit_column() later picks an order. kBySeparator reads 3/4/2026 with the
/// month first, and 3.4.2026 with the day first. Inference uses it in place of kMonthFirst, which
/// is thus tried only if the user has declared it.
void add_date_profiles(SampledValues values, std::optional<DateOrder> declared_order,
                       ColumnProfile& profile) {
  using enum DateOrder;
  if (std::ranges::all_of(values, starts_with_long_year, &SampledValue::text)) {
    // All orders give the same dates.
    profile.dates.fill(profile_dates(values, /*votes=*/{}, kBySeparator));
    return;
  }

  ChunkVotes votes;
  for (const SampledValue& value : values) {
    votes.try_emplace(value.chunk, kBySeparator, values.size()).first->second.add(value.text);
  }
  for (const auto& [chunk, vote] : votes) {
    profile.dotted_orders.merge(vote.counts(/*has_dots=*/true));
    profile.other_orders.merge(vote.counts(/*has_dots=*/false));
  }

  profile.dates.fill(profile_dates(values, votes, kBySeparator));
  for (const DateOrder order : {kMonthFirst, kDayFirst, kYearFirst}) {
    if (order != kMonthFirst || declared_order == order) {
      profile.dates[static_cast<std::size_t>(order)] = profile_dates(values, votes, order);
    }
  }
  if (profile.date(kBySeparator).valid + profile.date(kDayFirst).valid == 0) return;

  // Look for a date such as 3/4/2026, whose meaning depends on the order.
  const auto ambiguous = std::ranges::find_if(values, [](const SampledValue& value) {
    return parse_date(value.text, kBySeparator) != parse_date(value.text, kDayFirst);
  });
  profile.do_orders_differ = ambiguous != values.end();
  if (profile.do_orders_differ) keep_first(*ambiguous, profile.first_ambiguous_date);

  // Countries that write 21.8.2026, or a decimal comma, put the day first. The first value speaks
  // for all rows here.
  const SampledValue& first = values.front();
  if (first.decimal_separator == ',' || first.text.substr(0, 3).contains('.')) {
    profile.rows_hinting_day_first = profile.filled_rows;
  }
}

/// Returns true if most of `values`, which are plain numbers, are also dates such as 20260821.
bool has_compact_dates(SampledValues values) {
  const auto is_date = [](const SampledValue& value) {
    return parse_time(value.text, DateOrder::kYearFirst).has_value();
  };
  return 2 * count_valid(values, /*first_invalid=*/nullptr, is_date) >
         static_cast<double>(values.size());
}

/// Returns true if `text` has the separators of a list, such as 3|17|25, and is not a number.
bool may_be_separated_list(std::string_view text) {
  return text.find_first_of("|;,") != std::string_view::npos &&
         !parse_formatted_number(text, '.') && !parse_formatted_number(text, ',');
}

/// Counts the words (terms) in the distinct `values`, and how many of these words differ. That
/// tells free text, whose words repeat although its values do not, from ids and categories.
/// `hashes` has the hash of each value.
void add_word_profile(SampledValues values, const std::vector<std::uint64_t>& hashes,
                      ColumnProfile& profile) {
  WordProfile& words = profile.words;
  for (const SampledValue& value : values) {
    words.spaces += static_cast<std::uint64_t>(std::ranges::count(value.text, ' '));
  }

  // Long values and numbers are recognized without looking at their words, so skip tokenizing.
  // Estimate the word count from the spaces, and assume that all words are distinct.
  if (profile.has_long_values() || profile.numbers.plain == profile.filled_rows) {
    const std::uint64_t distinct_values = profile.distinct.count_in_parts;
    const std::uint64_t words_in_all_values = words.spaces + profile.values;
    words.terms = distinct_values * words_in_all_values / profile.values;
    words.distinct_terms.count_in_parts = words.terms;
    return;
  }

  // Hash the words of each distinct value. Single digits count only in lists, because they would
  // make numbers and versions, such as 2.5 and 1.4.2, look like texts.
  Tokenizer list_tokenizer(1, /*keeps_digits=*/true);
  Tokenizer word_tokenizer(1, /*keeps_digits=*/false);
  std::unordered_set<std::uint64_t> seen;
  std::vector<std::uint64_t> terms;
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (!seen.insert(hashes[i]).second) continue;

    // An address is one word, because its four numbers mean little without their positions.
    if (is_ipv4_address(values[i].text)) {
      terms.push_back(hashes[i]);
      continue;
    }
    Tokenizer& tokenizer = may_be_separated_list(values[i].text) ? list_tokenizer : word_tokenizer;
    tokenizer.for_each_ngram(values[i].text,
                             [&](std::string_view term) { terms.push_back(hash_chunk(term)); });
  }
  words.terms = terms.size();
  words.distinct_terms = DistinctValues::from_hashes(terms);
}

/// Adds `other`, the profile of another part of the column, to `numbers`.
void merge_numbers(const NumberProfile& other, NumberProfile& numbers) {
  // If the parts have different units, such as "kg" and "lb", the part with more valid numbers sets
  // the unit. Of the other part, only the plain numbers, which have no unit, remain valid.
  if (other.unit.empty()) {
    numbers.valid += other.valid;
  } else if (numbers.unit == other.unit) {
    numbers.valid += other.valid;
    if (numbers.sole_value_with_unit != other.sole_value_with_unit) {
      numbers.sole_value_with_unit.reset();
    }
  } else if (numbers.unit.empty() || other.valid > numbers.valid) {
    numbers.valid = other.valid + (numbers.unit.empty() ? numbers.valid : numbers.plain);
    numbers.unit = other.unit;
    numbers.sole_value_with_unit = other.sole_value_with_unit;
  } else {
    numbers.valid += other.plain;
  }

  numbers.plain += other.plain;
  numbers.durations += other.durations;
  numbers.are_integers &= other.are_integers;
  numbers.has_leading_zero |= other.has_leading_zero;

  // Codes, such as zip codes, all have the same number of digits. The length is unset in a part
  // without values, and two different lengths give 0, which means "not codes".
  if (other.code_length && numbers.code_length != other.code_length) {
    numbers.code_length = numbers.code_length ? 0 : other.code_length;
  }

  numbers.is_ascending &= other.is_ascending;
  numbers.adjacent_pairs += other.adjacent_pairs;
  numbers.pairs_rising_by_one += other.pairs_rising_by_one;
  numbers.range.merge(other.range);
  keep_first(other.first_invalid, numbers.first_invalid);
}

void merge_dates(const DateProfile& other, DateProfile& dates) {
  dates.valid += other.valid;
  dates.dated += other.dated;
  dates.zoned += other.zoned;
  merge_zones(other.zone, dates.zone);

  dates.range.merge(other.range);
  dates.are_all_first_of_month &= other.are_all_first_of_month;
  for (std::size_t i = 0; i < dates.short_years.size(); ++i) {
    dates.short_years[i] |= other.short_years[i];
  }

  keep_first(other.first_invalid, dates.first_invalid);
  keep_first(other.first_short_year, dates.first_short_year);
}

/// Encodes or decodes amounts of rows.
void code_amounts(Codec& codec, std::same_as<double> auto&... amounts) {
  codec.fixed(amounts...);
  codec.check([&] { return ((amounts >= 0.0 && amounts < 0x1p60) && ...); });
}

void code_range(Codec& codec, NumberRange& range) {
  codec.fixed(range.min, range.max);
  codec.check([&] { return !std::isnan(range.min) && !std::isnan(range.max); });
}

void code_numbers(Codec& codec, NumberProfile& numbers) {
  code_amounts(codec, numbers.valid, numbers.plain, numbers.durations);
  codec.array(numbers.unit, Codec::kAnySize);
  codec.flags(numbers.are_integers, numbers.has_leading_zero, numbers.is_ascending,
              numbers.code_length, numbers.sole_value_with_unit);
  if (numbers.sole_value_with_unit) codec.fixed(*numbers.sole_value_with_unit);
  if (numbers.code_length) codec.counter(*numbers.code_length);
  codec.counter(numbers.adjacent_pairs, numbers.pairs_rising_by_one);
  code_range(codec, numbers.range);
}

void code_dates(Codec& codec, DateProfile& dates) {
  bool has_dates = dates.valid > 0.0;
  codec.flags(has_dates, dates.are_all_first_of_month, dates.zone);
  if (dates.zone) codec.array(*dates.zone, Codec::kAnySize);
  if (!has_dates) return;
  code_amounts(codec, dates.valid, dates.dated, dates.zoned);
  code_range(codec, dates.range);
  codec.fixed(dates.short_years);
}

}  // namespace

ColumnProfile ColumnProfile::from_values(std::span<const SampledValue> all, double rows,
                                         std::optional<DateOrder> order) {
  ColumnProfile profile{.rows = rows};
  std::vector<SampledValue> values;
  std::vector<std::uint64_t> hashes;
  for (const SampledValue& value : all) {
    if (is_missing(value.text)) {
      profile.missing.add(value.text);
    } else {
      values.push_back(value);
      hashes.push_back(hash_chunk(to_key(value.text, value.decimal_separator)));
    }
  }
  if (values.empty()) return profile;

  profile.values = values.size();
  profile.filled_rows = static_cast<double>(values.size());
  keep_first(values.front(), profile.first);
  profile.distinct = DistinctValues::from_hashes(hashes);

  // Try the values as numbers, as dates unless all are other plain numbers, and as words.
  profile.numbers = profile_numbers(values);
  if (profile.numbers.plain < profile.filled_rows || has_compact_dates(values)) {
    add_date_profiles(values, order, profile);
  }
  add_word_profile(values, hashes, profile);
  return profile;
}

void ColumnProfile::merge(const ColumnProfile& other) {
  for (std::size_t i = 0; i < types.size(); ++i) {
    types[i].is_present |= other.types[i].is_present;
    types[i].values += other.types[i].values;
    if (types[i].file.empty()) types[i].file = other.types[i].file;
  }

  nesting.merge(other.nesting);
  rows += other.rows;
  filled_rows += other.filled_rows;
  values += other.values;
  missing.merge(other.missing);
  distinct.merge(other.distinct);
  extremes.merge(other.extremes);

  merge_numbers(other.numbers, numbers);
  for (std::size_t i = 0; i < dates.size(); ++i) merge_dates(other.dates[i], dates[i]);
  dotted_orders.merge(other.dotted_orders);
  other_orders.merge(other.other_orders);
  do_orders_differ |= other.do_orders_differ;
  rows_hinting_day_first += other.rows_hinting_day_first;

  words.spaces += other.words.spaces;
  words.terms += other.words.terms;
  words.distinct_terms.merge(other.words.distinct_terms);

  keep_first(other.first, first);
  keep_first(other.first_ambiguous_date, first_ambiguous_date);
}

void ColumnProfile::scale(double factor) {
  for (double* amount : {&rows, &filled_rows, &rows_hinting_day_first, &numbers.valid,
                         &numbers.plain, &numbers.durations}) {
    *amount *= factor;
  }
  for (DateProfile& each : dates) {
    for (double* amount : {&each.valid, &each.dated, &each.zoned}) *amount *= factor;
  }
}

void ColumnProfile::copy_examples(const ColumnProfile& own) {
  first = own.first;
  first_ambiguous_date = own.first_ambiguous_date;
  numbers.first_invalid = own.numbers.first_invalid;
  for (std::size_t i = 0; i < dates.size(); ++i) {
    dates[i].first_invalid = own.dates[i].first_invalid;
    dates[i].first_short_year = own.dates[i].first_short_year;
  }
  for (std::size_t i = 0; i < types.size(); ++i) types[i].file = own.types[i].file;
}

void code(Codec& codec, ColumnProfile& profile) {
  for (TypeCounts& type : profile.types) {
    codec.flags(type.is_present);
    codec.counter(type.values);
  }
  code_amounts(codec, profile.rows, profile.filled_rows, profile.rows_hinting_day_first);
  codec.counter(profile.values, profile.words.spaces, profile.words.terms);

  std::vector<std::string> spellings(profile.missing.texts.begin(), profile.missing.texts.end());
  codec.strings(spellings, MissingSpellings::kMaxCount, MissingSpellings::kMaxBytes);
  if (codec.is_reading()) profile.missing.texts.insert(spellings.begin(), spellings.end());

  code(codec, profile.nesting);
  code(codec, profile.distinct);
  code_numbers(codec, profile.numbers);
  for (DateProfile& dates : profile.dates) code_dates(codec, dates);
  for (DateOrderCounts* const orders : {&profile.dotted_orders, &profile.other_orders}) {
    codec.counter(orders->day_first, orders->month_first);
  }
  bool has_extremes = profile.extremes.numbers > 0;
  codec.flags(profile.do_orders_differ, has_extremes);
  if (has_extremes) code(codec, profile.extremes);
  code(codec, profile.words.distinct_terms);
}

}  // namespace hogwild::sgd
