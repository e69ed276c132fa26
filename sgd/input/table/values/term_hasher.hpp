#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sgd/input/table/values/tokenizer.hpp"
#include "sgd/rows/dataset/spelling.hpp"

namespace hogwild::sgd {

/// The settings of a recipe that determine the terms of a text column, and their hash buckets.
struct TermRules {
  std::string_view column;  ///< The name of the column.
  unsigned hash_bits;
  unsigned ngrams;
  bool has_char_ngrams;
  SpellingRules spelling;
  bool keeps_digits;
};

/// Splits the texts of one column into terms, and hashes them. Thread safety: not thread-safe.
class TermHasher {
 public:
  explicit TermHasher(const TermRules& rules)
      : rules_(rules), seed_(murmur3(rules.column)), words_(rules.ngrams, rules.keeps_digits) {}

  /// Returns `text` in the spelling that is split into terms. The result is a view of `text`, or is
  /// valid until the next text is folded.
  [[nodiscard]] std::string_view fold(std::string_view text) {
    if (rules_.spelling == SpellingRules::kNone) return text;
    return fold_spelling(text, folded_, rules_.spelling);
  }

  /// Calls visit(bucket, parts...) for each term of `text`. The parts make up its name.
  void for_each(std::string_view text, const auto& visit) {
    text = fold(text);

    const unsigned bits = rules_.hash_bits;
    words_.for_each(text, [&, bits, seed = seed_](std::string_view word) {
      visit(hash_to_bucket(word, bits, seed), word);
    });
    if (!rules_.has_char_ngrams) return;
    pieces_.for_each(text, [&, bits, seed = piece_seed()](std::string_view piece) {
      visit(hash_to_bucket(piece, bits, seed), "[", piece, "]");
    });
  }

  /// Visits the same terms as for_each() in a text that is already `folded`. Calls
  /// visit_word(bucket, LocatedTerm) for each word and word n-gram, and then
  /// visit_piece(bucket, LocatedPiece) for each character n-gram.
  void for_each_located(std::string_view folded, const auto& visit_word, const auto& visit_piece) {
    words_.for_each_located(folded, [&](const LocatedTerm& word) {
      visit_word(hash_to_bucket(word.term, rules_.hash_bits, seed_), word);
    });
    if (!rules_.has_char_ngrams) return;
    pieces_.for_each_located(folded, [&](const LocatedPiece& piece) {
      visit_piece(hash_to_bucket(piece.ngram, rules_.hash_bits, piece_seed()), piece);
    });
  }

 private:
  [[nodiscard]] std::uint32_t piece_seed() const { return seed_ + 1; }

  TermRules rules_;
  /// Hash seed that separates this column's terms from other columns. It is 0 for an unnamed
  /// column.
  std::uint32_t seed_;
  std::string folded_;
  Tokenizer words_;
  CharacterTokenizer pieces_;
};

}  // namespace hogwild::sgd
