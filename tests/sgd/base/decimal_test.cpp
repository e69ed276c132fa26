#include "sgd/base/decimal.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <iterator>
#include <random>
#include <utility>
#include <vector>

#include "sgd/base/text_buffer.hpp"
#include "tests/sgd/rows/datasets.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(decimal)

/// Returns the float nearest to `number` according to std::from_chars. Unlike that function, it
/// accepts a plus sign and turns underflow into zero.
float oracle(std::string_view number) {
  const bool is_negative = number.starts_with('-');
  if (is_negative || number.starts_with('+')) number.remove_prefix(1);
  float value = 0.0F;
  const auto result = std::from_chars(number.data(), number.data() + number.size(), value);
  if (result.ec == std::errc::result_out_of_range) value = 0.0F;
  return is_negative ? -value : value;
}

struct ParsedNumber {
  float value;
  DecimalState state;
  std::size_t length;
};

ParsedNumber parse_prefix(std::string_view number) {
  const TextBuffer text = TextBuffer::copy_of(number);
  const char* const begin = text.view().data();
  const Decimal read = read_decimal(begin, begin + number.size());
  return {read.value, read.state, static_cast<std::size_t>(read.end - begin)};
}

void check_agrees(const std::string& number) {
  const ParsedNumber read = parse_prefix(number);
  // BOOST_TEST on each of a million numbers would take longer than parsing them.
  if (read.state != DecimalState::kOk || read.length != number.size() ||
      std::bit_cast<std::uint32_t>(read.value) != std::bit_cast<std::uint32_t>(oracle(number))) {
    BOOST_ERROR("not read as the nearest float: " + number);
  }
}

BOOST_AUTO_TEST_CASE(number_is_the_nearest_float) {
  for (const std::string& number : split_words(
           "0 -0 +0 1 +1 -1 1. -1. .5 -.5 +.5 0.1 0.0739221 0.1234567 0.12345678 0.123456789 "
           "0.123456789012345 0.1234567890123456 123456789 16777216 9007199254740993 "
           "1844674.4073709551617 9.007199254740993 "
           "1234567.12345678 1e5 1E5 1e+5 1e-5 -1.5e-7 3.4028235e38 1e-45 1.17549435e-38 "
           "1.17549421e-38 0.00000000000000000000 00001.50000 0.5e1 0.5E1 0.e1 1.e2 "
           // Ties between two floats round to even, unless a distant digit breaks the tie.
           "16777217 16777219 16777217.0 16777219.0 1677721.7 8388608.5 8388609.5 "
           "8388608.50000001 8388608.4999999999999999999 "
           // Underflow gives a zero with the right sign.
           "5e-324 1e-46 -1e-400 1e-99999999999999999999 0.000001e-50 0e99999 0.0e400")) {
    check_agrees(number);
  }
  for (std::string nines = "9", zeros = "0"; nines.size() <= 24; nines += '9', zeros += '0') {
    for (const std::string& number :
         {nines, "0." + nines, "0." + zeros + "1", "1." + zeros + "1", nines + "." + nines}) {
      check_agrees(number);
    }
  }
}

BOOST_AUTO_TEST_CASE(number_next_to_halfway_is_not_rounded_twice) {
  // odd/2^25 lies halfway between two floats in [0.5, 1). Its first 15 decimals are odd·5^15/2^10.
  // If that is nearly an integer, the 15-digit decimal rounds to the halfway point as a double.
  constexpr std::uint64_t kFifteenDigits = 30'517'578'125;  // 5^15
  int found = 0;
  for (std::uint64_t odd = (1U << 24U) + 1; odd < (1U << 25U); odd += 2) {
    const std::uint64_t product = odd * kFifteenDigits;
    const std::uint64_t rest = product % 1024;
    if (rest > 3 && rest < 1021) continue;
    const std::string digits = std::to_string((product + 512) / 1024);
    if (++found % 16 == 0) check_agrees("0." + digits);
  }
  BOOST_TEST(found > 1000);
}

BOOST_AUTO_TEST_CASE(printed_floats_parse_as_with_from_chars) {
  std::mt19937_64 random(1);
  char digits[64];
  for (int i = 0; i < 200'000; ++i) {
    const auto value = std::bit_cast<float>(static_cast<std::uint32_t>(random()));
    if (!std::isfinite(value)) continue;
    const auto format = i % 3 == 0 ? std::chars_format::scientific : std::chars_format::general;
    const auto end = i % 2 == 0 ? std::to_chars(std::begin(digits), std::end(digits), value, format)
                                : std::to_chars(std::begin(digits), std::end(digits), value, format,
                                                static_cast<int>(random() % 18));
    check_agrees(std::string(std::begin(digits), end.ptr));
  }
}

BOOST_AUTO_TEST_CASE(random_digits_parse_as_with_from_chars) {
  std::mt19937_64 random(2);
  const auto digits = [&random](std::uint64_t count) {
    std::string text(count, '0');
    for (char& digit : text) digit = static_cast<char>('0' + random() % 10);
    return text;
  };
  for (int i = 0; i < 300'000; ++i) {
    std::string number = std::array{"-", "+", "", ""}[random() % 4];
    // Prefer few digits and a leading "0.", to cover all fast paths.
    number += random() % 3 == 0 ? "0" : digits(random() % 10 + 1);
    if (random() % 8 != 0) number += "." + digits(random() % 18);
    if (random() % 10 == 0) number += "e" + std::to_string(static_cast<int>(random() % 56) - 30);
    check_agrees(number);
  }
}

BOOST_AUTO_TEST_CASE(number_ends_where_its_longest_prefix_ends) {
  // The '|' marks where the number should end.
  for (std::string text : split_words(
           "1| 2;1.5|:2;1.5|.2;1|e;1|e+;0.5|e;0.5|ex;1|,2;0.1234567|x;12345678901|x;1.|e;0|x",
           ';')) {
    const std::size_t length = text.find('|');
    const ParsedNumber read = parse_prefix(text.erase(length, 1));
    BOOST_TEST((read.state == DecimalState::kOk && read.length == length), text);
  }
}

BOOST_AUTO_TEST_CASE(overflow_and_invalid_numbers_are_reported) {
  for (const std::string& number : split_words(
           "1e39 -3.5e38 1e400 1e99999999999999999999 0.0000001e46 "
           "340282366920938463463374607431768211456 1000000000000000000000000000000000000000.5")) {
    BOOST_TEST((parse_prefix(number).state == DecimalState::kTooLarge), number);
  }
  for (const std::string& text :
       split_words(";-;+;.;-.;e5;.e5;nan;inf;-inf;infinity;x;+-1;--1; 1;:;\xff", ';')) {
    const ParsedNumber read = parse_prefix(text);
    BOOST_TEST((read.state == DecimalState::kNotANumber && read.length == 0), text);
  }
}

BOOST_AUTO_TEST_CASE(value_sharing_a_prefix_with_the_previous_value_is_parsed_fully) {
  for (std::string value = "0.5"; value.size() < 24; value += '0') {
    const float number = 0.5F;
    // Each text differs from `value` by a suffix or in one digit.
    std::vector<std::string> others{value, value + "e1"};
    for (std::size_t at = 2; at < value.size(); ++at) others.emplace_back(value)[at] = '9';
    for (const std::string& other : others) {
      const RowBatch rows = parse_valid("1 1:" + value + " 2:" + other + " 3:" + value + "\n");
      BOOST_TEST((entries(rows, 0) ==
                  std::vector<std::pair<std::uint32_t, float>>{
                      {1, number}, {2, std::stof(other)}, {3, number}}),
                 other);
    }
  }
}

BOOST_AUTO_TEST_CASE(rounding_to_six_digits_matches_printing_and_parsing) {
  std::mt19937_64 random(3);
  const auto check = [](float value) {
    char digits[32];
    const auto printed =
        std::to_chars(std::begin(digits), std::end(digits), value, std::chars_format::general, 6);
    const float expected = oracle({std::begin(digits), printed.ptr});
    if (std::bit_cast<std::uint32_t>(round_to_six_digits(value)) !=
        std::bit_cast<std::uint32_t>(expected)) {
      BOOST_ERROR(value);
    }
  };
  for (int i = 0; i < 300'000; ++i) {
    // All magnitudes of interest, and values close to a rounding step.
    const float value = std::ldexp(static_cast<float>(random() >> 40U) * 0x1p-24F,
                                   -static_cast<int>(random() % 20));
    check(value);
    check(std::nextafter(round_to_six_digits(value) + 5e-7F, 0.0F));
  }
  // Exact ties at six digits: odd multiples of 2^-7 below 1, and of 2^-8 below 0.1.
  for (int odd = 1; odd < 256; odd += 2) {
    check(std::ldexp(static_cast<float>(odd), -7));
    check(std::ldexp(static_cast<float>(odd), -8));
    check(std::ldexp(static_cast<float>(odd), -9));
  }
  for (const float value : {1.0F, 0.9999995F, 0.99999949F, 0.1F, 0.01F, 1e-5F, 1.1e-5F, 0.5F,
                            0.0625F, 0.00390625F, 2.0F, 1e-20F, 0.0F}) {
    check(value);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
