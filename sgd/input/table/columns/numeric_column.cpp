#include "sgd/input/table/columns/numeric_column.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "sgd/base/decimal.hpp"
#include "sgd/base/spline.hpp"
#include "sgd/input/table/columns/shrunk_unit.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the number to subtract. Centring would fill a sparse column, and without an intercept it
/// would change the model.
double choose_centre(const NumberStats& numbers, bool has_intercept) {
  return !has_intercept || 2 * numbers.zeros > numbers.count ? 0.0 : numbers.mean;
}

/// Returns the numbers that a curve with the training `range` follows.
NumberRange find_reach(NumberRange range) { return range.widen(range.width() / 2.0); }

/// Returns how much basis function 0 of a curve grows from the end of its training `range` to
/// `number`. With the linear term, that continues the line through the two ends of the curve.
double continue_rise(NumberRange range, double number) {
  if (!range.excludes(number) || range.width() == 0.0) return 0.0;
  return double{kSplineRise} * (number - range.clamp(number)) / range.width();
}

/// Returns the features that `column` gives to `number`, or to a missing value.
ColumnPoint make_number_point(const NumericColumn& column, const ColumnFeatures& first,
                              std::optional<double> number) {
  ColumnPoint point = column.scale.make_point(first, number);
  if (column.knots.empty()) return point;

  auto terms = evaluate_spline_basis(column.knots, number.value_or(column.scale.mean));
  if (number && column.scale.range) {
    terms[0].value += static_cast<float>(continue_rise(*column.scale.range, *number));
  }
  for (const auto [index, value] : terms) point.features.push_back({first.listed + index, value});
  return point;
}

/// The encoder of a NumericColumn. It represents a missing number as NaN.
class NumericEncoder final : public ColumnEncoder {
 public:
  NumericEncoder(const NumericColumn& column, const EncoderSetup& setup)
      : column_(column), setup_(setup), expected_(column.describe_expectation(setup.name)) {}

  void encode(ColumnInput& input, FeatureBlock& block, NameProposals& /*names*/) const override {
    std::span<const double> numbers = read(input);
    const bool has_curve = !column_.knots.empty();
    const bool is_predicted = column_.scale.range && !is_training(input.use());
    if (is_predicted) count_novel(numbers, input);

    // Training rows widen the range instead of leaving it.
    const std::optional<NumberRange> curve_range =
        has_curve && is_predicted ? column_.scale.range : std::nullopt;
    if (curve_range) numbers = clamp(numbers, find_reach(*curve_range), input);

    column_.scale.encode(numbers, setup_, expected_, input, block, curve_range);
    if (has_curve) add_curve(numbers, curve_range, block);
  }

  void observe(ColumnInput& input, FeatureBlock& /*block*/, ColumnValues& values) const override {
    input.collect(read(input), setup_.collects_numbers, values);
  }

 private:
  /// Returns the number of each row, and adds it to the statistics.
  std::span<const double> read(ColumnInput& input) const {
    const ValueArray& values = input.values();
    const bool has_own_type = column_.is_duration ? values.type == ValueArray::Type::kDurations
                                                  : values.has_plain_numbers();
    const std::span<const double> numbers =
        column_.scale.hide_placeholders(has_own_type ? values.numbers : parse(input), input);
    input.measure(numbers);
    return numbers;
  }

  /// Parses the text of each row, and reports the texts that are neither numbers nor missing
  /// values.
  std::span<const double> parse(ColumnInput& input) const {
    const std::span<const std::string_view> texts = input.texts();
    const std::span<double> numbers = input.make_numbers();
    const char separator = input.decimal_separator();
    for (std::size_t row = 0; row < texts.size(); ++row) {
      const std::string_view text = texts[row];
      const auto number = text.empty() ? kMissingNumber : column_.parse(text, separator);
      numbers[row] = number.value_or(kMissingNumber);
      if (!number && !input.check_missing(text)) {
        column_.scale.reject(input, row, describe_value_type(text), expected_);
      }
    }
    return numbers;
  }

  /// Returns `numbers` clamped to `range`. An infinite number stays, and is reported later.
  static std::span<const double> clamp(std::span<const double> numbers, NumberRange range,
                                       ColumnInput& input) {
    const std::span<double> clamped = input.make_numbers();  // It may be `numbers` itself.
    for (std::size_t row = 0; row < numbers.size(); ++row) {
      const double number = numbers[row];
      clamped[row] = std::isfinite(number) ? range.clamp(number) : number;
    }
    return clamped;
  }

  /// Adds the spline basis functions of `numbers`. A missing number counts as the mean.
  /// If `range` is set, the curve continues beyond it.
  void add_curve(std::span<const double> numbers, const std::optional<NumberRange>& range,
                 FeatureBlock& block) const {
    const std::uint32_t first = setup_.features.listed;
    std::array<std::span<FeatureEntry>, kSplineLevels + 1> lanes;
    for (std::span<FeatureEntry>& lane : lanes) lane = block.add_lane(first);

    for (std::size_t row = 0; row < numbers.size(); ++row) {
      const double number = std::isnan(numbers[row]) ? column_.scale.mean : numbers[row];
      const auto terms = evaluate_spline_basis(column_.knots, number);
      for (std::size_t i = 0; i < terms.size(); ++i) {
        lanes[i][row] = {first + terms[i].index, terms[i].value};
      }
      if (range) lanes[0][row].value += static_cast<float>(continue_rise(*range, numbers[row]));
    }
  }

  /// Reports the `numbers` that lie far outside the training range, or beyond the reach of a curve.
  void count_novel(std::span<const double> numbers, ColumnInput& input) const {
    if (std::ranges::all_of(numbers, [](double number) { return std::isnan(number); })) {
      input.count_all_empty();
    }
    count_small_numbers(numbers, column_.scale, input);

    const NumberRange range = *column_.scale.range;
    const NumberRange plausible = range.widen(kFarRangeWidths * range.width());
    const bool has_novel_values =
        count_outside(numbers, plausible, &UnexpectedValues::novel, input);
    if (column_.knots.empty()) return;

    const NumberRange followed = find_reach(range).widen(kReportedClampWidths * range.width());
    count_outside(numbers, followed, &UnexpectedValues::clamped, input);
    if (has_novel_values) {
      count_outside(numbers, plausible, &UnexpectedValues::clamped_outliers, input);
    }
  }

  const NumericColumn& column_;
  const EncoderSetup setup_;
  const NumberScale::Expectation expected_;
};

}  // namespace

std::unique_ptr<ColumnEncoder> NumericColumn::make_encoder(const EncoderSetup& setup) const {
  return std::make_unique<NumericEncoder>(*this, setup);
}

void NumericColumn::fit(const ColumnSample& sample, std::uint64_t /*documents*/) {
  knots.clear();
  if (sample.quantiles.size() < kMinKnots) return;
  for (const WeightedValue quantile : sample.quantiles) knots.push_back(quantile.value);
}

bool NumericColumn::is_scale_off(const NumberStats& numbers, bool has_intercept) const {
  return scale.is_far_off(numbers, choose_centre(numbers, has_intercept));
}

void NumericColumn::fit_scale(const NumberStats& numbers, bool has_intercept) {
  scale.fit(numbers, choose_centre(numbers, has_intercept));
}

void NumericColumn::archive(Archive& archive) {
  scale.archive(archive);
  archive.field("unit", unit);
  archive.field("is_duration", is_duration);
  archive.field("knots", knots);
  if (knots.empty()) return;
  archive.check(knots.size() >= kMinKnots && knots.size() <= kMaxKnots &&
                is_sorted_and_unique(knots) && std::isfinite(knots.back() - knots.front()) &&
                !scale.is_sparse);
}

FeatureCounts NumericColumn::count_features() const {
  return {.listed = static_cast<std::uint32_t>(knots.empty() ? 0 : knots.size() - 1)};
}

void NumericColumn::describe_features(const std::string& name, const ColumnFeatures& first,
                                      std::span<FeatureDescription> features) const {
  features[first.value] = {name, knots.empty() ? FeatureRole::kValue : FeatureRole::kTrend};
  features[first.missing] = {name + '=', FeatureRole::kIndicator};
  for (std::uint32_t i = 0; i < count_features().listed; ++i) {
    features[first.listed + i] = {name + '~' + std::to_string(i), FeatureRole::kCurve};
  }
}

// Each knot, and each end of the range and of the reach, gets the height of the curve there,
// including the linear term.
std::vector<ScoreLine> NumericColumn::list_score_lines(const ColumnFeatures& first) const {
  if (knots.empty()) return {};
  std::set<double> corners(knots.begin(), knots.end());
  if (scale.range) {
    const NumberRange reach = find_reach(*scale.range);
    corners.insert({reach.min, scale.range->min, scale.range->max, reach.max});
  }

  std::vector<ScoreLine> lines;
  for (const double corner : corners) {
    lines.push_back(
        {'@' + sgd::format_number(corner), make_number_point(*this, first, corner).features});
  }
  return lines;
}

std::vector<ChartPlan> NumericColumn::plan_charts(const std::string& name,
                                                  const ColumnFeatures& first,
                                                  std::span<const double> numbers) const {
  ChartPlan plan{{name, AxisKind::kNumbers, is_duration ? "seconds" : unit}};
  for (const double number : numbers) plan.axis.levels.push_back({format_number(number), number});
  plan.axis.levels.emplace_back();  // The missing value.

  for (const ChartLevel& level : plan.axis.levels) {
    plan.points.push_back(make_number_point(*this, first, level.position));
  }
  return {plan};
}

NumberScale::Expectation NumericColumn::describe_expectation(const std::string& name) const {
  return {
      .column = name,
      .kind = std::string(kTraits.name),
      .type = is_duration ? "a duration" : "a number",
      .value = is_duration ? fmt::format("a duration such as {},", format_example()) : "a number"};
}

std::vector<std::string> NumericColumn::describe_invalid(const std::string& name,
                                                         const ColumnStats& stats) const {
  const Occurrences& invalid = stats.unexpected.invalid;
  if (invalid.count == 0) return {};
  return {describe_values(name, invalid, stats.rows, "are not numbers and are treated as missing")};
}

std::string NumericColumn::describe_novel(const std::string& name, const ColumnStats& stats) const {
  const std::string problem = fmt::format("are far outside the training range of {:.7g} to {:.7g}",
                                          scale.range->min, scale.range->max);
  const std::string values =
      describe_values(name, stats.unexpected.out_of_reach(), stats.rows, problem);
  if (knots.empty()) return values;

  const NumberRange reach = find_reach(*scale.range);
  return fmt::format("{}; they are clamped, because the curve only extends from {:.7g} to {:.7g}",
                     values, reach.min, reach.max);
}

std::string NumericColumn::format_number(double number) const {
  constexpr double kRoundingError = 1e-6;
  if (std::abs(number) >= 1e6) return fmt::format("{:.7g}", number);

  // A 0 that was centred and stored as a float comes back as a tiny fraction of the mean.
  const bool is_rounded_zero = std::abs(number) < kRoundingError * std::abs(scale.mean);
  return fmt::format("{:.6g}", is_rounded_zero ? 0.0 : number);
}

std::string NumericColumn::format_exactly(double number) { return sgd::format_number(number); }

}  // namespace hogwild::sgd
