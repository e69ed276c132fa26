#include "sgd/base/decimal.hpp"

#include <cmath>
#include <cstdlib>

namespace hogwild::sgd {
namespace {

constexpr double kPowerDouble[] = {1e0, 1e1, 1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                   1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15};
constexpr std::uint32_t kPowerInteger[] = {1,       10,        100,        1'000,      10'000,
                                           100'000, 1'000'000, 10'000'000, 100'000'000};

}  // namespace

Decimal read_decimal_slow(const char* text, const char* end) {
  const Decimal none{.end = text, .state = DecimalState::kNotANumber};
  const char* const digits = *text == '-' || *text == '+' ? text + 1 : text;
  if (!is_digit(*digits) && *digits != '.') return none;
  float magnitude = 0.0F;
  const auto [after, error] = std::from_chars(digits, end, magnitude);
  if (error == std::errc::invalid_argument) return none;
  // std::from_chars reports overflow and underflow with the same error.
  if (error != std::errc{} && std::strtod(std::string(digits, after).c_str(), nullptr) > 1.0) {
    return {.end = after, .state = DecimalState::kTooLarge};
  }
  return {.end = after, .value = *text == '-' ? -magnitude : magnitude};
}

Decimal read_plain_decimal(const char* text, const char* end) {
  const char* at = text;
  const bool is_negative = *at == '-';
  at += is_negative || *at == '+' ? 1 : 0;
  std::uint64_t mantissa = 0;
  const auto take_digits = [&] {
    const DigitRun run = read_digits(at);
    at += run.count;
    mantissa = mantissa * kPowerInteger[run.count] + (run.count == 0 ? 0 : run.value);
    return run.count;
  };
  const std::uint32_t integer_digits = take_digits();
  std::uint32_t scale = 0;
  if (*at == '.') {
    ++at;
    scale = take_digits();
    if (scale == 8) scale += take_digits();
  }
  const bool is_plain =
      integer_digits < 8 && scale < 16 && integer_digits + scale > 0 && *at != 'e' && *at != 'E';
  // With more than 19 digits the mantissa has overflowed.
  if (!is_plain || integer_digits + scale > 19 || mantissa >> 53U != 0)
    return read_decimal_slow(text, end);
  const double quotient =
      static_cast<double>(static_cast<std::int64_t>(mantissa)) / kPowerDouble[scale];
  constexpr std::uint64_t kHalfway = std::uint64_t{1} << 28U;  // in the 29 bits that a float drops
  if (std::bit_cast<std::uint64_t>(quotient) % (2 * kHalfway) == kHalfway)
    return read_decimal_slow(text, end);
  return {.end = at, .value = static_cast<float>(is_negative ? -quotient : quotient)};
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
