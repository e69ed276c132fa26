#include "sgd/input/table/columns/numeric_column.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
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

using SplineTerms = std::array<SplineTerm, kSplineLevels + 1>;

/// Continues the curve of a column beyond its training range.
class CurveExtension {
 public:
  /// REQUIRES: `column` has knots and a range, and outlives this object.
  explicit CurveExtension(const NumericColumn& column) : column_(column) {
    // With evenly spaced knots, four eighths are the half width that limits every curve. Where the
    // knots are dense, the curve may be steep, and is continued for less.
    constexpr std::size_t kSegmentsPerStretch = 8;
    constexpr double kMaxStretches = 4.0;
    if (!column.follows_ends) return;

    const std::size_t segments = column.knots.size() - 1;
    const std::size_t outer = (segments + kSegmentsPerStretch - 1) / kSegmentsPerStretch;
    anchors_ = {range_.clamp(column.knots[outer]), range_.clamp(column.knots[segments - outer])};
    reach_.min = std::max(reach_.min, range_.min - kMaxStretches * (anchors_.min - range_.min));
    reach_.max = std::min(reach_.max, range_.max + kMaxStretches * (range_.max - anchors_.max));
  }

  [[nodiscard]] NumberRange range() const { return range_; }
  /// Returns the numbers that the curve follows. It is flat beyond them.
  [[nodiscard]] NumberRange reach() const { return reach_; }

  /// Returns the basis functions at `number`. Together with the linear term, they continue a line.
  /// REQUIRES: `number` lies within reach().
  [[nodiscard]] SplineTerms evaluate(double number) const {
    SplineTerms terms = evaluate_spline_basis(column_.knots, number);
    if (!range_.excludes(number) || range_.width() == 0.0) return terms;

    const double end = range_.clamp(number);
    if (!column_.follows_ends) {
      terms[0].value += static_cast<float>(double{kSplineRise} * (number - end) / range_.width());
      return terms;
    }

    // The line through the anchor a and the end e is f(e) + t·(f(e) − f(a)). At the end, only
    // basis function 0 differs from 0.
    const double anchor = number < end ? anchors_.min : anchors_.max;
    if (anchor == end) return terms;
    const double stretches = (number - end) / (end - anchor);
    SplineTerms continued = evaluate_spline_basis(column_.knots, anchor);
    for (SplineTerm& term : continued) term.value *= static_cast<float>(-stretches);
    continued[0].value += static_cast<float>(1.0 + stretches) * terms[0].value;
    return continued;
  }

 private:
  const NumericColumn& column_;
  NumberRange range_ = *column_.scale.range;
  NumberRange reach_ = range_.widen(range_.width() / 2.0);
  NumberRange anchors_ = range_;  ///< The inner ends of the two stretches that give the slopes.
};

/// Returns the features that `column` gives to `number`, or to a missing value.
ColumnPoint make_number_point(const NumericColumn& column, const ColumnFeatures& first,
                              std::optional<double> number) {
  ColumnPoint point = column.scale.make_point(first, number);
  if (column.knots.empty()) return point;

  const SplineTerms terms =
      number && column.scale.range
          ? CurveExtension(column).evaluate(*number)
          : evaluate_spline_basis(column.knots, number.value_or(column.scale.mean));
  for (const auto [index, value] : terms) point.features.push_back({first.listed + index, value});
  return point;
}

/// Returns the name of the decimal mark that the rejected `text` should have used, or an empty
/// string if `text` is no number with either mark.
std::string_view name_expected_mark(const NumericColumn& column, std::string_view text) {
  if (column.parse(text, ',')) return "decimal point";
  return column.parse(text, '.') ? "decimal comma" : "";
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
    std::optional<CurveExtension> extension;
    std::optional<NumberRange> levels;
    if (has_curve && is_predicted) {
      extension.emplace(column_);
      levels = extension->range();
      numbers = clamp(numbers, extension->reach(), input);
    }

    column_.scale.encode(numbers, setup_, expected_, input, block, levels);
    if (has_curve) add_curve(numbers, extension, block);
  }

  void observe(ColumnInput& input, FeatureBlock& /*block*/, ColumnValues& values) const override {
    const std::span<const double> numbers = read(input);
    if (setup_.collects_numbers) input.collect(numbers, values);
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
    if (column_.is_duration || !column_.unit.empty()) {
      std::ranges::fill(numbers, kMissingNumber);
    } else {
      parse_short_decimals(texts, separator, numbers);
    }

    // Parse the texts of all other forms.
    for (std::size_t row = 0; row < texts.size(); ++row) {
      const std::string_view text = texts[row];
      const bool is_unread = std::isnan(numbers[row]);
      const bool has_text = !text.empty();
      if (!(is_unread & has_text)) continue;  // Separate branches would mispredict empty fields.

      const auto number = column_.parse(text, separator);
      numbers[row] = number.value_or(kMissingNumber);
      if (!number && !input.check_missing(text)) reject(input, row, text);
    }
    return numbers;
  }

  /// Reports the `text` in `row`, which is neither a number nor a missing value.
  void reject(ColumnInput& input, std::size_t row, std::string_view text) const {
    const std::string_view mark = name_expected_mark(column_, text);
    if (mark.empty()) {
      column_.scale.reject(input, row, describe_value_type(text), expected_);
      return;
    }

    NumberScale::Expectation expected = expected_;
    expected.value += fmt::format(" with a {},", mark);
    column_.scale.reject(input, row, describe_value_type(text), expected);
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
  /// Without an `extension`, the basis functions are flat beyond the knots.
  void add_curve(std::span<const double> numbers, const std::optional<CurveExtension>& extension,
                 FeatureBlock& block) const {
    const std::uint32_t first = setup_.features.listed;
    std::array<std::span<FeatureEntry>, kSplineLevels + 1> lanes;
    for (std::span<FeatureEntry>& lane : lanes) lane = block.add_lane(first);

    for (std::size_t row = 0; row < numbers.size(); ++row) {
      const double number = std::isnan(numbers[row]) ? column_.scale.mean : numbers[row];
      const bool is_continued = extension && std::isfinite(numbers[row]);
      const SplineTerms terms =
          is_continued ? extension->evaluate(number) : evaluate_spline_basis(column_.knots, number);
      for (std::size_t i = 0; i < terms.size(); ++i) {
        lanes[i][row] = {first + terms[i].index, terms[i].value};
      }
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

    const NumberRange followed =
        CurveExtension(column_).reach().widen(kReportedClampWidths * range.width());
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
  follows_ends = sample.quantiles.size() >= kMinKnots;
  if (!follows_ends) return;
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
  if (archive.is_reading() || follows_ends) archive.field("follows_ends", follows_ends);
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
    const NumberRange reach = CurveExtension(*this).reach();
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

  std::string note =
      describe_values(name, invalid, stats.rows, "are not numbers and are treated as missing");
  const std::string_view mark = name_expected_mark(*this, invalid.value);
  if (!mark.empty()) note += fmt::format("; write numbers with a {}", mark);
  return {note};
}

std::string NumericColumn::describe_novel(const std::string& name, const ColumnStats& stats) const {
  const std::string problem = fmt::format("are far outside the training range of {:.7g} to {:.7g}",
                                          scale.range->min, scale.range->max);
  const std::string values =
      describe_values(name, stats.unexpected.out_of_reach(), stats.rows, problem);
  if (knots.empty()) return values;

  const NumberRange reach = CurveExtension(*this).reach();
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
