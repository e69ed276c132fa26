#pragma once

#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sgd/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// Numeric and date columns share this part: the feature (x − mean)/deviation, an indicator for
/// a missing value, and the rules for values that do not parse.
///
/// The mean and the deviation only bring numbers into the range and the precision of a float. Their
/// scale in the objective comes from fit_standardization(), as for every other format.
struct NumberScale {
  double mean = 0.0;        ///< Subtracted from each value; 0 if most values are 0.
  double deviation = 0.0;   ///< 0 if the column was constant; see divisor().
  bool is_lenient = false;  ///< If true, unparsable values count as missing instead of as errors.
  /// True if training had values of other types too. Otherwise such a value is an error.
  bool has_mixed_types = false;
  /// Spans the training values. Updates widen it, and hash_recipe() ignores it. It is unset
  /// if no process has seen all training rows.
  std::optional<NumberRange> range{};

  /// Returns the number that divides each value. A constant column may vary in further training.
  [[nodiscard]] double divisor() const { return deviation > 0.0 ? deviation : 1.0; }
  [[nodiscard]] FeatureScale to_feature_scale() const { return {mean, divisor()}; }
  [[nodiscard]] double standardize(double number) const { return (number - mean) / divisor(); }
  /// Returns the point of `number`, or of a missing value, in a column that starts at `first`.
  [[nodiscard]] ColumnPoint make_point(const ColumnFeatures& first,
                                       std::optional<double> number) const {
    if (!number) return {.features = {{first.missing, 1.0}}};
    const double standardized = standardize(*number);
    return {{{first.value, standardized}}, {*number, static_cast<float>(standardized)}};
  }
  /// Returns the values that a chart spans: the range, or else two deviations around the mean.
  [[nodiscard]] NumberRange find_chart_range() const {
    return range.value_or(NumberRange{mean - 2.0 * deviation, mean + 2.0 * deviation});
  }

  /// Returns true if `numbers`, less `centre`, are so much larger than expected that a float might
  /// not hold them well.
  [[nodiscard]] bool is_far_off(const NumberStats& numbers, double centre) const;
  /// Sets the mean to `centre`, and the deviation from `numbers`.
  void fit(const NumberStats& numbers, double centre);
  /// Records the range and the irregular values in `stats`, which cover all rows if `is_complete`.
  void record(const ColumnStats& stats, bool is_complete);
  void archive(Archive& archive);

  /// The words in which the errors of a column state what it expects.
  struct Expectation {
    std::string column;  ///< Its name.
    std::string kind;    ///< Such as "numeric".
    std::string type;    ///< As from describe_value_type().
    std::string value;   ///< Such as "a number".

    /// Returns the message for a `text` that is not a valid value.
    [[nodiscard]] std::string format_invalid(std::string_view text) const;
  };
  /// Reports that `row` of `input` has a value of the type `found`, which is not the expected one.
  /// Such a value is an error unless the column tolerates it.
  void check_other_type(ColumnInput& input, std::size_t row, const std::string& found,
                        const Expectation& expected) const;
  /// Reports that `row` of `input` has a value that counts as missing if the column tolerates it.
  /// `found` is its type, if it has one.
  void reject(ColumnInput& input, std::size_t row, const std::string& found,
              const Expectation& expected) const;
  /// Adds the two features of `numbers`, in which NaN is missing, and their factors for crosses.
  /// If `levels` is set, a number outside it gets the CrossValue::position of the nearest end.
  void encode(std::span<const double> numbers, const EncoderSetup& setup,
              const Expectation& expected, ColumnInput& input, FeatureBlock& block,
              std::optional<NumberRange> levels = {}) const;

  friend bool operator==(const NumberScale&, const NumberScale&) = default;
};

/// A number is far from a range if it lies this many widths of the range outside it.
inline constexpr double kFarRangeWidths = 3.0;
/// Clamping is reported if it moves a number by this many widths of the training range. The
/// prediction then lacks that fraction of the whole trend that training has seen.
inline constexpr double kReportedClampWidths = 0.1;

/// Adds the `numbers` of `input` that lie outside `range` to `counter`, and returns true if there
/// are any. If the range has no width, none are counted.
bool count_outside(std::span<const double> numbers, NumberRange range,
                   Occurrences UnexpectedValues::*counter, ColumnInput& input);

/// The number that stands for a missing value.
inline constexpr double kMissingNumber = std::numeric_limits<double>::quiet_NaN();

}  // namespace hogwild::sgd
