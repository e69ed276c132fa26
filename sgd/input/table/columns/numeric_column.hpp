#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/columns/number_scale.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {

/// A column of numbers, booleans or durations. It produces the features of a NumberScale. If it has
/// knots, it also produces spline features by calling evaluate_spline_basis() on the value, or on
/// the mean if the value is missing.
///
/// Outside the training range, the curve continues with the slope of its outermost eighth, for up
/// to half the range's width. Beyond that it is flat, which limits the effect of an erroneous
/// value. The slope of the last segment alone depends on too few rows, and the slope of the linear
/// term is arbitrary.
///
/// See Column for the documentation of the methods.
struct NumericColumn {
  static constexpr ColumnTraits kTraits{
      .name = "numeric", .can_cross = true, .is_quantity = true, .has_numbers = true};

  NumberScale scale{};
  /// A unit suffix that may follow each number; see find_unit().
  std::string unit{};
  bool is_duration = false;     ///< If true, the values are durations, measured in seconds.
  std::vector<double> knots{};  ///< The knots of the column's curve, if it has one.
  /// If false, the curve continues with the slope between its two ends, as in model versions 8
  /// to 11.
  bool follows_ends = false;

  /// Parses `text`, or returns nullopt if it is missing or invalid.
  [[nodiscard, gnu::always_inline]] std::optional<double> parse(std::string_view text,
                                                                char decimal_separator) const {
    if (is_duration) return parse_seconds(text);
    const auto number =
        parse_formatted_number(unit.empty() ? text : strip_unit(text, unit), decimal_separator);
    return number ? number : parse_boolean(text);
  }

  [[nodiscard]] std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup) const;
  void fit(const ColumnSample& sample, std::uint64_t documents);
  [[nodiscard]] bool is_scale_off(const NumberStats& numbers, bool has_intercept) const;
  void fit_scale(const NumberStats& numbers, bool has_intercept);
  void archive(Archive& archive);

  [[nodiscard]] FeatureCounts count_features() const;
  void describe_features(const std::string& name, const ColumnFeatures& first,
                         std::span<FeatureDescription> features) const;
  [[nodiscard]] std::vector<ScoreLine> list_score_lines(const ColumnFeatures& first) const;
  [[nodiscard]] std::vector<ChartPlan> plan_charts(const std::string& name,
                                                   const ColumnFeatures& first,
                                                   std::span<const double> numbers) const;
  [[nodiscard]] std::vector<double> list_knots() const { return knots; }
  [[nodiscard]] NumberScale::Expectation describe_expectation(const std::string& name) const;
  [[nodiscard]] std::vector<std::string> describe_invalid(const std::string& name,
                                                          const ColumnStats& stats) const;
  [[nodiscard]] std::string describe_novel(const std::string& name, const ColumnStats& stats) const;
  [[nodiscard]] std::string format_number(double number) const;
  [[nodiscard]] static std::string format_exactly(double number);
  [[nodiscard]] std::string format_example() const { return is_duration ? "PT90S" : ""; }
  [[nodiscard]] static std::string_view name_direction(bool is_rising) {
    return is_rising ? "higher" : "lower";
  }

  friend bool operator==(const NumericColumn&, const NumericColumn&) = default;
};

}  // namespace hogwild::sgd
