#include "sgd/input/table/columns/date_column.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <tuple>

#include "sgd/base/decimal.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

/// Bounds the days between 1970 and any date that can be read. The year 9999 ends at 2.9·10⁶.
constexpr double kMaxDays = 4e6;

bool has_bit(std::uint64_t bits, unsigned index) { return (bits >> index & 1U) != 0; }

/// Returns the hour, the weekday and the month that all dates share, where they do, as a bit mask.
/// `calendar` is the mask of all calendar values that occur. Months keep their omitted weekdays.
std::uint64_t find_calendar_baseline(const DateColumn& column, std::uint64_t calendar) {
  const std::uint64_t weekdays = column.calendar_baseline & DateColumn::kAllWeekdays;
  std::uint64_t baseline = weekdays == DateColumn::kAllWeekdays ? weekdays : 0;
  for (const auto [first, count] : kCalendarParts) {
    const std::uint64_t part_mask = ((std::uint64_t{1} << count) - 1) << first;
    const std::uint64_t values = calendar & part_mask;
    if (std::has_single_bit(values)) baseline |= values;
  }
  return baseline;
}

void archive_zone(Archive& archive, TimeZone& zone) {
  archive.field("name", zone.name);
  archive.field("transitions", zone.transitions);
  archive.check(is_sorted_and_unique(zone.transitions));

  if (archive.is_reading()) zone.offsets.clear();  // The field has no default.
  archive.field("offsets", zone.offsets);
  archive.check(zone.offsets.size() == zone.transitions.size() + 1);
  for (const double offset : zone.offsets) archive.check(std::abs(offset) <= kDaySeconds);
}

/// Returns the chart of the linear trend, with a point for each of `days` and for a missing date.
ChartPlan plan_trend_chart(const DateColumn& column, const std::string& name,
                           const ColumnFeatures& first, std::span<const double> days) {
  ChartPlan plan{{name, column.is_time_of_day ? AxisKind::kTimes : AxisKind::kDates}};
  for (const double day : days) plan.axis.levels.push_back({column.format_exactly(day), day});
  plan.axis.levels.emplace_back();

  for (const ChartLevel& level : plan.axis.levels) {
    plan.points.push_back(column.scale.make_point(first, level.position));
  }
  return plan;
}

/// Returns the chart of the values of kCalendarParts[part] that the training dates may have had.
ChartPlan plan_calendar_chart(const DateColumn& column, const std::string& name,
                              const ColumnFeatures& first, std::size_t part) {
  constexpr std::array kPartNames{"hour", "weekday", "month"};
  ChartAxis axis{name + '@' + kPartNames[part], AxisKind::kSteps};
  std::vector<ColumnPoint> points;
  for (unsigned i = 0; i < kCalendarParts[part].count; ++i) {
    const unsigned value = kCalendarParts[part].first + i;
    if (column.scale.range && !has_bit(column.calendar, value)) continue;

    const bool is_hour = part == 0;
    axis.levels.push_back({is_hour ? std::to_string(i) : format_calendar_value(value), i});

    ColumnPoint& point = points.emplace_back();
    if (has_bit(column.calendar_baseline, value)) continue;  // The baseline has no features.
    point.features.push_back({first.calendar + value, 1.0});
    point.value = {.position = static_cast<double>(value), .multiplier = 1.0F};
  }
  return {axis, points};
}

/// The encoder of a DateColumn. It represents a date as days since 1970, or as NaN if it is
/// missing.
class DateEncoder final : public ColumnEncoder {
 public:
  DateEncoder(const DateColumn& column, const EncoderSetup& setup)
      : column_(column), setup_(setup), expected_(column.describe_expectation(setup.name)) {}

  void encode(ColumnInput& input, FeatureBlock& block, NameProposals& /*names*/) const override {
    convert(input, block, input.make_numbers());
  }

  void observe(ColumnInput& input, FeatureBlock& block, ColumnValues& values) const override {
    const std::span<double> days = input.make_numbers();
    convert(input, block, days);
    if (setup_.collects_numbers) input.collect(days, values);
  }

 private:
  /// Fills `days`, the result of input.make_numbers(), and adds their features to `block`.
  void convert(ColumnInput& input, FeatureBlock& block, std::span<double> days) const {
    if (!convert_typed(input.values(), days)) parse(input, days);
    std::ignore = column_.scale.hide_placeholders(days, input);  // This changes `days`.

    // One-hot encode the hour, the weekday and the month, each in a lane (one entry per row). All
    // hours, weekdays and months are numbered in one sequence, and the bit mask `calendar` records
    // for the column's statistics which of these numbers occur.
    std::array<std::span<FeatureEntry>, kCalendarParts.size()> lanes;
    for (std::span<FeatureEntry>& lane : lanes) lane = block.add_lane(setup_.features.calendar);
    std::uint64_t calendar = 0;
    for (std::size_t row = 0; row < days.size(); ++row) {
      if (std::isnan(days[row])) continue;
      const auto values = find_calendar_values(days[row]);
      for (std::size_t part = 0; part < values.size(); ++part) {
        calendar |= std::uint64_t{1} << values[part];
        lanes[part][row] = make_indicator(values[part]);
      }
    }
    input.measure(days, calendar);

    // Add the date itself as a standardized number, for a linear trend. Dates are first clamped to
    // the range of the training dates, unless these very rows are going to extend that range.
    const bool widens_range = input.use() == TableUse::kFit || input.use() == TableUse::kTrain;
    if (!widens_range && column_.scale.range) clamp(days, lanes, input);
    column_.scale.encode(days, setup_, expected_, input, block);

    if (!setup_.is_crossed) return;
    for (const std::span<const FeatureEntry> lane : lanes) add_cross_values(lane, block);
  }

  /// Fills `days` from `values` if all are times of the column's type. Otherwise returns false.
  bool convert_typed(const ValueArray& values, std::span<double> days) const {
    if (values.type < ValueArray::Type::kDates) return false;

    WrittenTime time{.has_date = values.type != ValueArray::Type::kTimesOfDay};
    if (!values.zone.empty()) time.offset_seconds = 0;
    for (std::size_t row = 0; row < days.size(); ++row) {
      time.seconds = values.numbers[row];
      const auto converted = std::isnan(time.seconds) ? kMissingNumber : column_.convert(time);
      if (!converted || std::abs(*converted) >= kMaxDays) return false;
      days[row] = *converted;
    }
    return true;
  }

  /// Parses the texts of `input` into `days`, and reports values that are not valid for the column.
  void parse(ColumnInput& input, std::span<double> days) const {
    const std::span<const std::string_view> texts = input.texts();
    for (std::size_t row = 0; row < texts.size(); ++row) {
      const std::string_view text = texts[row];
      const DateOrder order = choose_order(text, row, input);
      const auto time = parse_time(text, order, column_.first_year);
      const auto converted = time ? column_.convert(*time) : std::nullopt;
      days[row] = converted.value_or(kMissingNumber);

      if (converted) {
        const bool must_check_year = column_.is_order_unknown && input.use() != TableUse::kFit;
        if (must_check_year) reject_year_first(row, *converted, input);
        if (has_other_offset(*time)) input.count(&UnexpectedValues::other_offset, row);
      } else if (time) {
        // The time is valid but of another type, for example without the expected zone. If the
        // column tolerates that, the time counts as it is written.
        column_.scale.check_other_type(input, row, describe_value_type(text, order), expected_);
        input.count_misfit(&UnexpectedValues::other_type, row);
        days[row] = time->to_days(time->offset_seconds.value_or(0));
      } else if (!text.empty() && !input.check_missing(text)) {
        column_.scale.reject(input, row, describe_value_type(text, column_.order), expected_);
      }
    }
  }

  /// Returns the order in which to read `text`, the value in `row`. That is the order which its
  /// file shows, or else the order of the training dates. Reports an error if neither is known.
  DateOrder choose_order(std::string_view text, std::size_t row, ColumnInput& input) const {
    const std::optional<DayAndMonth> date = find_day_and_month(text, column_.order);
    if (!date) return column_.order;
    if (const auto shown = input.find_date_order(date->has_dots)) return *shown;
    if (input.is_part_of_sample()) return column_.order;

    // A date can contradict the assumed order if the vote was a tie, or ended early in a pipe.
    const bool is_known = !column_.is_order_unknown || date->has_dots;
    if (is_known && (!date->only_order || parse_time(text, column_.order))) return column_.order;
    const bool is_valid = parse_time(text, date->only_order.value_or(column_.order)).has_value();
    if (is_valid && input.status()) input.fail(row, describe_unknown_order(text, *date));
    return column_.order;
  }

  /// Reports an error if the value in `row`, which was read as `days`, more likely starts with its
  /// year. A date such as 24-08-15 seems to show that the day comes first, but then it lies years
  /// before the training dates.
  void reject_year_first(std::size_t row, double days, ColumnInput& input) const {
    constexpr double kYearDays = 366.0;
    const double margin = 2.0 * column_.scale.deviation + kYearDays;
    if (days >= column_.scale.mean - margin) return;

    const std::string_view text = input.texts()[row];
    const bool has_short_year =
        find_day_and_month(text, column_.order) && !find_day_and_month(text, DateOrder::kYearFirst);
    const auto other = parse_date(text, DateOrder::kYearFirst, column_.first_year);
    if (!has_short_year || !other || std::abs(*other - column_.scale.mean) > margin) return;
    input.fail(row, fmt::format(R"(found {} in the date column "{}", which may start or end with )"
                                "its year; write the dates as in 2026-08-21",
                                quote_value(text), setup_.name));
  }

  [[nodiscard]] std::string describe_unknown_order(std::string_view text, DayAndMonth date) const {
    const std::string problem =
        date.only_order
            ? "the other dates have not shown its order of day and month"
            : "the order of day and month is ambiguous, and neither the other dates nor the "
              "training data show it";
    return fmt::format(
        R"(found {0} in the date column "{1}", but {2}; write the dates as in 2026-08-21, or )"
        "train a new model with --columns '{1}=date:dmy' (or mdy)",
        quote_value(text), setup_.name, problem);
  }

  /// Returns true if the column has a fixed offset from UTC and `time` has another, which suggests
  /// daylight saving time. A time in UTC does not count, because it does not show the local clock.
  [[nodiscard]] bool has_other_offset(const WrittenTime& time) const {
    if (!column_.zone || !column_.zone->is_offset() || column_.is_time_of_day) return false;
    return time.offset_seconds != 0 && time.offset_seconds != column_.zone->offsets[0];
  }

  /// Returns the feature of the calendar `value`. It is 0 for a value of the baseline.
  [[nodiscard]] FeatureEntry make_indicator(unsigned value) const {
    return {setup_.features.calendar + value,
            has_bit(column_.calendar_baseline, value) ? 0.0F : 1.0F};
  }

  /// Reports the `days` that lie well outside the training range.
  void count_novel(std::span<const double> days, ColumnInput& input) const {
    if (std::ranges::all_of(days, [](double day) { return std::isnan(day); })) {
      input.count_all_empty();
    }

    // Even after a few hours of training rows, tomorrow is an ordinary date.
    constexpr double kMinMarginDays = 3.0;
    NumberRange range = *column_.scale.range;
    const auto count_beyond = [&](double widths, Occurrences UnexpectedValues::* counter) {
      const double margin = std::max(widths * range.width(), double{kMinMarginDays});
      return count_outside(days, range.widen(margin), counter, input);
    };
    if (!count_beyond(kReportedClampWidths, &UnexpectedValues::clamped)) return;
    if (!count_beyond(kFarRangeWidths, &UnexpectedValues::novel)) return;

    // Time moves on, so a date is an outlier only if it is also far from the median of its batch.
    std::vector<double> known(days.begin(), days.end());
    std::erase_if(known, [](double day) { return std::isnan(day); });
    const auto median = known.begin() + std::ssize(known) / 2;
    std::ranges::nth_element(known, median);
    range.merge({*median, *median});
    count_beyond(kFarRangeWidths, &UnexpectedValues::clamped_outliers);
  }

  /// Clamps `days` to the training range. If a date outside the range has an hour, a weekday or a
  /// month that training has not seen, `lanes` gets the indicator of the clamped date instead.
  void clamp(std::span<double> days, std::span<const std::span<FeatureEntry>> lanes,
             ColumnInput& input) const {
    if (!is_training(input.use())) count_novel(days, input);

    const NumberRange range = *column_.scale.range;
    for (std::size_t row = 0; row < days.size(); ++row) {
      if (!range.excludes(days[row])) continue;

      days[row] = range.clamp(days[row]);
      const auto nearest = find_calendar_values(days[row]);
      for (std::size_t part = 0; part < lanes.size(); ++part) {
        FeatureEntry& entry = lanes[part][row];
        if (!has_bit(column_.calendar, entry.feature - setup_.features.calendar)) {
          entry = make_indicator(nearest[part]);
        }
      }
    }
  }

  /// Offers the calendar values in `lane` to the crosses of this column.
  void add_cross_values(std::span<const FeatureEntry> lane, FeatureBlock& block) const {
    const std::span<CrossValue> crossed = block.add_cross_values(setup_.index);
    for (std::size_t row = 0; row < lane.size(); ++row) {
      if (lane[row].value == 0.0F) continue;
      crossed[row] = {static_cast<double>(lane[row].feature - setup_.features.calendar), 1.0F};
    }
  }

  const DateColumn& column_;
  const EncoderSetup setup_;
  const NumberScale::Expectation expected_;
};

}  // namespace

std::optional<double> DateColumn::convert(const WrittenTime& time) const {
  const bool has_same_type =
      time.has_date != is_time_of_day && time.offset_seconds.has_value() == zone.has_value();
  if (!has_same_type) return std::nullopt;
  return time.to_days(zone ? zone->find_offset(time.seconds) : 0.0);
}

std::optional<double> DateColumn::parse(std::string_view text, char /*decimal_separator*/) const {
  const auto time = parse_time(text, order, first_year);
  return time ? convert(*time) : std::nullopt;
}

std::unique_ptr<ColumnEncoder> DateColumn::make_encoder(const EncoderSetup& setup) const {
  return std::make_unique<DateEncoder>(*this, setup);
}

bool DateColumn::is_scale_off(const NumberStats& numbers, bool /*has_intercept*/) const {
  return scale.is_far_off(numbers, numbers.mean) ||
         find_calendar_baseline(*this, numbers.calendar) != calendar_baseline;
}

void DateColumn::fit_scale(const NumberStats& numbers, bool /*has_intercept*/) {
  scale.fit(numbers, numbers.mean);
  calendar_baseline = find_calendar_baseline(*this, numbers.calendar);
}

void DateColumn::record(const ColumnStats& stats) {
  calendar = stats.numbers.calendar;

  // The profiled rows may have missed the few dates that show the order.
  const UnexpectedValues& seen = stats.unexpected;
  const bool has_one_order = seen.has_day_first != seen.has_month_first;
  if (!is_order_unknown || !has_one_order || order == DateOrder::kYearFirst) return;
  order = seen.has_day_first ? DateOrder::kDayFirst : DateOrder::kBySeparator;
  is_order_unknown = is_order_guessed = false;
}

std::optional<ObservedRange> DateColumn::find_range() const {
  if (!scale.range) return std::nullopt;
  return ObservedRange{*scale.range, calendar};
}

// Keeps only the name of the time zone, because nodes may have different versions of its rules.
void DateColumn::forget_local_state() {
  if (zone) zone = TimeZone{zone->name};
}

void DateColumn::archive(Archive& archive) {
  scale.archive(archive);
  if (scale.range) archive.check(std::max(-scale.range->min, scale.range->max) < kMaxDays);

  if (archive.is_reading() || order != DateOrder::kBySeparator) {
    archive.field("date_order", order, kDateOrderNames);
  }
  archive.field("is_date_order_guessed", is_order_guessed);
  if (archive.is_reading() || is_order_unknown) {
    archive.field("is_date_order_unknown", is_order_unknown);
  }
  archive.field("first_year", first_year);
  archive.check(first_year >= 1 && first_year <= kMaxFirstYear);
  archive.field("is_time_of_day", is_time_of_day);
  archive.field("zone", zone, archive_zone);

  archive.field("calendar_baseline", calendar_baseline);
  if (scale.range) archive.field("calendar", calendar);
}

void DateColumn::describe_features(const std::string& name, const ColumnFeatures& first,
                                   std::span<FeatureDescription> features) {
  features[first.value] = {name, FeatureRole::kValue};
  features[first.missing] = {name + '=', FeatureRole::kIndicator};
  for (unsigned value = 0; value < kCalendarValues; ++value) {
    features[first.calendar + value] = {name + '=' + format_calendar_value(value),
                                        FeatureRole::kIndicator};
  }
}

std::vector<std::string> DateColumn::list_levels() {
  std::vector<std::string> levels;
  for (unsigned value = 0; value < kCalendarValues; ++value) {
    levels.push_back(format_calendar_value(value));
  }
  return levels;
}

// These lines tell the reader of a weight table how dates outside the training range are scored.
std::vector<ScoreLine> DateColumn::list_score_lines(const ColumnFeatures& first) const {
  if (!scale.range) return {};

  std::vector<ScoreLine> lines;
  for (const auto& [side, days] : {std::pair('<', scale.range->min), {'>', scale.range->max}}) {
    // The trend stops at this end of the range.
    lines.push_back({'@' + sgd::format_number(days), {{first.value, scale.standardize(days)}}});

    // A calendar value that did not occur in training is replaced by the corresponding value of the
    // date at this end of the range.
    const auto nearest = find_calendar_values(days);
    for (unsigned value = 0; value < kCalendarValues; ++value) {
      const unsigned substitute = nearest[find_calendar_part(value)];
      if (!has_bit(calendar_baseline, substitute) && !has_bit(calendar, value)) {
        lines.push_back(
            {side + format_calendar_value(value), {{first.calendar + substitute, 1.0}}});
      }
    }
  }
  return lines;
}

std::vector<ChartPlan> DateColumn::plan_charts(const std::string& name, const ColumnFeatures& first,
                                               std::span<const double> numbers) const {
  std::vector<ChartPlan> plans{plan_trend_chart(*this, name, first, numbers)};
  for (std::size_t part = 0; part < kCalendarParts.size(); ++part) {
    plans.push_back(plan_calendar_chart(*this, name, first, part));
  }
  return plans;
}

NumberScale::Expectation DateColumn::describe_expectation(const std::string& name) const {
  std::string example = zone ? "2026-08-21T14:30Z" : "2026-08-21";
  if (is_time_of_day) example = format_example();

  const auto zone_name = zone ? std::optional(zone->name) : std::nullopt;
  return {.column = name,
          .kind = std::string(kTraits.name),
          .type = describe_time_type(/*has_date=*/!is_time_of_day, zone_name),
          .value = fmt::format("a date such as {},", example)};
}

std::vector<std::string> DateColumn::describe_invalid(const std::string& name,
                                                      const ColumnStats& stats) const {
  const UnexpectedValues& values = stats.unexpected;
  std::vector<std::string> notes;
  // `other_type.value` is the first value of an unexpected type. If it is a time, such as one
  // without the expected zone, it was still used. Other types are among `invalid` below.
  const bool has_times_of_other_type = parse_time(values.other_type.value, order) ||
                                       find_day_and_month(values.other_type.value, order);
  if (has_times_of_other_type) {
    notes.push_back(describe_values(
        name, values.other_type, stats.rows,
        fmt::format("are not {}, and are used as written", describe_expectation(name).type)));
  }

  // A column with a fixed offset such as +01:00 shifts the hours of, for example, summer times.
  if (const Occurrences& other = values.other_offset; other.count > 0) {
    notes.push_back(
        fmt::format("column \"{0}\": {1} of {2} times are converted to the offset {3}, {4}. To use "
                    "local time all year round, train a new model with --columns '{0}=date@ZONE', "
                    "where ZONE is a name such as Europe/Rome",
                    name, other.count, stats.rows, zone->name, other.format_example()));
  }

  if (values.invalid.count > 0) {
    notes.push_back(describe_values(name, values.invalid, stats.rows,
                                    "are not dates and are treated as missing"));
  }
  return notes;
}

std::string DateColumn::describe_novel(const std::string& name, const ColumnStats& stats) const {
  const std::string problem =
      fmt::format("are far outside the training range of {} to {}", format_date(scale.range->min),
                  format_date(scale.range->max));
  return describe_values(name, stats.unexpected.out_of_reach(), stats.rows, problem) +
         "; they are clamped, so the trend is not extrapolated";
}

std::string DateColumn::format_number(double days) {
  return std::abs(days) < kMaxDays ? format_date(std::round(days)) : fmt::format("{:.7g}", days);
}

std::string DateColumn::format_exactly(double days) const {
  if (!(std::abs(days) < kMaxDays)) return sgd::format_number(days);
  const std::string text = format_date(days);
  if (!is_time_of_day) return text;
  return text.contains(' ') ? text.substr(text.find(' ') + 1) : "00:00:00";
}

std::string DateColumn::format_example() const {
  if (is_time_of_day) return zone ? "14:30Z" : "14:30";
  const std::string date = format_number(std::floor(scale.mean));
  if (zone) return date + "T14:30Z";

  constexpr std::uint64_t kAllHours = (std::uint64_t{1} << kCalendarParts[1].first) - 1;
  const bool has_constant_hour = (calendar_baseline & kAllHours) != 0;
  return has_constant_hour ? date : date + " 14:30";
}

}  // namespace hogwild::sgd
