#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

/// Returns MurmurHash3_x86_32 (Appleby) of `bytes`. With seed 0, this matches the hash used by
/// scikit-learn's HashingVectorizer.
[[nodiscard, gnu::always_inline]] inline std::uint32_t murmur3(std::string_view bytes,
                                                               std::uint32_t seed = 0) {
  const auto scramble = [](std::uint32_t k) {
    return std::rotl(k * 0xcc9e2d51U, 15) * 0x1b873593U;
  };

  // Mix in each block of four bytes. All constants come from the reference implementation.
  std::uint32_t hash = seed;
  std::size_t at = 0;
  for (; at + 4 <= bytes.size(); at += 4) {
    std::uint32_t block = 0;
    std::memcpy(&block, bytes.data() + at, 4);  // assumes a little-endian host
    hash = std::rotl(hash ^ scramble(block), 13) * 5 + 0xe6546b64U;
  }

  // Mix in the remaining zero to three bytes, as a little-endian number.
  std::uint32_t tail = 0;
  if (at > 0) {
    // Load the last four bytes, and shift out the bytes that are already hashed. This avoids a
    // branch on the length of the tail.
    std::memcpy(&tail, bytes.data() + bytes.size() - 4, 4);
    tail = static_cast<std::uint32_t>(std::uint64_t{tail} >> (8 * (at + 4 - bytes.size())));
  } else {
    for (std::size_t i = bytes.size(); i > 0; --i) {
      tail = tail << 8U | static_cast<unsigned char>(bytes[i - 1]);
    }
  }
  hash ^= scramble(tail);  // has no effect if there is no tail

  // Mix in the length, then apply the avalanche step (fmix32).
  hash ^= static_cast<std::uint32_t>(bytes.size());
  hash = (hash ^ hash >> 16U) * 0x85ebca6bU;
  hash = (hash ^ hash >> 13U) * 0xc2b2ae35U;
  return hash ^ hash >> 16U;
}

/// Returns the bucket in [0, 2^bits) that `term` hashes to. As in scikit-learn, it is the absolute
/// value of the signed MurmurHash3, modulo 2^bits. REQUIRES: bits <= 30.
[[nodiscard]] inline std::uint32_t hash_to_bucket(std::string_view term, unsigned bits,
                                                  std::uint32_t seed = 0) {
  const std::uint32_t hash = murmur3(term, seed);
  const std::uint32_t magnitude = hash >> 31U != 0 ? ~hash + 1U : hash;
  return magnitude & ((std::uint32_t{1} << bits) - 1U);
}

/// A term of a Tokenizer, and the part of the text from which it comes.
struct LocatedTerm {
  std::string_view term;
  std::string_view source;
  std::size_t word_count;  ///< 0 for a single character of a script without spaces.
};

/// A character n-gram, and the run of characters between two blanks from which it comes.
struct LocatedPiece {
  std::string_view ngram;
  std::string_view word;    ///< The run in lower case.
  std::string_view source;  ///< The run as a part of the text.
  std::size_t middle;       ///< The offset in `word` of the middle of the n-gram.
};

/// Splits UTF-8 text into lower-case words and word n-grams.
///
/// A word is a run of two or more Unicode letters, digits or underscores, with their combining
/// marks. In scripts without spaces (Chinese, Japanese, Thai, Lao, Khmer, Burmese and Tibetan),
/// each pair of adjacent characters is a word, and so is a character that stands alone.
/// Thread safety: not thread-safe.
class Tokenizer {
 public:
  /// Creates a tokenizer whose terms consist of 1 to `ngrams` words, joined by spaces. If
  /// `keeps_digits` is true, a single digit from 0 to 9 also counts as a word, as in the id list
  /// "3|17|25".
  explicit Tokenizer(unsigned ngrams, bool keeps_digits = true)
      : ngrams_(ngrams), keeps_digits_(keeps_digits) {}

  /// Calls visit(term) for each n-gram of `text`. In scripts without spaces, also visits each
  /// single character, because many Chinese words are one character long. The term is valid only
  /// during the call.
  template <typename Visit>
  void for_each(std::string_view text, Visit visit) {
    for_each_ngram(text, visit);
    for (const std::string_view character : paired_characters_) visit(character);
  }

  /// Calls visit(term) for each n-gram of `text`. The term is valid only during the call.
  template <typename Visit>
  void for_each_ngram(std::string_view text, Visit visit) {
    split(text, /*sources=*/nullptr);
    visit_ngrams(
        [&](std::string_view term, std::size_t /*first*/, std::size_t /*length*/) { visit(term); });
  }

  /// Calls visit(LocatedTerm) for the terms of for_each(). Single words come from left to right.
  template <typename Visit>
  void for_each_located(std::string_view text, Visit visit) {
    sources_.clear();
    split(text, &sources_);
    visit_ngrams([&](std::string_view term, std::size_t first, std::size_t length) {
      visit(
          LocatedTerm{term, {sources_[first].begin(), sources_[first + length - 1].end()}, length});
    });
    for (const std::string_view character : paired_characters_) {
      visit(LocatedTerm{character, character, 0});
    }
  }

 private:
  using Sources = std::vector<std::string_view>;

  /// Calls visit(term, first word, number of words) for each n-gram of the text that was split.
  template <typename Visit>
  [[gnu::always_inline]] void visit_ngrams(Visit visit) const {
    const std::size_t words = starts_.size() - 1;
    for (std::size_t length = 1; length <= std::min<std::size_t>(ngrams_, words); ++length) {
      for (std::size_t first = 0; first + length <= words; ++first) {
        visit(std::string_view(starts_[first], starts_[first + length] - 1), first, length);
      }
    }
  }

  void split(std::string_view text, Sources* sources);
  /// Consumes a run of characters in a script that is written without spaces, and writes each pair
  /// of adjacent characters to `out`.
  void split_into_pairs(std::string_view& text, char*& out, Sources* sources);

  unsigned ngrams_;
  bool keeps_digits_;
  /// The words of the text. Each word is followed by a space, so that every n-gram is a substring.
  std::string words_;
  /// The start of each word in words_, followed by the end of the last word.
  std::vector<const char*> starts_;
  /// The single characters from scripts without spaces, as views into the text.
  std::vector<std::string_view> paired_characters_;
  Sources sources_;  ///< The part of the text for each word. Only for_each_located() fills it.
};

/// Splits UTF-8 text into lower-case character n-grams of length 3 and 4.
///
/// Each whitespace-delimited word is padded with a space at both ends, and keeps its punctuation,
/// as with scikit-learn's `char_wb`. For example, "Free!" produces " fr", "ree!" and others.
/// Character n-grams let the model relate words that share a stem or differ by a typo (Bojanowski
/// et al. 2017).
/// Thread safety: not thread-safe.
class CharacterTokenizer {
 public:
  /// Calls visit(ngram) for each character n-gram of `text`. The view is valid only during the
  /// call.
  template <typename Visit>
  void for_each(std::string_view text, Visit visit) {
    while (take_word(text)) visit_ngrams(visit);
  }

  /// Calls visit(LocatedPiece) for the n-grams of for_each().
  template <typename Visit>
  void for_each_located(std::string_view text, Visit visit) {
    for (const char* start = text.data(); take_word(text); start = text.data()) {
      while (is_blank(*start)) ++start;
      const std::string_view source(start, text.data());
      const std::string_view word(starts_[1], starts_[starts_.size() - 2]);
      visit_ngrams([&](std::string_view ngram) {
        const auto middle = static_cast<std::size_t>(&ngram[ngram.size() / 2] - word.data());
        visit(LocatedPiece{ngram, word, source, middle});
      });
    }
  }

 private:
  static constexpr std::size_t kMinLength = 3;
  static constexpr std::size_t kMaxLength = 4;

  [[nodiscard]] static bool is_blank(char byte) { return static_cast<unsigned char>(byte) <= ' '; }

  /// Calls visit(ngram) for each n-gram of `word_`.
  template <typename Visit>
  [[gnu::always_inline]] void visit_ngrams(Visit&& visit) const {
    for (std::size_t length = kMinLength; length <= kMaxLength; ++length) {
      for (std::size_t first = 0; first + length < starts_.size(); ++first) {
        visit(std::string_view(starts_[first], starts_[first + length]));
      }
    }
  }

  /// Consumes the next run of non-blank characters from `text`, and stores it in `word_`,
  /// lower-cased and padded with a space on each side. Returns false if there is no such run.
  [[nodiscard]] bool take_word(std::string_view& text);

  std::string word_;
  /// The start of each character of word_, followed by the end of the word.
  std::vector<const char*> starts_;
};

}  // namespace hogwild::sgd
