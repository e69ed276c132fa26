#include "sgd/base/decimal.hpp"

#include <fast_float/fast_float.h>

#include <cmath>

namespace hogwild::sgd {

Decimal read_general_decimal(const char* text, const char* end) {
  const Decimal not_a_number{.end = text, .state = DecimalState::kNotANumber};

  // Skip the sign, because fast_float rejects '+'. Requiring a digit or a point then excludes "inf"
  // and "nan".
  const char* const digits = *text == '-' || *text == '+' ? text + 1 : text;
  if (!is_digit(*digits) && *digits != '.') return not_a_number;

  float magnitude = 0.0F;
  const auto [after, error] = fast_float::from_chars(digits, end, magnitude);
  if (error == std::errc::invalid_argument) return not_a_number;

  // Only some versions of fast_float report a range error, but all store infinity or zero.
  if (std::isinf(magnitude)) return {.end = after, .state = DecimalState::kTooLarge};
  return {.end = after, .value = *text == '-' ? -magnitude : magnitude};
}

float round_to_six_digits(float value) {
  if (value >= 1.1e-5F && value <= 1.0F) {
    // Find the power of ten that moves six digits in front of the decimal point.
    std::uint32_t power = 5;
    while (double{value} * double{kPowerOfTen[power]} < 1e5) ++power;
    const double scaled = double{value} * double{kPowerOfTen[power]};
    return static_cast<float>(std::nearbyint(scaled)) / kPowerOfTen[power];
  }

  return parse_number<float>(format_number(value, std::chars_format::general, 6)).value_or(value);
}

}  // namespace hogwild::sgd
