#include "sgd/input/table/columns/shrunk_unit.hpp"

#include <cmath>
#include <cstddef>
#include <cstdint>

namespace hogwild::sgd {
namespace {

/// Returns the number below which a positive value counts as small, or at most 0 if none does.
double find_small_limit(const NumberScale& scale, NumberRange range) {
  // A column that starts near 0 has no minimum to fall below, so its mean serves instead. The
  // factor lies below 60, to catch minutes that have become hours. Small values are normal in a
  // very skewed column, whose mean is not far from 0. At 1.05 deviations, Cantelli's inequality
  // still ensures that fewer than half of the training values are small.
  constexpr double kMinShrinkFactor = 40.0;
  constexpr double kMinDeviationsFromZero = 1.05;
  const bool is_far_from_zero = scale.mean >= kMinDeviationsFromZero * scale.deviation;

  const double below_minimum = range.min / 2;
  const double below_mean = is_far_from_zero ? scale.mean / kMinShrinkFactor : 0.0;
  return range.width() > 0.0 ? std::fmax(below_minimum, below_mean) : 0.0;
}

}  // namespace

void count_small_numbers(std::span<const double> numbers, const NumberScale& scale,
                         ColumnInput& input) {
  const NumberRange range = scale.range.value_or(NumberRange());
  const double limit = find_small_limit(scale, range);
  if (limit <= 0.0) return;

  for (std::size_t row = 0; row < numbers.size(); ++row) {
    const double number = numbers[row];
    const bool is_small = number < limit && number > 0.0;
    if (!is_small) continue;

    // A division leaves fractions. Small whole numbers are rather a segment, such as new customers.
    const bool is_known_count = number >= range.min && number == std::floor(number);
    if (!is_known_count) input.count(&UnexpectedValues::small, row);
  }
}

bool has_shrunk(const NumberScale& scale, const ColumnStats& stats) {
  // Within the training range, a few small numbers can be chance.
  constexpr std::uint64_t kMinCountWithinRange = 20;
  const std::uint64_t count = stats.unexpected.small.count;
  if (2 * count <= stats.rows) return false;
  return count >= kMinCountWithinRange || are_small_numbers_outside(scale);
}

bool are_small_numbers_outside(const NumberScale& scale) {
  const NumberRange range = scale.range.value_or(NumberRange());
  return find_small_limit(scale, range) <= range.min;
}

}  // namespace hogwild::sgd
