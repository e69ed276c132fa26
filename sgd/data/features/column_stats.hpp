#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_set>

#include "sgd/base/error.hpp"
#include "sgd/data/features/recipe.hpp"

namespace hogwild::sgd {

/// The minimum number of rows for heuristics about a column. With fewer, patterns arise by chance.
inline constexpr std::uint64_t kMinRowsToInfer = 20;

/// A value that could not be parsed as a number or date, and its position in the input.
struct InvalidValue {
  std::string value{};
  TextPosition position{};
};

/// Running statistics of a CSV column under one interpretation, such as numbers with a decimal
/// comma.
struct NumberStats {
  std::uint64_t count = 0;  ///< the number of values that parsed
  double mean = 0.0;
  double squares = 0.0;                         ///< sum of squared deviations (Welford, 1962)
  std::optional<InvalidValue> first_invalid{};  ///< the first unparsable, non-missing value
  double first = 0.0;
  double last = 0.0;
  double extreme = 0.0;  ///< the value with the largest magnitude
  std::uint64_t extreme_line = 0;
  bool is_consecutive = true;  ///< each value is its predecessor plus one
  bool is_ascending = true;    ///< the values are strictly ascending integers

  /// Records the field `value` at `position`. `number` is its parsed value, or nullopt if it has
  /// none.
  void add(std::optional<double> number, const std::string& value, TextPosition position);
  /// Returns true if at least one value parsed and all others are missing.
  [[nodiscard]] bool is_all_valid() const { return count > 0 && !first_invalid; }
  /// Returns true if `extreme` is an outlier: it causes over a quarter of the variance, and lies
  /// more than ten standard deviations from the other values.
  [[nodiscard]] bool has_extreme() const;
  /// Returns true if the values are 0, 1, 2, … or 1, 2, 3, …. In a file that is sorted by label,
  /// such a column would leak the label.
  [[nodiscard]] bool looks_like_row_numbers() const {
    return is_consecutive && (first == 0.0 || first == 1.0) && count >= kMinRowsToInfer;
  }
};

/// Collects statistics about one CSV column while a recipe is fitted, to infer the column's kind.
/// Each value is tried as a number with either decimal separator, and as a date in either order.
class ColumnStats {
 public:
  /// Records the field `value`, which starts at `position`. Empty values are ignored.
  void add(const std::string& value, TextPosition position);

  /// Returns the number of non-empty values.
  [[nodiscard]] std::uint64_t count() const { return count_; }
  /// Returns true if any value contains a comma.
  [[nodiscard]] bool has_comma() const { return has_comma_; }
  /// Returns the unit that follows the numbers, such as "kg", or an empty string.
  [[nodiscard]] const std::string& unit() const { return unit_; }
  /// Returns the statistics of the values when parsed as numbers with `decimal_separator`.
  [[nodiscard]] const NumberStats& numbers(char decimal_separator) const {
    return decimal_separator == '.' ? with_point_ : with_comma_;
  }
  /// Returns the statistics of the values when parsed as dates in the order of date_order().
  [[nodiscard]] const NumberStats& dates(char decimal_separator) const {
    return date_order(decimal_separator) == DateOrder::kMonthFirst ? month_first_ : day_first_;
  }
  /// Returns the date order under which more values parse. In a tie, a decimal comma selects
  /// day/month.
  [[nodiscard]] DateOrder date_order(char decimal_separator) const;
  /// Returns true if the dates parse as both day/month and month/day, with different results.
  [[nodiscard]] bool has_ambiguous_date_order() const;
  /// Returns true if the values look like codes such as 02134: all have the same number of digits,
  /// and some have a leading zero. Two-digit values do not count, since they are usually months or
  /// hours.
  [[nodiscard]] bool has_codes() const { return has_leading_zero_ && digits_ > 2U; }
  /// Returns the inferred kind of the column; see fit_recipe() for the rules.
  [[nodiscard]] ColumnKind kind(char decimal_separator) const;
  /// Returns true if a sample of the values has over 50 distinct ones, with under 5 rows per value.
  /// As categories, such values would be learned poorly.
  [[nodiscard]] bool has_rare_values() const;

 private:
  NumberStats with_point_{};
  NumberStats with_comma_{};
  NumberStats month_first_{};
  NumberStats day_first_{};
  std::string unit_{};
  std::uint64_t count_ = 0;
  std::uint64_t words_ = 0;
  bool has_comma_ = false;
  bool has_leading_zero_ = false;
  /// The length that all values share if they are digit strings, else 0. Unset before the first.
  std::optional<std::size_t> digits_{};
  bool has_duplicate_ = false;
  std::unordered_set<std::string> distinct_{};  ///< the values up to the first duplicate
  std::uint64_t sampled_ = 0;                   ///< the number of values added to sample_
  std::unordered_set<std::size_t> sample_{};    ///< hashes of values once the column is non-numeric
};

}  // namespace hogwild::sgd
