#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <span>
#include <vector>

#include "sgd/data/dataset/row_matrix.hpp"
#include "sgd/data/dataset/spill.hpp"

namespace hogwild::sgd {

/// The rows whose shuffle keys (see row_key()) share the same leading bits, in order of arrival.
struct RowBucket {
  struct Row {
    std::uint64_t index;  ///< the row's position in the source
    float norm;           ///< rounded, and at most the largest float
    std::uint32_t entries;
  };
  /// A row and the position of its entries in the bucket.
  struct KeyedRow {
    std::uint64_t key;
    std::uint64_t index;
    std::uint64_t first;
    std::uint64_t entries;
  };

  std::mutex mutex;                   ///< guards the members below during RowBuckets::add()
  SpillArray<std::uint32_t> feature;  ///< empty for dense rows
  SpillArray<float> value;
  SpillArray<Row> row;
  double max_norm = 0.0;  ///< the exact norm of the longest row
  // The bucket's offsets in the shuffled rows. RowBuckets::seal() sets them.
  std::uint64_t first_row = 0;
  std::uint64_t first_entry = 0;

  [[nodiscard]] std::array<SpillBuffer*, 3> buffers() { return {&feature, &value, &row}; }
  /// Reads a spilled bucket back into memory, and returns its rows in the order of their keys.
  [[nodiscard]] std::vector<KeyedRow> load_in_key_order();
};

/// Holds incoming rows until all have arrived, already shuffled by the leading bits of their keys.
///
/// The rows are in memory only once, their number need not be known in advance, and the rest of the
/// shuffle stays within one bucket. If the rows exceed the memory limit, the first buckets stay in
/// memory, and the others spill to files. Each row needs 16 bytes besides its entries.
///
/// Thread safety: add() may be called concurrently. Call seal() after all calls have returned, and
/// the other members after that.
/// Source: the bucket shuffle of Rao (1961) and Sandelius (1962).
class RowBuckets {
 public:
  /// Creates empty buckets whose memory `spill` limits.
  explicit RowBuckets(SpillPolicy spill);

  /// Adds `rows`, the first of which is row `first_row` of the source. Throws std::system_error if
  /// spilling fails. REQUIRES: all calls have the same layout, and the same dense features.
  void add(const RowMatrix& rows, std::uint64_t first_row);
  /// Makes all buckets readable, and computes their offsets.
  void seal();

  [[nodiscard]] std::span<RowBucket> all() { return buckets_; }
  [[nodiscard]] std::span<const RowBucket> all() const { return buckets_; }
  /// Returns the number of the bucket that holds the row with `key`.
  [[nodiscard]] std::size_t find_bucket(std::uint64_t key) const { return key >> (64U - bits_); }
  [[nodiscard]] std::uint64_t row_count() const { return row_count_; }
  [[nodiscard]] std::uint64_t nonzero_count() const { return nonzero_count_; }
  /// Returns the size of all rows in bytes, in memory and on disk.
  [[nodiscard]] std::uint64_t byte_count() const { return byte_count_; }
  /// Returns the features of each row if the rows are dense, and none if they are sparse.
  [[nodiscard]] std::span<const std::uint32_t> dense_features() const { return dense_features_; }

  /// Returns the features that occur, in ascending order, if the rows are dense enough for the
  /// dense layout (see is_dense_enough()). Otherwise returns none, usually after reading few rows.
  [[nodiscard]] std::vector<std::uint32_t> find_dense_columns(unsigned threads) const;
  /// Converts dense rows to sparse ones. Does nothing if the rows are sparse.
  void make_sparse(unsigned threads);

 private:
  [[nodiscard]] std::vector<std::uint32_t> find_nonzero_columns() const;
  [[nodiscard]] std::vector<std::uint32_t> find_features(std::uint64_t limit,
                                                         unsigned threads) const;

  // Fixed after construction.
  SpillPolicy spill_;
  unsigned bits_;  ///< the number of leading key bits that select a bucket

  std::vector<RowBucket> buckets_;
  std::once_flag has_layout_;
  std::vector<std::uint32_t> dense_features_;
  std::atomic<std::uint64_t> byte_count_{0};
  std::atomic<std::uint64_t> nonzero_count_{0};
  std::uint64_t row_count_ = 0;
};

}  // namespace hogwild::sgd
