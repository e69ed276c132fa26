#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace hogwild::sgd {

/// Records which of the first hash buckets are in use. They are a random sample of all buckets, so
/// they show how full the whole table is, to within about 1 %.
///
/// A probe is filled from one part of the rows, such as a chunk. Merging the parts also shows which
/// buckets only a single part uses.
struct BucketProbe {
  static constexpr std::uint32_t kBuckets = 4096;
  static constexpr std::uint32_t kWordBits = 64;
  static constexpr std::size_t kWords = kBuckets / kWordBits;

  // Both vectors have a bit for each bucket, or are empty if no bucket is in use.
  std::vector<std::uint64_t> used{};
  std::vector<std::uint64_t> repeated{};  ///< The buckets that several parts use.

  /// Records that `bucket` is in use, unless it lies beyond the probe.
  void add(std::uint32_t bucket) {
    if (bucket >= kBuckets) return;
    used.resize(kWords);
    repeated.resize(kWords);
    used[bucket / kWordBits] |= std::uint64_t{1} << (bucket % kWordBits);
  }

  /// Adds the buckets that other parts use.
  void merge(const BucketProbe& other) {
    used.resize(std::max(used.size(), other.used.size()));
    repeated.resize(used.size());
    for (std::size_t i = 0; i < other.used.size(); ++i) {
      repeated[i] |= other.repeated[i] | (used[i] & other.used[i]);
      used[i] |= other.used[i];
    }
  }

  /// Estimates the fraction of all buckets that is in use, if there are at least kBuckets.
  [[nodiscard]] double estimate_used_share() const { return compute_share(used); }
  /// Estimates the fraction of all buckets that exactly one part uses.
  [[nodiscard]] double estimate_single_share() const {
    return compute_share(used) - compute_share(repeated);
  }

 private:
  [[nodiscard]] static double compute_share(const std::vector<std::uint64_t>& words) {
    int count = 0;
    for (const std::uint64_t word : words) count += std::popcount(word);
    return static_cast<double>(count) / kBuckets;
  }
};

}  // namespace hogwild::sgd
