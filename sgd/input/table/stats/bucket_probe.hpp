#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace hogwild::sgd {

/// Records which of the first hash buckets are in use. They are a random sample of all buckets, so
/// they show how full the whole table is, to within about 1 %.
struct BucketProbe {
  static constexpr std::uint32_t kBuckets = 4096;
  static constexpr std::uint32_t kWordBits = 64;
  static constexpr std::size_t kWords = kBuckets / kWordBits;

  std::vector<std::uint64_t> words{};  ///< A bit for each bucket. Empty if none is in use.

  /// Records that `bucket` is in use, unless it lies beyond the probe.
  void add(std::uint32_t bucket) {
    if (bucket >= kBuckets) return;
    words.resize(kWords);
    words[bucket / kWordBits] |= std::uint64_t{1} << (bucket % kWordBits);
  }

  /// Adds the buckets that other rows use.
  void merge(const BucketProbe& other) {
    words.resize(std::max(words.size(), other.words.size()));
    for (std::size_t i = 0; i < other.words.size(); ++i) words[i] |= other.words[i];
  }

  /// Estimates the fraction of all buckets that is in use, if there are at least kBuckets.
  [[nodiscard]] double estimate_used_share() const {
    int used = 0;
    for (const std::uint64_t word : words) used += std::popcount(word);
    return static_cast<double>(used) / kBuckets;
  }
};

}  // namespace hogwild::sgd
