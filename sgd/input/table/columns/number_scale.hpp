#pragma once

#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// The logic shared by numeric and date columns: the feature (x − mean)/deviation, indicators for
/// a missing value and for placeholders, and the handling of unparsable values.
///
/// The mean and the standard deviation are only used to keep numbers within the range and precision
/// of a float. The scale used in the objective comes from fit_standardization(), as it does for
/// every other input format.
struct NumberScale {
  static constexpr std::size_t kMaxPlaceholders = 2 * ExtremeValues::kPerEnd;

  /// The mean to subtract from each value. It is set to 0 if most values are 0.
  double mean = 0.0;
  /// The standard deviation, or 0 if the column was constant; see divisor().
  double deviation = 0.0;
  bool is_lenient = false;  ///< If true, unparsable values count as missing instead of as errors.
  /// True if the training data also had values of other types. If false, such values are errors.
  bool has_mixed_types = false;
  /// The range of the training values. Updates widen it, and hash_recipe() ignores it. Unset if no
  /// process has seen all training rows.
  std::optional<NumberRange> range{};
  bool is_sparse = false;  ///< See Column::is_sparse().
  /// The values that do not count as numbers, such as −999; see choose_placeholders().
  std::vector<double> placeholders{};
  /// The number of leading `placeholders` that have an indicator of their own. The others count as
  /// missing, as all placeholders of model version 11 do.
  std::uint32_t placeholder_indicators = 0;

  /// Returns the position of `number` in `placeholders`, counted from 1, or 0 if it is none.
  [[nodiscard]] std::size_t find_placeholder(double number) const;

  /// Returns the divisor for standardization. For a constant column it is 1, because the column's
  /// values may vary in later training data.
  [[nodiscard]] double divisor() const { return deviation > 0.0 ? deviation : 1.0; }
  [[nodiscard]] FeatureScale to_feature_scale() const { return {mean, divisor()}; }
  [[nodiscard]] double standardize(double number) const { return (number - mean) / divisor(); }
  /// Returns the chart point for `number`, or for a missing value. `first` gives the ids of the
  /// column's first features.
  [[nodiscard]] ColumnPoint make_point(const ColumnFeatures& first,
                                       std::optional<double> number) const {
    if (!number) return {.features = {{first.missing, is_sparse ? 0.0 : 1.0}}};
    const double standardized = standardize(*number);
    ColumnPoint point{{{first.value, standardized}}, {*number, static_cast<float>(standardized)}};
    if (is_sparse) point.features.push_back({first.missing, -1.0});
    return point;
  }
  /// Returns the range to plot. This is the training range if it is known, and otherwise the mean ±
  /// two standard deviations.
  [[nodiscard]] NumberRange find_chart_range() const {
    return range.value_or(NumberRange{mean - 2.0 * deviation, mean + 2.0 * deviation});
  }

  /// Returns true if `numbers`, after subtracting `centre`, are so much larger than expected that a
  /// float might not represent them accurately.
  [[nodiscard]] bool is_far_off(const NumberStats& numbers, double centre) const;
  /// Sets the mean to `centre`, and computes the standard deviation from `numbers`.
  void fit(const NumberStats& numbers, double centre);
  /// Records the range and the irregular values in `stats`. `is_complete` is true if `stats` was
  /// computed from all rows.
  void record(const ColumnStats& stats, bool is_complete);
  void archive(Archive& archive);

  /// Phrases that describe a column's expected values in error messages.
  struct Expectation {
    std::string column;  ///< The column name.
    std::string kind;    ///< The column kind, such as "numeric".
    std::string type;    ///< The expected type, from describe_value_type().
    std::string value;   ///< A phrase for a valid value, such as "a number".

    /// Returns the error message for the invalid value `text`.
    [[nodiscard]] std::string format_invalid(std::string_view text) const;
  };
  /// Reports that the value in `row` of `input` has the unexpected type `found`. This is an error
  /// unless the recipe is being fitted or the column tolerates such values.
  void check_other_type(ColumnInput& input, std::size_t row, const std::string& found,
                        const Expectation& expected) const;
  /// Reports an invalid value in `row` of `input`. If the column tolerates invalid values, the
  /// value is treated as missing. `found` is the value's type, if it has one.
  void reject(ColumnInput& input, std::size_t row, const std::string& found,
              const Expectation& expected) const;
  /// Returns the `numbers` of `input` with each placeholder replaced by kMissingNumber. Before
  /// that, it records the extremes of the numbers in `input`, and the rows that have a placeholder.
  [[nodiscard]] std::span<const double> hide_placeholders(std::span<const double> numbers,
                                                          ColumnInput& input) const;
  /// Adds the value features and the indicators for `numbers`, the result of hide_placeholders().
  /// Also adds the CrossValues used by crosses. If `levels` is set, CrossValue::position is clamped
  /// to that range.
  void encode(std::span<const double> numbers, const EncoderSetup& setup,
              const Expectation& expected, ColumnInput& input, FeatureBlock& block,
              std::optional<NumberRange> levels = {}) const;

  friend bool operator==(const NumberScale&, const NumberScale&) = default;
};

/// A number is considered far outside a range if its distance from the range exceeds this multiple
/// of the range's width.
inline constexpr double kFarRangeWidths = 3.0;
/// Clamping is reported if it moves a number by more than this fraction of the training range's
/// width. At that threshold, the prediction changes by the same fraction of the trend's total
/// change over the training range.
inline constexpr double kReportedClampWidths = 0.1;

/// Increments `counter` in the statistics of `input` for each of `numbers` that lies outside
/// `range`. Returns true if any number does. Counts nothing if the range has zero width.
bool count_outside(std::span<const double> numbers, NumberRange range,
                   Occurrences UnexpectedValues::* counter, ColumnInput& input);

/// The sentinel for a missing value.
inline constexpr double kMissingNumber = std::numeric_limits<double>::quiet_NaN();

}  // namespace hogwild::sgd
