#include "sgd/input/table/values/parse_values.hpp"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <limits>
#include <ranges>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"

namespace hogwild::sgd {
namespace {

using Tokens = std::span<const std::string_view>;

constexpr std::array<std::string_view, 2> kMinus{"-", "\u2212"};
constexpr std::array<std::string_view, 9> kCurrencies{"$",   "€",   "£",   "¥",  "₹",
                                                      "EUR", "USD", "GBP", "CHF"};
/// Thousands separators, in addition to whichever of '.' and ',' is not the decimal separator.
constexpr std::array<std::string_view, 5> kGroupSeparators{" ", "'", "’", "\u00a0", "\u202f"};

/// Lower-case strings that denote a missing value. The all-zero dates come from MySQL.
// clang-format off
constexpr std::array<std::string_view, 26> kMissing{
    "na", "n/a", "n.a.", "nan", "-nan", "null", "none", "nil", "nat", "<na>", "#na", "#n/a",
    "#n/a n/a", "1.#ind", "-1.#ind", "1.#qnan", "-1.#qnan", "#null!", "#div/0!", "#value!", "#ref!",
    "#name?", "#num!", "\u2013", "0000-00-00", "0000-00-00 00:00:00"};
// clang-format on

constexpr unsigned kAlphanumeric = 1;    ///< A digit, a letter, or a byte beyond ASCII.
constexpr unsigned kHintsAtMissing = 2;  ///< Every entry of kMissing has such a byte.

/// The flags above, for each value of a byte.
constexpr std::array<std::uint8_t, 256> kByteClasses = [] {
  std::array<std::uint8_t, 256> classes{};
  for (std::size_t byte = 0; byte < classes.size(); ++byte) {
    const auto c = static_cast<char>(byte);
    const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    if (is_digit(c) || is_letter || byte >= 0x80) classes[byte] |= kAlphanumeric;
    if (std::string_view("nN#-\xe2").contains(c)) classes[byte] |= kHintsAtMissing;
  }
  return classes;
}();

/// Returns the first of `tokens` that is a prefix of `text`, or an empty view.
std::string_view match_prefix(std::string_view text, Tokens tokens) {
  const auto found =
      std::ranges::find_if(tokens, [&](auto token) { return text.starts_with(token); });
  return found == tokens.end() ? std::string_view() : *found;
}

/// Removes one of `tokens` from the start of `text`. Returns false if none is there.
bool take_front(std::string_view& text, Tokens tokens) {
  const std::string_view token = match_prefix(text, tokens);
  text.remove_prefix(token.size());
  return !token.empty();
}

/// Removes one of `tokens` from the end of `text`. Returns false if none is there.
bool take_back(std::string_view& text, Tokens tokens) {
  const auto found =
      std::ranges::find_if(tokens, [&](auto token) { return text.ends_with(token); });
  if (found == tokens.end()) return false;
  text.remove_suffix(found->size());
  return true;
}

/// Moves the digits at the beginning of `text` to `digits`, and returns how many there were.
std::size_t move_digits(std::string_view& text, std::string& digits) {
  const auto end = std::ranges::find_if_not(text, is_digit);
  const auto count = static_cast<std::size_t>(end - text.begin());
  digits += text.substr(0, count);
  text.remove_prefix(count);
  return count;
}

/// Appends the digits of `integer_part` to `digits`, without thousands separators. Returns false
/// unless the groups have three digits, or two before the last group, as in India.
bool ungroup(std::string_view integer_part, char decimal_separator, std::string& digits) {
  const std::size_t leading_digits = move_digits(integer_part, digits);
  if (integer_part.empty()) return true;  // The number has no groups.
  if (leading_digits == 0 || leading_digits > 3 || digits.front() == '0') return false;

  // Find the separator after the first group. All later groups must have the same separator.
  std::string_view group_separator = match_prefix(integer_part, kGroupSeparators);
  if (integer_part.front() == (decimal_separator == '.' ? ',' : '.')) {
    group_separator = integer_part.substr(0, 1);
  }
  if (group_separator.empty()) return false;

  while (!integer_part.empty()) {
    if (!integer_part.starts_with(group_separator)) return false;
    integer_part.remove_prefix(group_separator.size());
    const std::size_t count = move_digits(integer_part, digits);
    const bool is_indian_group = count == 2 && !integer_part.empty();
    if (count != 3 && !is_indian_group) return false;
  }
  return true;
}

std::optional<double> parse_finite(std::string_view text) {
  const auto number = parse_number<double>(text);
  return number && std::isfinite(*number) ? number : std::nullopt;
}

/// Says that a text is no short decimal. A std::optional would take longer than the parsing: GCC
/// stores it in two pieces, which the processor cannot forward to the load that follows.
constexpr double kOtherForm = std::numeric_limits<double>::quiet_NaN();

/// The powers of ten by which a short decimal is divided: 12.5 = 125 / 10¹. The result is exact,
/// because one division of exact doubles rounds correctly.
constexpr std::array kDecimalPowers{1e0, 1e1, 1e2,  1e3,  1e4,  1e5,  1e6, 1e7,
                                    1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14};

/// Implements parse_short_decimal() for a text of any length, one character at a time.
[[gnu::noinline]] double parse_decimal_characters(std::string_view text, char decimal_separator) {
  const bool is_negative = text.starts_with('-');
  text.remove_prefix(is_negative ? 1 : 0);
  if (text.empty() || text.size() > kDecimalPowers.size()) return kOtherForm;

  // Read all digits as one integer, and count the digits after the separator.
  std::int64_t digits = 0;
  std::size_t decimals = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (is_digit(text[i])) {
      digits = 10 * digits + (text[i] - '0');
    } else if (text[i] == decimal_separator && decimals == 0 && i + 1 < text.size()) {
      decimals = text.size() - i - 1;
    } else {
      return kOtherForm;
    }
  }

  const double number = static_cast<double>(digits) / kDecimalPowers[decimals];
  return is_negative ? -number : number;
}

/// Returns the 1 to 8 bytes of `text` as a little-endian number. It reads nothing beyond `text`.
[[gnu::always_inline]] inline std::uint64_t load_short_text(std::string_view text) {
  const auto place = [text](std::size_t at, auto part) {
    std::memcpy(&part, text.data() + at, sizeof part);
    return std::uint64_t{part} << (8 * at);
  };

  // The parts may overlap.
  const std::size_t size = text.size();
  if (size >= 4) return place(0, std::uint32_t{}) | place(size - 4, std::uint32_t{});
  return place(0, std::uint8_t{}) | place(size / 2, std::uint8_t{}) |
         place(size - 1, std::uint8_t{});
}

/// Parses one text for parse_short_decimals(). It reads up to eight characters all at once, because
/// a loop would mispredict their number and the sign.
[[gnu::always_inline]] inline double parse_short_decimal(std::string_view text,
                                                         char decimal_separator) {
  static constexpr std::array kSigns{1.0, -1.0};
  if (text.empty() || text.size() > 8) return parse_decimal_characters(text, decimal_separator);
  if (!is_digit(text.back())) return kOtherForm;

  // Turn a minus into a zero. Then put the value of each digit into one byte, as load_digits()
  // does, after leading zeros.
  const auto minus_signs = static_cast<std::size_t>(text.front() == '-');
  const std::uint64_t characters = load_short_text(text) + minus_signs * ('0' - '-');
  std::uint64_t digits = (characters ^ 0x3030303030303030U) << (64 - 8 * text.size());

  // Remove the separator, by moving the digits before it up by one byte.
  std::size_t decimals = 0;
  if (const std::uint64_t others = non_digit_mask(digits); others != 0) {
    const auto position = static_cast<std::size_t>(std::countr_zero(others)) / 8;
    const std::uint64_t lower_bytes = (std::uint64_t{1} << (8 * position)) - 1;
    digits = (digits & lower_bytes) << 8U | (digits & ~lower_bytes << 8U);
    decimals = 7 - position;
    const bool is_separator = text[text.size() - 1 - decimals] == decimal_separator;
    if (!is_separator || non_digit_mask(digits) != 0) return kOtherForm;
  }
  return combine_digits(digits) / (kSigns[minus_signs] * kDecimalPowers[decimals]);
}

/// Removes a sign from `text`, and returns it as +1 or −1, or nullopt if there is none. Enclosing
/// parentheses mean minus, as in accounting.
std::optional<double> take_written_sign(std::string_view& text) {
  if (text.starts_with('(') && text.ends_with(')')) {
    text = text.substr(1, text.size() - 2);
    return -1.0;
  }
  if (take_front(text, kMinus)) return -1.0;
  if (text.starts_with('+')) {
    text.remove_prefix(1);
    return 1.0;
  }
  return std::nullopt;
}

/// Parses an unsigned number that may have thousands separators, a fraction and an exponent.
std::optional<double> parse_grouped_number(std::string_view text, char decimal_separator) {
  const std::size_t integer_length =
      std::min(text.find_first_of(decimal_separator == '.' ? ".eE" : ",eE"), text.size());

  // Rewrite the number for std::from_chars: without groups, and with a decimal point.
  std::string plain;
  if (!ungroup(text.substr(0, integer_length), decimal_separator, plain)) return std::nullopt;
  std::string_view rest = text.substr(integer_length);
  if (rest.starts_with(decimal_separator)) {
    plain += '.';
    rest.remove_prefix(1);
  }
  plain += rest;
  return parse_finite(plain);
}

/// Returns true if the `suffix` of a number is another dimension, as in 300x250 or 4 × 6.
bool is_further_dimension(std::string_view suffix) {
  const std::size_t digit = suffix.find_first_of("0123456789");
  if (digit == std::string_view::npos) return false;
  const std::string_view sign = trim(suffix.substr(0, digit));
  return sign == "x" || sign == "X" || sign == "×";
}

/// Returns true if `text`, which is a number and a `suffix`, is a hexadecimal id such as 7801e8d9.
/// Quantities such as 25C, 1500cc and 16777216B also have only hexadecimal digits, but are no ids.
bool is_hexadecimal_id(std::string_view text, std::string_view suffix) {
  constexpr std::size_t kHashDigits = 8;  // 32 bits
  if (text.find_first_not_of("0123456789abcdefABCDEF") != std::string_view::npos) return false;
  return std::ranges::any_of(suffix, is_digit) || (text.size() >= kHashDigits && suffix != "B");
}

}  // namespace

bool is_missing(std::string_view field) {
  field = trim(field);

  // Every entry of kMissing is short. The loop has no branch, which random ids would mispredict.
  constexpr std::size_t kMaxLength = 19;
  const auto classify = [](char c) { return kByteClasses[static_cast<unsigned char>(c)]; };
  unsigned classes = 0;
  for (const char c : field.substr(0, kMaxLength)) classes |= classify(c);

  // Mere punctuation, such as "?", is missing. The exception is "$-", which is Excel's zero.
  const auto is_alphanumeric = [classify](char c) { return (classify(c) & kAlphanumeric) != 0; };
  if ((classes & kAlphanumeric) == 0 && std::ranges::none_of(field, is_alphanumeric)) {
    return field.empty() || !parse_formatted_number(field);
  }

  // Spare most values the search.
  if (field.size() > kMaxLength || (classes & kHintsAtMissing) == 0) return false;
  return std::ranges::find(kMissing, to_lower(field)) != kMissing.end();
}

/// The slow path of parse_formatted_number(), which understands every format.
[[gnu::noinline]] static std::optional<double> parse_any_number(std::string_view text,
                                                                char decimal_separator) {
  if (decimal_separator == '.') {
    if (const auto number = parse_finite(text)) return number;
  }

  // Remove the sign and the currency, which may come in either order: -$5 or $-5.
  text = trim(text);
  const bool has_dash = text.starts_with('-') || text.ends_with('-');
  std::optional<double> sign = take_written_sign(text);
  const bool has_currency = take_front(text, kCurrencies) || take_back(text, kCurrencies);
  text = trim(text);
  if (has_currency && !sign) sign = take_written_sign(text);

  // Excel's Accounting format writes zero as "$-".
  if (has_currency && text.empty() && has_dash) return 0.0;

  double factor = sign.value_or(1.0);
  if (text.ends_with('%')) {
    factor /= 100.0;
    text.remove_suffix(1);
  }

  const auto number = parse_grouped_number(trim(text), decimal_separator);
  return number ? std::optional(*number * factor) : std::nullopt;
}

std::optional<double> parse_formatted_number(std::string_view text, char decimal_separator) {
  const double number = parse_short_decimal(text, decimal_separator);
  if (std::isnan(number)) return parse_any_number(text, decimal_separator);
  return number;
}

void parse_short_decimals(std::span<const std::string_view> texts, char decimal_separator,
                          std::span<double> numbers) {
  for (std::size_t i = 0; i < texts.size(); ++i) {
    numbers[i] = parse_short_decimal(texts[i], decimal_separator);
  }
}

std::optional<double> parse_boolean(std::string_view text) {
  if (text.size() != 4 && text.size() != 5) return std::nullopt;
  const std::string word = to_lower(text);
  if (word != "true" && word != "false") return std::nullopt;
  return word == "true" ? 1.0 : 0.0;
}

bool is_ipv4_address(std::string_view text) {
  const auto is_octet = [](const auto& characters) {
    const std::string_view part(characters.begin(), characters.end());
    return parse_number<std::uint8_t>(part) && (part.size() == 1 || part.front() != '0');
  };
  return std::ranges::count(text, '.') == 3 &&
         std::ranges::all_of(text | std::views::split('.'), is_octet);
}

std::string_view find_unit(std::string_view text) {
  constexpr std::size_t kMaxLength = 64;
  text = trim(text);
  if (text.empty() || text.size() > kMaxLength) return {};

  // A unit may contain digits too, so try each place where a run of digits ends, from the right.
  for (std::size_t end = text.size() - 1; end > 0; --end) {
    if (!is_digit(text[end - 1]) || is_digit(text[end])) continue;
    std::string_view unit = trim(text.substr(end));
    const std::string_view number = text.substr(0, end);

    // A unit starts with a letter or a non-ASCII symbol, or as in 27" and 5/day.
    const auto first = static_cast<unsigned char>(unit.front());
    const bool may_start_unit =
        first >= 0x80 || std::isalpha(first) != 0 || first == '"' || first == '/';
    if (!may_start_unit) continue;
    if (!parse_formatted_number(number, '.') && !parse_formatted_number(number, ',')) continue;
    if (is_further_dimension(unit) || is_hexadecimal_id(text, unit)) return {};

    // Drop a plural "s", but keep short units such as "ms".
    if (unit.size() > 2 && unit.ends_with('s')) unit.remove_suffix(1);
    return unit;
  }
  return {};
}

std::string_view strip_unit(std::string_view text, std::string_view unit) {
  if (unit.empty()) return text;
  std::string_view number = trim(text);
  if (!number.ends_with(unit) && number.ends_with('s')) number.remove_suffix(1);
  if (!number.ends_with(unit)) return text;
  number.remove_suffix(unit.size());
  return number;
}

}  // namespace hogwild::sgd
