#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace hogwild::sgd {

class Codec;

/// Estimates the number of distinct values across several parts of a column.
///
/// Each part counts its own distinct values exactly, and keeps the values with the smallest hashes.
/// All parts therefore sample the same values, which shows how much the parts overlap. The estimate
/// is exact for a single part, and for up to kMaxHashes values.
/// Source: the KMV synopsis with counters (Beyer et al., 2007).
struct DistinctValues {
  static constexpr std::size_t kMaxHashes = 256;

  /// One of the sampled values.
  struct Entry {
    std::uint64_t hash = 0;
    std::uint32_t count = 0;  ///< Total number of occurrences in all parts.
    std::uint32_t parts = 1;  ///< Number of parts containing this value.
  };

  std::uint64_t count_in_parts = 0;  ///< Sum of the parts' distinct value counts.
  /// The values with the smallest hashes, sorted by hash. A part may choose not to send its hashes.
  std::vector<Entry> smallest{};

  /// Returns the synopsis of one part. `hashes` holds the hash of every value in the part,
  /// including repeats.
  [[nodiscard]] static DistinctValues from_hashes(const std::vector<std::uint64_t>& hashes);
  void merge(const DistinctValues& other);

  /// Returns the average number of parts in which a value occurs, which is at least 1.
  [[nodiscard]] double estimate_overlap() const;
  [[nodiscard]] double estimate_count() const {
    return static_cast<double>(count_in_parts) / estimate_overlap();
  }
  /// Returns true if `smallest` contains every distinct value.
  [[nodiscard]] bool is_complete() const;
};

/// Encodes or decodes `values`, depending on the direction of `codec`. Decoding validates them.
void code(Codec& codec, DistinctValues& values);

}  // namespace hogwild::sgd
