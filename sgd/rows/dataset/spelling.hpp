#pragma once

// Decides which spellings of a category, a class or a word mean the same.

#include <string>
#include <string_view>

namespace hogwild::sgd {

/// Returns fold_text(text), except that ASCII capitals may remain, and that the Turkish İ becomes a
/// plain i. The result is a view of `text` or of `buffer`. Invalid bytes are copied.
///
/// This function is fast enough for every text of a table, because it asks utf8proc only once about
/// each character, and about each combination of a character with marks.
[[nodiscard]] std::string_view fold_spelling(std::string_view text, std::string& buffer);

/// Returns the form in which the spellings of a category or a class are compared. The result is a
/// view of `value` or of `buffer`.
///
/// This is fold_spelling(value) in lower case, unless the value has only one or two characters.
/// Such a value is often a code, such as the genotypes AA, Aa and aa, so only its accents are
/// composed. The exceptions are answers such as "No".
[[nodiscard]] std::string_view fold_value(std::string_view value, std::string& buffer);

}  // namespace hogwild::sgd
