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

}  // namespace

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
  archive.check(placeholders.size() <= 2 * ExtremeValues::kPerEnd);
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
  for (const double placeholder : placeholders) {
    const std::span<double> hidden = input.make_numbers();  // It may be `numbers` itself.
    for (std::size_t row = 0; row < numbers.size(); ++row) {
      hidden[row] = numbers[row] == placeholder ? kMissingNumber : numbers[row];
    }
    numbers = hidden;
  }
  return numbers;
}

// Gives each row two features: the standardized number, and an indicator that it is missing (NaN).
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

  if (setup.is_crossed) {
    const std::span<CrossValue> crossed = block.add_cross_values(setup.index);
    for (std::size_t row = 0; row < numbers.size(); ++row) {
      crossed[row] = {levels ? levels->clamp(numbers[row]) : numbers[row], values[row].value};
    }
  }
  if (irregular == 0 && !is_sparse) return;

  // Add the indicators of missing values, and report the huge numbers. If a model predicts whose
  // training had no missing value in this column, also count the missing values for a warning.
  const bool is_missing_unseen = !is_sparse && setup.is_unseen(setup.features.missing);
  const float lowering = is_sparse ? 1.0F : 0.0F;
  const std::span<FeatureEntry> missing = block.add_lane(setup.features.missing);
  for (std::size_t row = 0; row < numbers.size(); ++row) {
    missing[row] = {setup.features.missing, (std::isnan(numbers[row]) ? 1.0F : 0.0F) - lowering};
    if (is_missing_unseen && std::isnan(numbers[row])) {
      input.count(&UnexpectedValues::novel_missing, row);
    }

    // A huge number is not an error while fitting, because the fitter then corrects the scale and
    // converts the rows again.
    const bool is_huge = std::abs(scale.standardize(numbers[row])) > kMaxStandardized;
    if (is_huge && input.use() != TableUse::kFit) {
      input.fail(row, expected.format_invalid(input.format_text(row)));
    }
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
