#include "sgd/data/raw_values.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <cmath>
#include <numeric>
#include <set>
#include <utility>

#include "sgd/data/decimal.hpp"
#include "sgd/data/text.hpp"

namespace hogwild::sgd {
namespace {

using Marks = std::span<const std::string_view>;

constexpr std::array<std::string_view, 4> kSpaces{" ", "\t", "\u00a0", "\u202f"};
constexpr std::array<std::string_view, 2> kMinus{"-", "\u2212"};
constexpr std::array<std::string_view, 9> kCurrencies{"$",   "€",   "£",   "¥",  "₹",
                                                      "EUR", "USD", "GBP", "CHF"};
/// Between groups of digits, beside the mark that is not before decimals.
constexpr std::array<std::string_view, 5> kGroupMarks{" ", "'", "’", "\u00a0", "\u202f"};

/// In small letters. MySQL writes the zeros.
// clang-format off
constexpr std::array<std::string_view, 26> kMissing{
    "na", "n/a", "n.a.", "nan", "-nan", "null", "none", "nil", "nat", "<na>", "#na", "#n/a",
    "#n/a n/a", "1.#ind", "-1.#ind", "1.#qnan", "-1.#qnan", "#null!", "#div/0!", "#value!", "#ref!",
    "#name?", "#num!", "\u2013", "0000-00-00", "0000-00-00 00:00:00"};
// clang-format on

/// The first of `marks` that `text` begins with; empty if there is none.
std::string_view first_mark(std::string_view text, Marks marks) {
  const auto found = std::ranges::find_if(marks, [&](auto mark) { return text.starts_with(mark); });
  return found == marks.end() ? std::string_view() : *found;
}

bool take_front(std::string_view& text, Marks marks) {
  const std::string_view mark = first_mark(text, marks);
  text.remove_prefix(mark.size());
  return !mark.empty();
}

bool take_back(std::string_view& text, Marks marks) {
  const auto found = std::ranges::find_if(marks, [&](auto mark) { return text.ends_with(mark); });
  if (found == marks.end()) return false;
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

/// The whole part of a number without what is between its groups of three digits (or of two, before
/// the last one, as in India). False if they are grouped otherwise.
bool ungroup(std::string_view whole, char mark, std::string& digits) {
  const std::size_t first = move_digits(whole, digits);
  if (whole.empty()) return true;
  if (first == 0 || first > 3 || digits.front() == '0') return false;
  std::string_view between = first_mark(whole, kGroupMarks);
  if (whole.front() == (mark == '.' ? ',' : '.')) between = whole.substr(0, 1);
  if (between.empty()) return false;
  while (!whole.empty()) {
    if (!whole.starts_with(between)) return false;
    whole.remove_prefix(between.size());
    const std::size_t count = move_digits(whole, digits);
    if (count != 3 && (count != 2 || whole.empty())) return false;
  }
  return true;
}

std::optional<double> plain_number(std::string_view text) {
  const auto number = parse_number<double>(text);
  return number && std::isfinite(*number) ? number : std::nullopt;
}

}  // namespace

std::string lower_cased(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

std::string_view trimmed(std::string_view text) {
  while (take_front(text, kSpaces)) continue;
  while (take_back(text, kSpaces)) continue;
  return text;
}

bool is_missing(std::string_view field) {
  field = trimmed(field);
  const auto says_something = [](char c) {
    return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           static_cast<unsigned char>(c) >= 0x80;
  };
  if (std::ranges::none_of(field, says_something)) return field.empty() || !raw_number(field);
  constexpr std::size_t kLongest = 19;
  if (field.size() > kLongest) return false;
  return std::ranges::find(kMissing, lower_cased(field)) != kMissing.end();
}

std::optional<double> raw_number(std::string_view text, char mark) {
  if (mark == '.') {
    if (const auto number = plain_number(text)) return number;  // nearly all
  }
  text = trimmed(text);
  const bool has_dash = text.starts_with('-') || text.ends_with('-');
  double unit = 1.0;
  bool has_sign = false;
  const auto take_sign = [&] {
    if (has_sign) return;
    const bool is_enclosed = text.starts_with('(') && text.ends_with(')');
    if (is_enclosed) text = text.substr(1, text.size() - 2);
    has_sign = is_enclosed || take_front(text, kMinus);
    if (has_sign) unit = -1.0;
    if (!has_sign && text.starts_with('+')) {
      has_sign = true;
      text.remove_prefix(1);
    }
  };
  take_sign();
  const bool has_currency = take_front(text, kCurrencies) || take_back(text, kCurrencies);
  text = trimmed(text);
  if (has_currency) take_sign();
  if (has_currency && text.empty() && has_dash) return 0.0;  // Excel's Accounting format
  if (text.ends_with('%')) {
    unit /= 100.0;
    text.remove_suffix(1);
  }
  text = trimmed(text);
  const std::size_t whole = std::min(text.find_first_of(mark == '.' ? ".eE" : ",eE"), text.size());
  std::string digits;
  if (!ungroup(text.substr(0, whole), mark, digits)) return std::nullopt;
  digits += text.substr(whole);
  if (whole < text.size() && text[whole] == mark) digits[digits.size() - text.size() + whole] = '.';
  const auto number = plain_number(digits);
  return number ? std::optional(*number * unit) : std::nullopt;
}

std::string_view unit_of(std::string_view text) {
  constexpr std::size_t kLongest = 64;
  text = trimmed(text);
  if (text.empty() || text.size() > kLongest) return {};
  for (std::size_t end = text.size() - 1; end > 0; --end) {
    if (!is_digit(text[end - 1]) || is_digit(text[end])) continue;
    std::string_view unit = trimmed(text.substr(end));
    const std::string_view number = text.substr(0, end);
    const auto first = static_cast<unsigned char>(unit.front());
    if (first < 0x80 && std::isalpha(first) == 0 && first != '"' && first != '/') continue;
    if (!raw_number(number, '.') && !raw_number(number, ',')) continue;
    if (unit.size() > 2 && unit.ends_with('s')) unit.remove_suffix(1);
    return unit;
  }
  return {};
}

std::string_view without_unit(std::string_view text, std::string_view unit) {
  if (unit.empty()) return text;
  std::string_view number = trimmed(text);
  if (!number.ends_with(unit) && number.ends_with('s')) number.remove_suffix(1);
  if (!number.ends_with(unit)) return text;
  number.remove_suffix(unit.size());
  return number;
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (std::size_t i = 0; i < a.size(); ++i) {
    std::size_t diagonal = std::exchange(row[0], i + 1);
    for (std::size_t j = 0; j < b.size(); ++j) {
      const std::size_t changed = diagonal + (a[i] == b[j] ? 0U : 1U);
      diagonal = row[j + 1];
      row[j + 1] = std::min({changed, row[j] + 1, row[j + 1] + 1});
    }
  }
  return row.back();
}

std::vector<std::string> near_names(std::string_view wanted, std::span<const std::string> names,
                                    std::size_t most) {
  const std::string lower = lower_cased(wanted);
  std::set<std::pair<std::size_t, std::string_view>> by_distance;
  for (const std::string& name : names) {
    by_distance.emplace(edit_distance(lower, lower_cased(name)), name);
  }
  std::vector<std::string> nearest;
  for (const auto& [distance, name] : by_distance) {
    if (nearest.size() < most) nearest.emplace_back(name);
  }
  return nearest;
}

}  // namespace hogwild::sgd
