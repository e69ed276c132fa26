#include "sgd/table/columns/numeric_column.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

#include "sgd/base/decimal.hpp"
#include "sgd/base/spline.hpp"
#include "sgd/data/io/archive.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the number to subtract. Centring would fill a sparse column, and without an intercept it
/// would change the model.
double choose_centre(const NumberStats& numbers, bool has_intercept) {
  return !has_intercept || 2 * numbers.zeros > numbers.count ? 0.0 : numbers.mean;
}

/// Returns the features that `column` gives to `number`, or to a missing value.
ColumnPoint make_number_point(const NumericColumn& column, const ColumnFeatures& first,
                              std::optional<double> number) {
  ColumnPoint point = column.scale.make_point(first, number);
  if (column.knots.empty()) return point;
  for (const auto [index, value] :
       evaluate_spline_basis(column.knots, number.value_or(column.scale.mean))) {
    point.features.push_back({first.listed + index, value});
  }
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
    if (column_.scale.range) {
      if (input.use() == TableUse::kPredict) count_novel(numbers, input);
      if (has_curve && !is_training(input.use())) numbers = clamp(numbers, input);
    }

    column_.scale.encode(numbers, setup_, expected_, input, block);
    if (has_curve) add_curve(numbers, block);
  }

  void observe(ColumnInput& input, FeatureBlock& /*block*/, ColumnValues& values) const override {
    const std::span<const double> numbers = read(input);
    if (setup_.collects_numbers) input.collect(numbers, values.numbers);
  }

 private:
  /// Returns the number of each row, and adds it to the statistics.
  std::span<const double> read(ColumnInput& input) const {
    const ValueArray& values = input.values();
    const bool has_own_type = column_.is_duration ? values.type == ValueArray::Type::kDurations
                                                  : values.has_plain_numbers();
    const std::span<const double> numbers = has_own_type ? values.numbers : parse(input);
    input.measure(numbers);
    return numbers;
  }

  /// Parses the text of each row, and reports the texts that are neither
  /// numbers nor missing values.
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

  /// Returns `numbers` clamped to the training range. Outside that range, only the linear part of a
  /// curve would continue, and its slope may even have another sign than the end of the curve.
  std::span<const double> clamp(std::span<const double> numbers, ColumnInput& input) const {
    const NumberRange range = *column_.scale.range;
    const std::span<double> clamped = input.make_numbers();  // It may be `numbers` itself.
    for (std::size_t row = 0; row < numbers.size(); ++row) {
      const double number = numbers[row];
      clamped[row] = std::isfinite(number) ? std::clamp(number, range.min, range.max) : number;
    }
    return clamped;
  }

  /// Adds the spline basis functions of `numbers`. A missing number counts as the mean.
  void add_curve(std::span<const double> numbers, FeatureBlock& block) const {
    const std::uint32_t first = setup_.features.listed;
    std::array<std::span<FeatureEntry>, kSplineLevels + 1> lanes;
    for (std::span<FeatureEntry>& lane : lanes) lane = block.add_lane(first);

    for (std::size_t row = 0; row < numbers.size(); ++row) {
      const double number = std::isnan(numbers[row]) ? column_.scale.mean : numbers[row];
      const auto terms = evaluate_spline_basis(column_.knots, number);
      for (std::size_t i = 0; i < terms.size(); ++i) {
        lanes[i][row] = {first + terms[i].index, terms[i].value};
      }
    }
  }

  /// Reports the `numbers` that lie far outside the training range.
  void count_novel(std::span<const double> numbers, ColumnInput& input) const {
    const auto count_as = [&](Occurrences UnexpectedValues::*counter) {
      return count_far_numbers(numbers, *column_.scale.range, /*min_width=*/0.0, counter, input);
    };
    const bool has_novel_values = count_as(&UnexpectedValues::novel);
    if (has_novel_values && !column_.knots.empty()) count_as(&UnexpectedValues::clamped_outliers);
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
                is_sorted_and_unique(knots) && std::isfinite(knots.back() - knots.front()));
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

// Each knot, and each end of the range, gets the height of the curve there,
// including the linear term.
std::vector<ScoreLine> NumericColumn::list_score_lines(const ColumnFeatures& first) const {
  if (knots.empty()) return {};
  std::set<double> corners(knots.begin(), knots.end());
  if (scale.range) corners.insert({scale.range->min, scale.range->max});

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
  return {describe_values(name, invalid, stats.rows, "are not numbers and count as missing")};
}

std::string NumericColumn::describe_novel(const std::string& name, const ColumnStats& stats) const {
  const Occurrences& novel = stats.unexpected.novel;
  const std::string problem = fmt::format("are far outside the training range of {:.7g} to {:.7g}",
                                          scale.range->min, scale.range->max);
  return describe_values(name, novel, stats.rows, problem) +
         (knots.empty() ? "" : "; they are clamped, so the curve does not continue");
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
