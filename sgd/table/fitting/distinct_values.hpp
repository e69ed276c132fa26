#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace hogwild::sgd {

class Codec;

/// Estimates how many distinct values several parts of a column have together.
///
/// Each part counts its own values exactly. It also keeps those with the smallest hashes, so all
/// parts sample the same values, and these show how much the parts overlap. The estimate is exact
/// for one part, and for up to kMaxHashes values.
/// Source: the KMV synopsis with counters (Beyer et al., 2007).
struct DistinctValues {
  static constexpr std::size_t kMaxHashes = 256;

  /// One of the sampled values.
  struct Entry {
    std::uint64_t hash = 0;
    std::uint32_t count = 0;  ///< Its occurrences in all parts.
    std::uint32_t parts = 1;  ///< The parts that have it.
  };

  std::uint64_t count_in_parts = 0;  ///< The sum of the distinct values of each part.
  std::vector<Entry> smallest{};     ///< By ascending hash. A part may keep its hashes to itself.

  /// Returns the synopsis of one part, given the hash of each occurrence.
  [[nodiscard]] static DistinctValues from_hashes(const std::vector<std::uint64_t>& hashes);
  void merge(const DistinctValues& other);

  /// Returns the average number of parts that have a value. It is at least 1.
  [[nodiscard]] double estimate_overlap() const;
  [[nodiscard]] double estimate_count() const {
    return static_cast<double>(count_in_parts) / estimate_overlap();
  }
  /// Returns true if `smallest` has all values.
  [[nodiscard]] bool is_complete() const;
};

/// Encodes or decodes `values`, depending on the direction of `codec`. Decoding validates them.
void code(Codec& codec, DistinctValues& values);

}  // namespace hogwild::sgd
