#include "sgd/learn/rule/finite.hpp"

#include <bit>
#include <cstdint>
#include <limits>

namespace hogwild::sgd {
namespace {

// Infinity and NaN have an exponent of all ones. Adding 1 to such an exponent, and to no other,
// carries into the sign bit.
template <class Bits, class Number>
bool have_finite_exponents(std::span<const Number> values) {
  constexpr auto kExponentMask = std::bit_cast<Bits>(std::numeric_limits<Number>::infinity());
  constexpr auto kExponentOne = std::bit_cast<Bits>(std::numeric_limits<Number>::min());
  constexpr auto kSignBit = std::bit_cast<Bits>(Number{-0.0});

  Bits carries = 0;
  for (const Number value : values) {
    carries |= (std::bit_cast<Bits>(value) & kExponentMask) + kExponentOne;
  }
  return (carries & kSignBit) == 0;
}

}  // namespace

bool are_finite(std::span<const float> values) {
  return have_finite_exponents<std::uint32_t>(values);
}

bool are_finite(std::span<const double> values) {
  return have_finite_exponents<std::uint64_t>(values);
}

}  // namespace hogwild::sgd
