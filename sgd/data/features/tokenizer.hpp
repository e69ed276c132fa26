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

/// Returns MurmurHash3_x86_32 (Appleby) of `bytes` with seed 0. scikit-learn's HashingVectorizer
/// and FeatureHasher use the same hash, so their features match ours.
[[nodiscard]] inline std::uint32_t murmur3(std::string_view bytes) {
  const auto scramble = [](std::uint32_t k) {
    return std::rotl(k * 0xcc9e2d51U, 15) * 0x1b873593U;
  };
  std::uint32_t hash = 0;
  std::size_t at = 0;
  for (; at + 4 <= bytes.size(); at += 4) {
    std::uint32_t block = 0;
    std::memcpy(&block, bytes.data() + at, 4);  // assumes a little-endian host
    hash = std::rotl(hash ^ scramble(block), 13) * 5 + 0xe6546b64U;
  }
  std::uint32_t tail = 0;
  for (std::size_t i = bytes.size(); i > at; --i) {
    tail = tail << 8U | static_cast<unsigned char>(bytes[i - 1]);
  }
  hash ^= scramble(tail);  // has no effect if there is no tail
  hash ^= static_cast<std::uint32_t>(bytes.size());
  hash = (hash ^ hash >> 16U) * 0x85ebca6bU;
  hash = (hash ^ hash >> 13U) * 0xc2b2ae35U;
  return hash ^ hash >> 16U;
}

/// Returns the feature in [0, 2^bits) that `term` hashes to. As in scikit-learn, it is the absolute
/// value of the signed MurmurHash3, modulo 2^bits. REQUIRES: bits <= 30.
[[nodiscard]] inline std::uint32_t hashed_feature(std::string_view term, unsigned bits) {
  const std::uint32_t hash = murmur3(term);
  const std::uint32_t magnitude = hash >> 31U != 0 ? ~hash + 1U : hash;
  return magnitude & ((std::uint32_t{1} << bits) - 1U);
}

/// Splits text into lower-case words and word n-grams; see Recipe for the rules. Not thread-safe.
class Tokenizer {
 public:
  /// Creates a tokenizer whose terms have 1 to `ngrams` words.
  explicit Tokenizer(unsigned ngrams) : ngrams_(ngrams) {}

  /// Calls visit(name) for each term of `text`, where name is `COLUMN:term`, or `term` if `column`
  /// is empty. The name is valid only during the call.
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
  std::string words_;  ///< each word is followed by a space, so an n-gram is a substring
  std::vector<std::size_t> starts_;  ///< offset of each word in words_, then the end
  std::string name_buffer_;
};

}  // namespace hogwild::sgd
