#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/values/term_hasher.hpp"

namespace hogwild::sgd {

/// One occurrence of a word in a text: the Unicode code points [begin, end).
struct WordSpan {
  std::uint32_t word;  ///< The number of the word in its TextWords.
  std::uint32_t begin;
  std::uint32_t end;
};

/// Finds the words from which the hashed features of one text come, without any stored names.
///
/// A *word* here is what a reader would point at: a word or a word n-gram of the Tokenizer. A
/// character n-gram counts for the word in which its middle lies, or else for a neighbouring word
/// between the same blanks. If there is none, as in ":)", all characters between those blanks form
/// a word. The distinct words are numbered from 0.
/// Thread safety: not thread-safe.
class TextWords {
 public:
  /// One occurrence of a term, and the word for which it counts.
  struct Term {
    std::uint32_t bucket;
    std::uint32_t word;
  };

  explicit TextWords(const TermRules& rules) : hasher_(rules) {}

  /// Replaces the words by those of `text`. Takes O(n log n) time for n bytes.
  void read(std::string_view text);

  [[nodiscard]] std::size_t word_count() const { return names_.size(); }
  /// Returns a `word` in lower case, with spaces between the words of an n-gram. A very long word
  /// ends with an ellipsis.
  [[nodiscard]] std::string_view name(std::uint32_t word) const { return names_[word]; }
  /// Returns all occurrences of terms, in ascending order of their buckets.
  [[nodiscard]] std::span<const Term> terms() const { return terms_; }
  /// Returns the places of a `word` in the text, from left to right.
  [[nodiscard]] std::span<const WordSpan> find_spans(std::uint32_t word) const;

 private:
  [[nodiscard]] WordSpan add_word(std::string_view name, std::string_view source);
  [[nodiscard]] std::uint32_t assign_piece(const LocatedPiece& piece);
  [[nodiscard]] std::uint32_t find_offset(const char* position) const;
  void convert_spans_to_characters(std::string_view text);

  TermHasher hasher_;
  std::string_view folded_;  ///< The current text, after TermHasher::fold().
  boost::unordered_flat_map<std::string, std::uint32_t> numbers_;  ///< The number of each word.
  std::vector<std::string> names_;
  std::vector<Term> terms_;
  /// All occurrences of words. They count the bytes of `folded_` until read() converts them.
  std::vector<WordSpan> spans_;
  /// The occurrences of single words, from left to right and in bytes of `folded_`.
  std::vector<WordSpan> single_words_;
};

}  // namespace hogwild::sgd
