#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sgd/table/fitting/distinct_values.hpp"
#include "sgd/table/fitting/nested_values.hpp"
#include "sgd/table/stats/table_stats.hpp"
#include "sgd/table/values/parse_values.hpp"
#include "sgd/table/values/record_batch.hpp"

namespace hogwild::sgd {

/// One sampled field of a column.
struct SampledValue {
  std::string_view text{};
  char decimal_separator = '.';  ///< The separator of the value's file.
  std::uint64_t line = 0;        ///< 0 if the line is unknown.
};

/// A value for a message. It never leaves its node.
struct Example {
  std::string text{};  ///< Empty if there is none.
  std::uint64_t line = 0;
};

/// Describes how the values of a column parse as numbers. The counts of type double are numbers of
/// rows, and are scaled like ColumnProfile::filled_rows.
struct NumberProfile {
  double valid = 0.0;      ///< Numbers in any format, with or without `unit`, and booleans.
  double plain = 0.0;      ///< The valid values without grouping, a currency or a unit.
  double durations = 0.0;  ///< Values that parse_seconds() accepts.
  std::string unit{};      ///< The unit of the first number, if most values have it.
  bool are_integers = true;
  bool has_leading_zero = false;
  /// The length of all values, if all are digits and equally long, or else 0. Unset without values.
  std::optional<std::uint64_t> code_length{};
  // Whether the column numbers the rows. A step leads from one valid value of a part to the next.
  bool is_ascending = true;
  std::uint64_t adjacent_pairs = 0;
  std::uint64_t pairs_rising_by_one = 0;
  NumberRange range = kEmptyRange;  ///< Only kept while `is_ascending` and `are_integers`.
  /// The hash of the only distinct value that has `unit`, if most valid values are that value. Such
  /// a value is probably a name, such as 4G, and not a quantity.
  std::optional<std::uint64_t> sole_value_with_unit{};
  Example first_invalid{};
};

/// How the values of a column read as dates in one DateOrder.
struct DateProfile {
  double valid = 0.0;
  double dated = 0.0;                  ///< The valid values that are not just a time of day.
  double zoned = 0.0;                  ///< The valid values that have an offset.
  std::optional<std::string> zone{};   ///< The zone of all of these, or "" if they have several.
  NumberRange range = kEmptyRange;     ///< In days.
  bool are_all_first_of_month = true;  ///< True if each date is the first of its month.
  std::array<std::uint64_t, 2> short_years{};  ///< Bit i is set if a year is written as i, of 100.
  Example first_invalid{};
  Example first_short_year{};
};

/// Describes the words in the distinct values of a column.
struct WordProfile {
  std::uint64_t spaces = 0;  ///< In all sampled values.
  std::uint64_t terms = 0;   ///< In the distinct values of each part.
  DistinctValues distinct_terms{};
};

/// Records whether any file gives a column one WriterType, and whether it has values there.
struct TypeCounts {
  bool is_present = false;
  std::uint64_t values = 0;  ///< A lower bound on the values that are not missing.
  std::string file{};        ///< The first file with such values. It never leaves its node.
};

/// The statistics from which fit_column() decides how to read one column.
///
/// A profile holds only counts, extremes and hashes, and decides nothing. Merging the profiles of
/// the *parts* of a table, such as its shards, thus gives the profile of the whole table, however
/// the rows were divided.
struct ColumnProfile {
  /// With fewer values, patterns such as "no value repeats" arise by chance.
  static constexpr std::uint64_t kMinValuesForPatterns = 20;
  /// Values with more words than this on average are texts, unless they come from a short list.
  static constexpr std::uint64_t kMaxCategoryWords = 3;

  std::array<TypeCounts, kWriterTypes> types{};
  NestingProfile nesting{};  ///< The other members do not count lists and objects.
  double rows = 0.0;         ///< The rows that the profile stands for.
  double filled_rows = 0.0;  ///< The number of these rows that have a value.
  std::uint64_t values = 0;  ///< The sampled values that are not missing.
  MissingSpellings missing{};
  DistinctValues distinct{};
  NumberProfile numbers{};
  std::array<DateProfile, 4> dates{};  ///< By DateOrder. kMonthFirst is tried only on request.
  bool do_orders_differ = false;       ///< True if some value is another date with the day first.
  double rows_hinting_day_first =
      0.0;  ///< The rows of parts whose dots or decimal comma suggest the day first.
  WordProfile words{};
  Example first{};
  Example first_ambiguous_date{};

  /// Returns the profile of `values`, which are in input order and stand for `rows` rows. Empty
  /// values may be left out. `order` is a further DateOrder to try.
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

  /// Adds another part of the column.
  void merge(const ColumnProfile& other);
  /// Multiplies the rows that each sampled value stands for.
  void scale(double factor);
  /// Takes the examples and the names of files from `own`, a part of this profile.
  void copy_examples(const ColumnProfile& own);
};

/// Encodes or decodes `profile` without its examples and the names of its files, depending on the
/// direction of `codec`. Decoding validates it.
void code(Codec& codec, ColumnProfile& profile);

}  // namespace hogwild::sgd
