#include "sgd/input/table/columns/number_scale.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sgd/base/text_buffer.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

void archive_range(Archive& archive, NumberRange& range) {
  archive.field("min", range.min);
  archive.field("max", range.max);
  archive.check(range.min <= range.max);
}

/// Adds the indicators of the `placeholders` that hide_placeholders() has found. `missing` is the
/// column's indicator of a missing value, which they follow.
void add_placeholder_indicators(std::span<const std::uint8_t> placeholders, std::uint32_t missing,
                                FeatureBlock& block) {
  const std::span<FeatureEntry> lane = block.add_lane(missing);
  for (std::size_t row = 0; row < placeholders.size(); ++row) {
    lane[row] = {missing + placeholders[row], placeholders[row] > 0 ? 1.0F : 0.0F};
  }
}

}  // namespace

std::size_t NumberScale::find_placeholder(double number) const {
  // File formats differ in their precision, so either side may have been rounded to a float.
  for (std::size_t i = 0; i < placeholders.size(); ++i) {
    const double each = placeholders[i];
    if (number == each || number == static_cast<float>(each) ||
        static_cast<float>(number) == each) {
      return i + 1;
    }
  }
  return 0;
}

bool NumberScale::is_far_off(const NumberStats& numbers, double centre) const {
  // A sample may misjudge the scale of a column by this factor. The learner corrects the rest.
  constexpr double kMaxScaleError = 16.0;
  return std::hypot(numbers.deviation(), centre - mean) > kMaxScaleError * deviation;
}

void NumberScale::fit(const NumberStats& numbers, double centre) {
  mean = centre;
  deviation = numbers.deviation();
  // A constant column that is not centred is scaled to ±1.
  if (deviation == 0.0) deviation = std::abs(numbers.mean - centre);
}

void NumberScale::record(const ColumnStats& stats, bool is_complete) {
  has_mixed_types = stats.unexpected.other_type.count > 0;
  is_lenient |= stats.unexpected.misfits > 0 || !is_complete;
  if (stats.numbers.count > 0) range = stats.numbers.range;
}

void NumberScale::archive(Archive& archive) {
  archive.field("mean", mean);
  archive.field("deviation", deviation);
  archive.check(deviation >= 0.0);
  archive.field("is_lenient", is_lenient);
  archive.field("has_mixed_types", has_mixed_types);
  if (archive.is_reading() || is_sparse) archive.field("is_sparse", is_sparse);
  if (archive.is_reading() || !placeholders.empty()) archive.field("placeholders", placeholders);
  archive.check(placeholders.size() <= kMaxPlaceholders);
  if (archive.is_reading() || placeholder_indicators > 0) {
    archive.field("placeholder_indicators", placeholder_indicators);
  }
  archive.check(placeholder_indicators <= placeholders.size());
  archive.field("range", range, archive_range);
}

std::string NumberScale::Expectation::format_invalid(std::string_view text) const {
  return fmt::format(R"(found {} in the {} column "{}"; expected {} or an empty field)",
                     quote_value(text), kind, column, value);
}

void NumberScale::check_other_type(ColumnInput& input, std::size_t row, const std::string& found,
                                   const Expectation& expected) const {
  // Mixed types are also tolerated with --split, whose recipe has seen only a sample, and in a
  // constant column, from which the model has learnt nothing.
  const bool is_constant = deviation == 0.0 && (!range || range->min == range->max);
  const bool may_mix = has_mixed_types || input.use() == TableUse::kTrainShare || is_constant;
  if (input.use() == TableUse::kFit || (is_lenient && may_mix)) return;

  const std::string text = quote_value(input.format_text(row), /*max_length=*/80);
  input.fail(
      row, fmt::format(R"(found {} in the column "{}", which is {}; expected {}, as in training. )"
                       "Use {} or an empty field",
                       text, expected.column, found, expected.type, expected.value));
}

void NumberScale::reject(ColumnInput& input, std::size_t row, const std::string& found,
                         const Expectation& expected) const {
  if (!found.empty() && found != expected.type) {
    check_other_type(input, row, found, expected);
    input.count(&UnexpectedValues::other_type, row);
  }
  if (!is_lenient && input.use() != TableUse::kFit) {
    input.fail(row, expected.format_invalid(input.format_text(row)));
  }
  input.count_misfit(&UnexpectedValues::invalid, row);
}

std::span<const double> NumberScale::hide_placeholders(std::span<const double> numbers,
                                                       ColumnInput& input) const {
  input.measure_extremes(numbers);
  if (placeholders.empty()) return numbers;

  const std::span<double> hidden = input.make_numbers();  // It may be `numbers` itself.
  const std::span<std::uint8_t> indicators = input.make_placeholders();
  for (std::size_t row = 0; row < numbers.size(); ++row) {
    const std::size_t position = find_placeholder(numbers[row]);
    hidden[row] = position > 0 ? kMissingNumber : numbers[row];
    indicators[row] = static_cast<std::uint8_t>(position <= placeholder_indicators ? position : 0);
  }
  return hidden;
}

// Gives each row the standardized number, or else an indicator of a missing value or a placeholder.
// Each feature is written to a lane of `block`, which is an array with one entry per row.
void NumberScale::encode(std::span<const double> numbers, const EncoderSetup& setup,
                         const Expectation& expected, ColumnInput& input, FeatureBlock& block,
                         std::optional<NumberRange> levels) const {
  // A larger standardized value is an error, so that sums and products still fit in a float.
  constexpr double kMaxStandardized = 1e18;

  // Add the standardized values. Missing and huge numbers are irregular, and get the value 0.
  const std::span<FeatureEntry> values = block.add_lane(setup.features.value);
  // A local copy cannot alias the lane, so it stays in registers.
  const NumberScale scale{.mean = mean, .deviation = deviation};
  const std::uint32_t feature = setup.features.value;
  std::uint64_t irregular = 0;
  for (std::size_t row = 0; row < numbers.size(); ++row) {
    const double standardized = scale.standardize(numbers[row]);
    const bool is_regular = std::abs(standardized) <= kMaxStandardized;
    values[row] = {feature, static_cast<float>(is_regular ? standardized : 0.0)};
    irregular += is_regular ? 0U : 1U;
  }

  const std::span<const std::uint8_t> indicators = input.placeholders();
  if (setup.is_crossed) {
    const std::span<CrossValue> crossed = block.add_cross_values(setup.index);
    for (std::size_t row = 0; row < numbers.size(); ++row) {
      crossed[row] = {levels ? levels->clamp(numbers[row]) : numbers[row], values[row].value};
      if (!indicators.empty()) crossed[row].placeholder = indicators[row];
    }
  }
  if (irregular == 0 && !is_sparse) return;

  // Add the indicators of missing values, and report the huge numbers. If a model predicts whose
  // training had no missing value in this column, also count the missing values for a warning.
  const bool is_missing_unseen = !is_sparse && setup.is_unseen(setup.features.missing);
  const float lowering = is_sparse ? 1.0F : 0.0F;
  const std::span<FeatureEntry> missing = block.add_lane(setup.features.missing);
  for (std::size_t row = 0; row < numbers.size(); ++row) {
    const bool is_missing =
        std::isnan(numbers[row]) && (indicators.empty() || indicators[row] == 0);
    missing[row] = {setup.features.missing, (is_missing ? 1.0F : 0.0F) - lowering};
    if (is_missing_unseen && is_missing) input.count(&UnexpectedValues::novel_missing, row);

    // A huge number is not an error while fitting, because the fitter then corrects the scale and
    // converts the rows again.
    const bool is_huge = std::abs(scale.standardize(numbers[row])) > kMaxStandardized;
    if (is_huge && input.use() != TableUse::kFit) {
      input.fail(row, expected.format_invalid(input.format_text(row)));
    }
  }
  if (placeholder_indicators > 0) {
    add_placeholder_indicators(indicators, setup.features.missing, block);
  }
}

bool count_outside(std::span<const double> numbers, NumberRange range,
                   Occurrences UnexpectedValues::* counter, ColumnInput& input) {
  if (range.width() == 0.0) return false;

  bool has_any = false;
  for (std::size_t row = 0; row < numbers.size(); ++row) {
    if (range.excludes(numbers[row])) {
      input.count(counter, row);
      has_any = true;
    }
  }
  return has_any;
}

}  // namespace hogwild::sgd
