#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_set>

#include "sgd/data/loading.hpp"
#include "sgd/data/recipe.hpp"

namespace hogwild::sgd {

/// In fewer rows values may be different by chance.
inline constexpr std::uint64_t kMinRowsToInfer = 20;

/// A value that is not as the others of its column.
struct InvalidValue {
  std::string value{};
  TextPosition position{};
};

/// What is seen of the numbers of a column, read in one way.
struct NumberStats {
  std::uint64_t count = 0;
  double mean = 0.0;
  double squares = 0.0;            ///< about the mean (Welford 1962)
  std::optional<InvalidValue> first_invalid{};  ///< the first value that is no number, nor missing
  double first = 0.0;
  double last = 0.0;
  double extreme = 0.0;  ///< by its absolute value
  std::uint64_t extreme_line = 0;
  bool is_consecutive = true;  ///< each number is the one before plus one
  bool is_ascending = true;    ///< each is whole and larger than the one before

  void add(std::optional<double> number, const std::string& value, TextPosition position);
  /// Whether all values are numbers, or missing.
  [[nodiscard]] bool is_all_valid() const { return count > 0 && !first_invalid; }
  /// Whether `largest` causes a quarter of the variance, and is ten deviations away from the
  /// others.
  [[nodiscard]] bool has_extreme() const;
  /// They are 0, 1, 2, … or 1, 2, 3, …: in a file that is sorted by label they would give it away.
  [[nodiscard]] bool looks_like_row_numbers() const {
    return is_consecutive && (first == 0.0 || first == 1.0) && count >= kMinRowsToInfer;
  }
};

/// What is seen of a column of CSV while a recipe is fitted: its values are read in all ways in
/// which numbers and dates are written.
class ColumnStats {
 public:
  void add(const std::string& value, TextPosition position);

  /// Of values that are there.
  [[nodiscard]] std::uint64_t count() const { return count_; }
  [[nodiscard]] bool has_comma() const { return has_comma_; }
  /// After the numbers, perhaps none.
  [[nodiscard]] const std::string& unit() const { return unit_; }
  /// The column as numbers with that mark before their decimals.
  [[nodiscard]] const NumberStats& numbers(char decimal_separator) const {
    return decimal_separator == '.' ? with_point_ : with_comma_;
  }
  /// The column as dates in the order that fits more of them.
  [[nodiscard]] const NumberStats& dates(char decimal_separator) const {
    return date_order(decimal_separator) == DateOrder::kMonthFirst ? month_first_ : day_first_;
  }
  /// If both orders fit, a decimal comma speaks for the day first.
  [[nodiscard]] DateOrder date_order(char decimal_separator) const;
  /// Whether both orders fit all dates, and give others.
  [[nodiscard]] bool has_ambiguous_date_order() const;
  /// Whether the values are codes such as 02134: digits of equal length, some with a leading zero.
  /// Two digits are more often months or hours.
  [[nodiscard]] bool has_codes() const { return has_leading_zero_ && digits_ > 2U; }
  /// What a column of such values is, unless the user names its kind.
  [[nodiscard]] ColumnKind kind(char decimal_separator) const;
  /// As categories, most values would be learned from a few rows each.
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
  std::optional<std::size_t> digits_{};  ///< of each value; 0 if they differ, or have other letters
  bool has_duplicate_ = false;
  std::unordered_set<std::string> distinct_{};  ///< the first values, until two are equal
  std::uint64_t sampled_ = 0;                    ///< the first values that are no numbers
  std::unordered_set<std::size_t> sample_{};     ///< their hashes
};

}  // namespace hogwild::sgd
