#pragma once

// Decides which spellings of a category, a class or a word mean the same.
//
// Training merges the spellings that have the same fold_value(). That cannot be undone, so it
// leaves codes alone, and it looks at each value by itself, which makes it independent of the other
// rows. A value that a model does not know falls back on the only known value with its fold_case().

#include <cstdint>
#include <string>
#include <string_view>

namespace hogwild::sgd {

/// Selects the spellings that training merges. A stored model keeps the rules of its version.
enum class SpellingRules : std::uint8_t {
  kNone,        ///< Merges nothing, as model versions 8 to 10 do.
  kFoldsCodes,  ///< Model version 11: also merges a0X with a0x, and turns ™ into tm.
  kKeepsCodes,  ///< Merges the letter cases of words, but not of codes. Keeps signs such as ™ and
                ///< ³.
  kKeepsCase,   ///< Treats every value as a code. For a column that is declared as categorical.
};

/// Returns fold_text(text), except that ASCII capitals may remain, that the Turkish İ becomes a
/// plain i, and that the `rules` may keep signs. The result is a view of `text` or of `buffer`.
/// Invalid bytes are copied.
///
/// This function is fast enough for every text of a table, because it asks utf8proc only once about
/// each character, and about each combination of a character with marks.
[[nodiscard]] std::string_view fold_spelling(std::string_view text, std::string& buffer,
                                             SpellingRules rules = SpellingRules::kKeepsCodes);

/// Returns fold_spelling(value) in lower case. The result is a view of `value` or of `buffer`.
[[nodiscard]] std::string_view fold_case(std::string_view value, std::string& buffer,
                                         SpellingRules rules = SpellingRules::kKeepsCodes);

/// Returns the form in which the spellings of a category or a class are compared. The result is a
/// view of `value` or of `buffer`.
///
/// This is fold_case(value), unless the value is a code, of which only the accents are composed.
/// A code has one or two characters, as the genotypes AA, Aa and aa do, and is no answer such as
/// "No". Or it has no space, and has a digit or a capital that starts no word: Cm7, usr_aX.
[[nodiscard]] std::string_view fold_value(std::string_view value, std::string& buffer,
                                          SpellingRules rules = SpellingRules::kKeepsCodes);

}  // namespace hogwild::sgd
