#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sgd/input/table/fitting/distinct_values.hpp"
#include "sgd/input/table/fitting/nested_values.hpp"
#include "sgd/input/table/stats/table_stats.hpp"
#include "sgd/input/table/values/date_order.hpp"
#include "sgd/input/table/values/parse_values.hpp"
#include "sgd/input/table/values/record_batch.hpp"
#include "sgd/rows/training/extreme_values.hpp"

namespace hogwild::sgd {

/// One sampled field of a column.
struct SampledValue {
  std::string_view text{};
  char decimal_separator = '.';  ///< The decimal separator of the value's file.
  std::uint64_t line = 0;        ///< The line number, or 0 if it is unknown.
  /// Identifies the value's chunk. The dates of one chunk have one order of day and month.
  const void* chunk = nullptr;
  /// True if the profile may have left out the row before this one.
  bool may_follow_gap = false;
};

/// An example value to show in a message. It is never sent to other nodes.
struct Example {
  std::string text{};  ///< The value's text, or empty if there is no example.
  std::uint64_t line = 0;
};

/// Describes how the values of a column parse as numbers. The `double` fields are row counts,
/// scaled in the same way as ColumnProfile::filled_rows.
struct NumberProfile {
  double valid = 0.0;  ///< Counts booleans and numbers in any format, with or without `unit`.
  /// Counts the valid values that have no thousands separator, currency symbol or unit.
  double plain = 0.0;
  double durations = 0.0;  ///< Counts the values that parse_seconds() accepts.
  /// The most frequent unit. Set only if most values are numbers with that unit, or without any.
  std::string unit{};
  bool are_integers = true;
  bool has_leading_zero = false;
  /// If all values are digit strings of the same length, this is that length; otherwise it is 0.
  /// Unset if there are no values.
  std::optional<std::uint64_t> code_length{};
  // Used to detect row numbers. A pair consists of two consecutive valid values in the same part,
  // unless the profile has left out rows between them.
  bool is_ascending = true;
  std::uint64_t adjacent_pairs = 0;
  std::uint64_t pairs_rising_by_one = 0;
  /// The range of the values. It is only updated while `is_ascending` and `are_integers` are true.
  NumberRange range = kEmptyRange;
  /// If only one distinct value has `unit`, and that value accounts for most of the valid values,
  /// this is its hash. Such a value is probably a name, such as 4G, rather than a quantity.
  std::optional<std::uint64_t> sole_value_with_unit{};
  Example first_invalid{};
};

/// Describes how the values of a column parse as dates in one DateOrder.
struct DateProfile {
  double valid = 0.0;
  /// The number of valid values that include a date, as opposed to only a time of day.
  double dated = 0.0;
  double zoned = 0.0;  ///< The number of valid values that have a UTC offset.
  /// The zone shared by all values with an offset, or "" if their zones differ.
  std::optional<std::string> zone{};
  NumberRange range = kEmptyRange;             ///< The range of the dates, in days.
  bool are_all_first_of_month = true;          ///< True if each date is the first of its month.
  std::array<std::uint64_t, 2> short_years{};  ///< Bit i is set if the two-digit year i occurs.
  Example first_invalid{};
  Example first_short_year{};
};

/// Describes the words in the distinct values of a column.
struct WordProfile {
  std::uint64_t spaces = 0;  ///< The number of spaces in all sampled values.
  /// The number of terms in each part's distinct values, summed over all parts.
  std::uint64_t terms = 0;
  DistinctValues distinct_terms{};
};

/// Records whether a column has a given WriterType in any file, and whether it has values of that
/// type.
struct TypeCounts {
  bool is_present = false;
  std::uint64_t values = 0;  ///< A lower bound on the number of non-missing values.
  std::string file{};        ///< The first file with such values. Never sent to other nodes.
};

/// The statistics that fit_column() uses to decide how to read a column.
///
/// A profile contains only counts, extremes and hashes, and no decisions. Merging the profiles of a
/// table's *parts*, such as its shards, therefore produces the profile of the whole table,
/// regardless of how the rows were divided.
struct ColumnProfile {
  /// The minimum number of values needed to trust a pattern. With fewer values, patterns such as
  /// "no value repeats" arise by chance.
  static constexpr std::uint64_t kMinValuesForPatterns = 20;
  /// A column whose values average more than this many words is treated as text, unless it has few
  /// distinct values.
  static constexpr std::uint64_t kMaxCategoryWords = 3;

  std::array<TypeCounts, kWriterTypes> types{};
  /// Statistics of the lists and objects. The other fields do not count these values.
  NestingProfile nesting{};
  double rows = 0.0;         ///< The number of rows that the profile represents.
  double filled_rows = 0.0;  ///< How many of those rows have a value in this column.
  std::uint64_t values = 0;  ///< The number of non-missing sampled values.
  MissingSpellings missing{};
  DistinctValues distinct{};
  NumberProfile numbers{};
  /// The date statistics for each DateOrder. The dates of a chunk that shows its own order of day
  /// and month are read in that order. kMonthFirst is a copy of kBySeparator, except on request.
  std::array<DateProfile, 4> dates{};
  DateOrderCounts dotted_orders{};  ///< The orders of the dates such as 21.8.2026.
  DateOrderCounts other_orders{};   ///< The orders of the dates such as 8/21/2026.
  /// True if at least one date has a different meaning when it is read day-first.
  bool do_orders_differ = false;
  /// The total number of rows in parts whose dates are probably day-first, because the dates are
  /// separated by dots or the part uses a decimal comma.
  double rows_hinting_day_first = 0.0;
  WordProfile words{};
  Example first{};
  Example first_ambiguous_date{};
  /// The extremes of all rows, which a shard adds before it shares its profile. They are never
  /// scaled, because a single outlier must not seem to repeat.
  ExtremeValues extremes{};

  /// Returns the profile of `values`, which must be in input order. `rows` is the number of rows
  /// that the values represent. The caller may omit empty values. `order` is an additional
  /// DateOrder to try.
  [[nodiscard]] static ColumnProfile from_values(std::span<const SampledValue> values, double rows,
                                                 std::optional<DateOrder> order = std::nullopt);

  [[nodiscard]] const TypeCounts& type(WriterType writer) const {
    return types[static_cast<std::size_t>(writer)];
  }
  [[nodiscard]] const DateProfile& date(DateOrder order) const {
    return dates[static_cast<std::size_t>(order)];
  }
  /// Returns true if the values have more than kMaxCategoryWords words on average.
  [[nodiscard]] bool has_long_values() const {
    return words.spaces + values > kMaxCategoryWords * values;
  }

  /// Merges in the profile of another part of the column.
  void merge(const ColumnProfile& other);
  /// Multiplies the number of rows that each sampled value represents by `factor`.
  void scale(double factor);
  /// Copies the examples and file names from `own`, which is one of the parts merged into this
  /// profile.
  void copy_examples(const ColumnProfile& own);
};

/// Encodes or decodes `profile`, depending on the direction of `codec`. Examples and file names are
/// omitted. Decoding validates the profile.
void code(Codec& codec, ColumnProfile& profile);

}  // namespace hogwild::sgd
