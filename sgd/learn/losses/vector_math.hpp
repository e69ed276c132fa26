#pragma once

// The exponential, the logarithm and two reductions, written so that compilers vectorize them.
//
// A call to libm prevents vectorization, and the last bit of its result varies between libraries.
// These functions use no branches or lookup tables. Each is accurate to two units in the last
// place.
// Source: the argument reductions of Cody and Waite (1980), followed by Taylor series.

#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <numbers>
#include <type_traits>

namespace hogwild::sgd::vector_math {

/// Floating-point constants used by the functions below, for float or double.
template <std::floating_point T>
struct Format {
  static constexpr bool kIsFloat = std::is_same_v<T, float>;
  using Bits = std::conditional_t<kIsFloat, std::uint32_t, std::uint64_t>;

  static constexpr int kFractionBits = std::numeric_limits<T>::digits - 1;
  static constexpr Bits kExponentBias = std::numeric_limits<T>::max_exponent - 1;
  /// In the range from this value to twice this value, consecutive floating-point numbers are
  /// exactly 1 apart.
  static constexpr T kFirstInteger = static_cast<T>(Bits{1} << kFractionBits);
  /// The constant ln 2, split into two parts so that multiplying the high part by an exponent is
  /// exact.
  static constexpr T kLn2High = static_cast<T>(0x1.63p-1);
  static constexpr T kLn2Low = static_cast<T>(-2.121944400546905827679e-4);
  /// exp() returns 0 below this argument. This keeps the squares of its results out of the
  /// subnormal range, where many CPUs are a hundred times slower.
  static constexpr T kMinExpArgument = kIsFloat ? -36 : -300;
  static constexpr int kExpDegree = kIsFloat ? 7 : 13;
  static constexpr int kLogTerms = kIsFloat ? 5 : 11;
};

/// The largest valid argument for exp_remainder().
inline constexpr double kMaxExpRemainderArgument = std::numbers::ln2 / 2;

/// Returns the sum of x^(n − kFrom)/n! over n ≥ kFrom. `kFactorial` is kFrom!.
template <int kFrom, std::uint64_t kFactorial, std::floating_point T>
[[nodiscard]] constexpr T sum_exp_series(T x) {
  constexpr auto kCoefficient = static_cast<T>(1.0 / kFactorial);
  if constexpr (kFrom == Format<T>::kExpDegree) {
    return kCoefficient;
  } else {
    return kCoefficient + x * sum_exp_series<kFrom + 1, kFactorial*(kFrom + 1)>(x);
  }
}

/// Returns e^x − 1 − x without cancellation. REQUIRES: |x| ≤ kMaxExpRemainderArgument.
template <std::floating_point T>
[[nodiscard]] constexpr T exp_remainder(T x) {
  return x * x * sum_exp_series<2, 2>(x);
}

/// Returns e^x. The result is 0 if x is less than Format::kMinExpArgument, and NaN if x is NaN.
/// REQUIRES: x is at most 88 for a float, or at most 709 for a double.
template <std::floating_point T>
[[nodiscard]] constexpr T exp(T x) {
  using F = Format<T>;
  constexpr T kRounder = F::kFirstInteger + F::kFirstInteger / 2;
  const T limited = x < F::kMinExpArgument ? F::kMinExpArgument : x;

  // x = k·ln 2 + r. The addition rounds k to an integer, and leaves it in the lowest bits.
  const T shifted = limited * std::numbers::log2e_v<T> + kRounder;
  const T k = shifted - kRounder;
  const T r = (limited - k * F::kLn2High) - k * F::kLn2Low;

  // e^x = 2^k·e^r. Shifting k into the exponent field gives 2^k.
  const auto power_of_two = std::bit_cast<T>(
      (std::bit_cast<typename F::Bits>(shifted) + F::kExponentBias) << F::kFractionBits);
  const T result = power_of_two * (1 + (r + exp_remainder(r)));
  return x < F::kMinExpArgument ? 0 : result;
}

/// Returns the sum of x^(n − kFrom)/(2n + 1) over n ≥ kFrom.
template <int kFrom, std::floating_point T>
[[nodiscard]] constexpr T sum_artanh_series(T x) {
  constexpr auto kCoefficient = static_cast<T>(1.0 / (2 * kFrom + 1));
  if constexpr (kFrom + 1 == Format<T>::kLogTerms) {
    return kCoefficient;
  } else {
    return kCoefficient + x * sum_artanh_series<kFrom + 1>(x);
  }
}

/// Returns ln x. The result is unspecified unless x is positive, finite and not subnormal.
template <std::floating_point T>
[[nodiscard]] constexpr T log(T x) {
  using F = Format<T>;
  using Bits = typename F::Bits;
  constexpr auto kRootOfHalf = std::bit_cast<Bits>(std::numbers::sqrt2_v<T> / 2);
  constexpr Bits kFractionMask = (Bits{1} << F::kFractionBits) - 1;

  // Split x = 2^k·m, where m is between √½ and √2. The addition carries into the exponent field if
  // the significand is at least √2. Writing that field into the low bits of kFirstInteger converts
  // it to T.
  const Bits bits = std::bit_cast<Bits>(x) + (std::bit_cast<Bits>(T{1}) - kRootOfHalf);
  const T k = std::bit_cast<T>((bits >> F::kFractionBits) | std::bit_cast<Bits>(F::kFirstInteger)) -
              (F::kFirstInteger + F::kExponentBias);
  const T m = std::bit_cast<T>((bits & kFractionMask) + kRootOfHalf);

  // ln x = k·ln 2 + ln m.
  const T z = (m - 1) / (m + 1);  // ln m = 2·artanh z
  const T series = 2 * z + 2 * z * (z * z) * sum_artanh_series<1>(z * z);
  return k * F::kLn2High + (series + k * F::kLn2Low);
}

/// Returns ln(1 + x). A NaN argument gives NaN. REQUIRES: x is finite and not negative.
template <std::floating_point T>
[[nodiscard]] constexpr T log1p(T x) {
  const T sum = 1 + x;
  return log(sum) + (x - (sum - 1)) / sum;  // The second term restores the digits that `sum` lost.
}

/// Reduces term(0), …, term(count − 1) with `combine`, using `result` as the initial value. Uses
/// eight independent accumulators. A loop with a single accumulator could not be vectorized,
/// because the compiler is not allowed to reorder its operations.
template <class T, class Term, class Combine>
[[nodiscard]] constexpr T reduce(std::size_t count, T result, const Term& term,
                                 const Combine& combine) {
  constexpr std::size_t kLanes = 8;
  std::size_t i = 0;
  if (count >= kLanes) {
    // Lane k combines the terms k, k + 8, k + 16, …
    T lanes[kLanes];
    for (std::size_t k = 0; k < kLanes; ++k) lanes[k] = term(k);
    for (i = kLanes; i + kLanes <= count; i += kLanes) {
#pragma GCC unroll 4  // A fully unrolled loop would be vectorized across `i`, with shuffles.
      for (std::size_t k = 0; k < kLanes; ++k) lanes[k] = combine(lanes[k], term(i + k));
    }

    // Combine the eight lanes pairwise.
    for (std::size_t k = 0; k < kLanes / 2; ++k) lanes[k] = combine(lanes[k], lanes[k + 4]);
    result = combine(result, combine(combine(lanes[0], lanes[2]), combine(lanes[1], lanes[3])));
  }

  // Fewer than eight terms remain.
  for (; i < count; ++i) result = combine(result, term(i));
  return result;
}

/// Returns the sum of term(i) for i in [0, count). The sum has the same precision as the terms.
template <class Term>
[[nodiscard]] constexpr auto sum(std::size_t count, const Term& term) {
  using T = std::remove_cvref_t<decltype(term(count))>;
  return reduce(count, T{0}, term, [](T a, T b) { return a + b; });
}

/// Returns the maximum of term(i) for i in [0, count), or −∞ if `count` is 0. NaN terms may be
/// ignored.
template <class Term>
[[nodiscard]] constexpr auto max(std::size_t count, const Term& term) {
  using T = std::remove_cvref_t<decltype(term(count))>;
  return reduce(count, -std::numeric_limits<T>::infinity(), term,
                [](T a, T b) { return a > b ? a : b; });
}

}  // namespace hogwild::sgd::vector_math
