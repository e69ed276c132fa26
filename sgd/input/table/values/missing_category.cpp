#include "sgd/input/table/values/missing_category.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if `text` has two letters of the same case.
bool is_letter_pair(std::string_view text) {
  const auto is_between = [text](char first, char last) {
    return std::ranges::all_of(text, [=](char each) { return each >= first && each <= last; });
  };
  return text.size() == 2 && (is_between('A', 'Z') || is_between('a', 'z'));
}

/// Returns true if `text` is punctuation that people write for a missing value.
bool is_blank_mark(std::string_view text) {
  return text == "?" || text == "." || text == "-" || text == "--" || text == "\u2013";
}

/// Returns true if `text` is other punctuation, such as "+" or "**".
bool is_sign_category(std::string_view text) {
  const auto is_letter_or_digit = [](char each) {
    return is_digit(each) || (each >= 'a' && each <= 'z') || (each >= 'A' && each <= 'Z');
  };
  return !text.empty() && std::ranges::none_of(text, is_letter_or_digit) && is_missing(text) &&
         !is_blank_mark(text);
}

}  // namespace

bool is_null_spelling(std::string_view text) {
  // The length or the first byte rules out nearly every category.
  constexpr std::size_t kMaxLength =
      std::ranges::max(kNullSpellings, {}, &std::string_view::size).size();
  if (text.empty() || text.size() > kMaxLength) return false;
  return std::ranges::any_of(kNullSpellings, [text](std::string_view spelling) {
    return spelling.front() == text.front() && spelling == text;
  });
}

MissingCategory::MissingCategory(std::span<const std::string> categories)
    : has_signs_(std::ranges::any_of(categories, is_sign_category)) {
  std::size_t values = 0;
  std::size_t pairs = 0;
  for (const std::string& category : categories) {
    if (is_missing(category)) continue;
    ++values;
    pairs += is_letter_pair(category) ? 1U : 0U;
  }
  has_letter_pairs_ = 2 * pairs > values;

  std::optional<Rank> best;
  for (std::uint32_t i = 0; i < categories.size(); ++i) {
    const std::optional<Rank> current = rank(categories[i]);
    if (!current || (best && *best <= *current)) continue;
    best = current;
    index_ = i;
  }
}

/// Returns nullopt unless `text` spells a missing value in this column.
std::optional<MissingCategory::Rank> MissingCategory::rank(std::string_view text) const {
  if (text.empty()) return Rank::kEmpty;
  if (is_null_spelling(text)) return Rank::kNull;
  if (!is_missing(text) || is_sign_category(text)) return std::nullopt;
  if (is_blank_mark(text)) return has_signs_ ? std::nullopt : std::optional(Rank::kPunctuation);

  const std::string word = to_lower(text);
  if (word == "na" && has_letter_pairs_) return std::nullopt;
  if (word == "nat" || word == "nan") return std::nullopt;  // In other cases, these are names.
  return word == "none" || word == "nil" ? Rank::kWord : Rank::kAbbreviation;
}

}  // namespace hogwild::sgd
