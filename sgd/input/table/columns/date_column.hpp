#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/columns/number_scale.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {

/// A column of dates, timestamps or times of day. It produces the features of a NumberScale,
/// measured in days, and indicators for the hour, the weekday and the month.
/// See Column for the documentation of the methods.
struct DateColumn {
  static constexpr ColumnTraits kTraits{.name = "date", .can_cross = true};
  /// The bit mask of the seven weekdays among the calendar values.
  static constexpr std::uint64_t kAllWeekdays = std::uint64_t{0x7f} << kCalendarParts[1].first;

  NumberScale scale{};
  /// The order of the training dates. It applies to a file whose own dates show no order.
  DateOrder order = DateOrder::kBySeparator;
  /// True if the order is only a guess, because all dates so far are valid both as day/month and as
  /// month/day.
  bool is_order_guessed = false;
  /// True if training has shown no order of day and month, or both. A file must then show its own,
  /// unless its dates have dots, which always suggest that the day comes first.
  bool is_order_unknown = false;
  unsigned first_year = kDefaultFirstYear;  ///< The earliest year that a two-digit year can denote.
  bool is_time_of_day = false;
  /// The column's time zone. Unset if the values have no UTC offset.
  std::optional<TimeZone> zone{};
  /// The calendar values that all dates shared when the recipe was fitted, such as hour 0. Their
  /// indicators would be constant, so they are omitted. All other calendar values keep their
  /// features, so that continued training can learn weights for them. In a column of months, the
  /// baseline includes kAllWeekdays.
  std::uint64_t calendar_baseline = 0;
  /// A bit mask in which bit i is set if a training date had the calendar value i. It is valid only
  /// if `scale` has a range.
  std::uint64_t calendar = 0;

  /// Converts `time` to days in the local time of `zone`. Returns nullopt if `time` has a different
  /// type than the column.
  [[nodiscard]] std::optional<double> convert(const WrittenTime& time) const;
  /// Parses `text` and passes the result to convert(). Returns nullopt if the value is missing or
  /// invalid.
  [[nodiscard]] std::optional<double> parse(std::string_view text, char decimal_separator) const;

  [[nodiscard]] std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup) const;
  [[nodiscard]] bool is_scale_off(const NumberStats& numbers, bool has_intercept) const;
  void fit_scale(const NumberStats& numbers, bool has_intercept);
  void record(const ColumnStats& stats);
  [[nodiscard]] std::optional<ObservedRange> find_range() const;
  void widen(const ObservedRange& seen) { calendar |= scale.range ? seen.calendar : 0; }
  void forget_local_state();
  void archive(Archive& archive);

  [[nodiscard]] static FeatureCounts count_features() { return {.calendar = kCalendarValues}; }
  static void describe_features(const std::string& name, const ColumnFeatures& first,
                                std::span<FeatureDescription> features);
  [[nodiscard]] static std::vector<std::string> list_levels();
  [[nodiscard]] std::vector<ScoreLine> list_score_lines(const ColumnFeatures& first) const;
  [[nodiscard]] std::vector<ChartPlan> plan_charts(const std::string& name,
                                                   const ColumnFeatures& first,
                                                   std::span<const double> numbers) const;
  [[nodiscard]] NumberScale::Expectation describe_expectation(const std::string& name) const;
  [[nodiscard]] std::vector<std::string> describe_invalid(const std::string& name,
                                                          const ColumnStats& stats) const;
  [[nodiscard]] std::string describe_novel(const std::string& name, const ColumnStats& stats) const;
  [[nodiscard]] static std::string format_number(double days);
  [[nodiscard]] std::string format_exactly(double days) const;
  [[nodiscard]] std::string format_example() const;
  [[nodiscard]] static std::string_view name_direction(bool is_rising) {
    return is_rising ? "later" : "earlier";
  }

  friend bool operator==(const DateColumn&, const DateColumn&) = default;
};

}  // namespace hogwild::sgd
