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

/// MurmurHash3_x86_32 (Appleby) of `bytes` with the seed 0: what scikit-learn's HashingVectorizer
/// and FeatureHasher hash with, so that their features are ours.
[[nodiscard]] inline std::uint32_t murmur3(std::string_view bytes) {
  const auto scramble = [](std::uint32_t k) {
    return std::rotl(k * 0xcc9e2d51U, 15) * 0x1b873593U;
  };
  std::uint32_t hash = 0;
  std::size_t at = 0;
  for (; at + 4 <= bytes.size(); at += 4) {
    std::uint32_t block = 0;
    std::memcpy(&block, bytes.data() + at, 4);  // little-endian machines alone
    hash = std::rotl(hash ^ scramble(block), 13) * 5 + 0xe6546b64U;
  }
  std::uint32_t tail = 0;
  for (std::size_t i = bytes.size(); i > at; --i) {
    tail = tail << 8U | static_cast<unsigned char>(bytes[i - 1]);
  }
  hash ^= scramble(tail);  // of 0 if there is none: 0
  hash ^= static_cast<std::uint32_t>(bytes.size());
  hash = (hash ^ hash >> 16U) * 0x85ebca6bU;
  hash = (hash ^ hash >> 13U) * 0xc2b2ae35U;
  return hash ^ hash >> 16U;
}

/// The column that `term` has among 2^bits, as scikit-learn counts them: |hash| as a signed number,
/// modulo. REQUIRES: bits at most 30.
[[nodiscard]] inline std::uint32_t hashed_feature(std::string_view term, unsigned bits) {
  const std::uint32_t hash = murmur3(term);
  const std::uint32_t magnitude = hash >> 31U != 0 ? ~hash + 1U : hash;
  return magnitude & ((std::uint32_t{1} << bits) - 1U);
}

/// Finds the terms of texts. Recipe defines what a term is. Threads: one.
class Tokenizer {
 public:
  explicit Tokenizer(unsigned ngrams) : ngrams_(ngrams) {}

  /// Calls take(name) for each term of `text`: `COLUMN:term`, or `term` if `column` is empty.
  template <typename Visit>
  void for_each(std::string_view column, std::string_view text, Visit visit) {
    read(text);
    for (std::size_t first = 0; first + 1 < starts_.size(); ++first) {
      for (std::size_t end = first + 1; end <= std::min(first + ngrams_, starts_.size() - 1);
           ++end) {
        const auto term =
            std::string_view(words_).substr(starts_[first], starts_[end] - starts_[first] - 1);
        visit(column.empty() ? term : name_buffer_.assign(column).append(1, ':').append(term));
      }
    }
  }

 private:
  void read(std::string_view text) {
    const auto is_letter = [](unsigned char c) {
      return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
             c > 127;
    };
    words_.clear();
    starts_.assign(1, 0);
    for (auto at = text.begin(); at != text.end();) {
      const auto first = std::find_if(at, text.end(), is_letter);
      at = std::find_if_not(first, text.end(), is_letter);
      if (at - first < 2) continue;
      for (const char c : std::string_view(first, at)) {
        words_ += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
      }
      starts_.push_back((words_ += ' ').size());
    }
  }

  unsigned ngrams_;
  std::string words_;  ///< in lower case, a blank after each: n words in a row are one view
  std::vector<std::size_t> starts_;  ///< of each word, and then the end
  std::string name_buffer_;
};

}  // namespace hogwild::sgd
