#pragma once

#include <compare>
#include <cstdint>
#include <optional>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

/// Identifies a private shard of training rows (--shard) by its content.
struct ShardKey {
  std::uint64_t fingerprint = 0;
  /// The number of rows, which is never 0. Comparisons ignore this field because it can still
  /// change: the labelled records of a table can be counted only after all shards have agreed on a
  /// recipe.
  std::uint64_t rows = 0;

  friend auto operator<=>(const ShardKey& a, const ShardKey& b) {
    return a.fingerprint <=> b.fingerprint;
  }
  friend bool operator==(const ShardKey& a, const ShardKey& b) { return std::is_eq(a <=> b); }
};

/// Encodes or decodes `shard`, depending on the direction of `codec`.
inline void code(Codec& codec, ShardKey& shard) {
  codec.fixed(shard.fingerprint);
  codec.counter(shard.rows);
  codec.check([&] { return shard.rows > 0; });
}

/// A fixed set of training rows that one member works on at a time: a shard, a segment, or a range
/// of rows that all members have. The members that have these rows are the partition's *readers*.
struct Partition {
  std::uint64_t first_row = 0;  ///< The position of the first row in each reader's TrainingRows.
  std::uint64_t rows = 0;       ///< The number of rows, which may be 0 for a segment.
  /// The shard that a member must have in order to read this partition. If unset, any member with
  /// training rows can read it.
  std::optional<ShardKey> shard{};
  /// If this partition is a segment, its size in bytes; otherwise 0. The size of a segment is known
  /// before its rows have been counted.
  std::uint64_t bytes = 0;

  // The segment's held-out rows, given as an offset and a count within each reader's test rows.
  std::uint64_t first_test_row = 0;
  std::uint64_t test_rows = 0;
  /// The key of the member that parsed this segment to compute the data statistics, or 0 if none.
  std::uint64_t parsed_by = 0;

  /// Returns the size of this partition, which is used to compare workloads between partitions.
  [[nodiscard]] std::uint64_t size() const { return bytes > 0 ? bytes : rows; }
  friend bool operator==(const Partition&, const Partition&) = default;
};

}  // namespace hogwild::sgd
