#include "sgd/base/decimal.hpp"

#include <fast_float/fast_float.h>

#include <cmath>

namespace hogwild::sgd {
namespace {

constexpr double kPowerDouble[] = {1e0, 1e1, 1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                   1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15};

}  // namespace

Decimal read_general_decimal(const char* text, const char* end) {
  const Decimal none{.end = text, .state = DecimalState::kNotANumber};
  const char* const digits = *text == '-' || *text == '+' ? text + 1 : text;
  if (!is_digit(*digits) && *digits != '.') return none;
  float magnitude = 0.0F;
  const auto [after, error] = fast_float::from_chars(digits, end, magnitude);
  if (error == std::errc::invalid_argument) return none;
  // Only some versions of fast_float report a range error, but all store infinity or zero.
  if (std::isinf(magnitude)) return {.end = after, .state = DecimalState::kTooLarge};
  return {.end = after, .value = *text == '-' ? -magnitude : magnitude};
}

float round_to_six_digits(float value) {
  if (value >= 1.1e-5F && value <= 1.0F) {
    double scaled = static_cast<double>(value) * 1e5;
    std::uint32_t power = 5;
    while (scaled < 1e5) {
      ++power;
      scaled = static_cast<double>(value) * kPowerDouble[power];
    }
    return static_cast<float>(std::nearbyint(scaled)) / kPowerOfTen[power];
  }
  return parse_number<float>(format_number(value, std::chars_format::general, 6)).value_or(value);
}

}  // namespace hogwild::sgd
