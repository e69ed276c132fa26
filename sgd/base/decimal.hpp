#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>

namespace hogwild::sgd {

static_assert(std::endian::native == std::endian::little, "digits are read as little-endian words");

[[nodiscard]] constexpr bool is_digit(char c) { return c >= '0' && c <= '9'; }

/// Lookup table of the bytes that end an svmlight token: whitespace, '#' and the zero byte.
inline constexpr std::array<bool, 256> kEndsToken = [] {
  std::array<bool, 256> ends{};
  for (const char c : std::string_view(" \t\r\n#\0", 6)) ends[static_cast<unsigned char>(c)] = true;
  return ends;
}();

/// Returns true if `c` ends a token of svmlight text: whitespace, '#' or a zero byte.
[[nodiscard]] constexpr bool ends_token(char c) {
  return kEndsToken[static_cast<unsigned char>(c)];
}

/// Loads 8 characters into a word, one per byte. A digit becomes its value (0 to 9), and any other
/// character becomes 10 or more.
[[nodiscard, gnu::always_inline]] inline std::uint64_t load_digits(const char* text) {
  std::uint64_t word = 0;
  std::memcpy(&word, text, sizeof word);
  return word ^ 0x3030303030303030U;  // 0x30 is '0'
}

/// Given a word from load_digits(), returns a mask in which the top bit of each non-digit byte is
/// set. The mask is accurate only up to the first non-digit, because a carry may propagate into
/// later bytes.
[[nodiscard]] constexpr std::uint64_t non_digit_mask(std::uint64_t digits) {
  // Adding 0x76 = 128 − 10 sets the top bit of a byte that is 10 or more.
  return (digits | (digits + 0x7676767676767676U)) & 0x8080808080808080U;
}

/// Returns the value of the eight-digit decimal number in a load_digits() word.
[[nodiscard]] constexpr std::uint32_t combine_digits(std::uint64_t digits) {
  // Combine adjacent digits, so that bytes 0, 2, 4 and 6 hold the two-digit numbers a, b, c and d.
  digits = digits * 10U + (digits >> 8U);

  // The result is 10⁶·a + 10⁴·b + 10²·c + d. The factors are 10⁶·2³² + 10² and 10⁴·2³² + 1, so the
  // upper halves of the two products are 10⁶·a + 10²·c and 10⁴·b + d.
  const std::uint64_t low = (digits & 0x000000ff000000ffU) * 0x000f424000000064U;
  const std::uint64_t high = ((digits >> 16U) & 0x000000ff000000ffU) * 0x0000271000000001U;
  return static_cast<std::uint32_t>((low + high) >> 32U);
}

/// A run of up to eight decimal digits, as parsed by read_digits().
struct DigitRun {
  std::uint32_t value = 0;  ///< the digits as an integer; undefined if count is 0
  std::uint32_t count = 0;  ///< the number of digits, 0 to 8; if 8, more may follow
};

/// Parses up to eight leading digits of `text` without branching, in about 25 instructions.
/// REQUIRES: 8 bytes are readable at `text`.
[[nodiscard, gnu::always_inline]] inline DigitRun read_digits(const char* text) {
  const std::uint64_t digits = load_digits(text);
  // The mask 0x78 rounds the bit position of the first non-digit down to whole bytes.
  const auto digit_bits =
      static_cast<std::uint32_t>(std::countr_zero(non_digit_mask(digits))) & 0x78U;

  // Shifting by 64 − digit_bits removes the text after the digits, and adds leading zeros.
  const std::uint64_t padded = digits << ((0U - digit_bits) & 63U);
  return {.value = combine_digits(padded), .count = digit_bits / 8U};
}

/// Parses exactly `count` digits at `text`. Returns 0 if any of these characters is not a digit.
/// Because the length is known, the CPU can start on the following text without waiting for the
/// digits to be counted.
/// REQUIRES: 8 bytes are readable at `text`; 1 <= count <= 8.
[[nodiscard, gnu::always_inline]] inline std::uint32_t read_digits(const char* text,
                                                                   std::uint32_t count) {
  const std::uint64_t digits = load_digits(text) << (64U - 8U * count);
  return non_digit_mask(digits) == 0 ? combine_digits(digits) : 0;
}

/// The outcome of parsing a float with read_decimal().
enum class DecimalState : std::uint8_t { kOk, kNotANumber, kTooLarge };

/// The result of parsing a float from the start of a text.
struct Decimal {
  /// Points just past the parsed number, or to the start of the text if there is no number.
  const char* end = nullptr;
  float value = 0.0F;  ///< the nearest float; valid if state is kOk
  DecimalState state = DecimalState::kOk;
};

/// Parses a float at `text` with fast_float. read_decimal() calls it for the less common forms.
///
/// Accepts [+|-] digits [. digits] [e[+|-]digits], and also ".5" and "1.". Rounds to nearest, ties
/// to even. Underflow gives 0, overflow gives kTooLarge, and "inf" and "nan" give kNotANumber.
/// REQUIRES: text <= end; 24 readable non-digit bytes follow `end`.
[[nodiscard]] Decimal read_general_decimal(const char* text, const char* end);

/// The powers of ten that a float represents exactly, indexed by exponent.
inline constexpr float kPowerOfTen[] = {1e0F, 1e1F, 1e2F, 1e3F, 1e4F, 1e5F,
                                        1e6F, 1e7F, 1e8F, 1e9F, 1e10F};

/// Parses the decimal number at the start of [text, end) and returns the nearest float.
///
/// Accepts [+|-] digits [. digits] [e[+|-]digits], and also ".5" and "1.". The result's state
/// reports an overflow or a missing number. The common forms "7" and "0.123456" take 1 to 4 ns.
/// These fast paths are exact, because both the digits (an integer below 2²⁴) and the power of ten
/// are exactly representable as floats, so the quotient is rounded only once.
/// REQUIRES: text <= end; 24 readable non-digit bytes follow `end`, as in a TextBuffer.
[[nodiscard, gnu::always_inline]] inline Decimal read_decimal(const char* text, const char* end) {
  if (text[1] == '.' && is_digit(text[0])) {
    // Fast path for one digit followed by a fractional part, such as "1.25" = 125 / 10².
    const DigitRun fraction = read_digits(text + 2);
    const char* const after = text + 2 + fraction.count;
    const float power = kPowerOfTen[fraction.count];
    const float mantissa = static_cast<float>(text[0] - '0') * power +
                           static_cast<float>(static_cast<std::int32_t>(fraction.value));
    if (fraction.count != 0 && mantissa < 0x1p24F && ends_token(*after)) {
      return {.end = after, .value = mantissa / power};
    }
  } else if (is_digit(text[0]) && ends_token(text[1])) {
    // A single digit.
    return {.end = text + 1, .value = static_cast<float>(text[0] - '0')};
  }

  return read_general_decimal(text, end);
}

/// Rounds `value` to six significant digits, exactly as printing it with %g and parsing it would.
///
/// Values in [1.1e-5, 1] take a fast path that avoids the conversion to text. The value is
/// multiplied by 10^k so that it has six integer digits. This product is exact in a double (24 + 24
/// bits). It is rounded to an integer, ties to even, and then divided by 10^k in float, which
/// rounds only once.
[[nodiscard]] float round_to_six_digits(float value);

/// Appends the shortest text that parses back to `number`. `format` is passed to std::to_chars.
template <class Number, class... Format>
void append_number(Number number, std::string& out, Format... format) {
  char digits[sizeof "-2.2250738585072014e-308"];
  out.append(digits, std::to_chars(digits, std::end(digits), number, format...).ptr);
}

/// Returns the shortest text that parses back to `number`. `format` is passed to std::to_chars.
template <class Number, class... Format>
[[nodiscard]] std::string format_number(Number number, Format... format) {
  std::string text;
  append_number(number, text, format...);
  return text;
}

/// Parses `text` with std::from_chars. Returns nullopt unless the entire text is a single number
/// that fits in the type.
template <class Number>
[[nodiscard]] std::optional<Number> parse_number(std::string_view text) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace hogwild::sgd
