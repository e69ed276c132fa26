#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <mutex>
#include <span>
#include <vector>

#include "sgd/data/loading.hpp"
#include "sgd/data/training_rows.hpp"

namespace hogwild::sgd {

/// Cuts the first `rows` of `all_rows` rows into segments, and returns the rows of each. There are
/// some hundred segments of equal size, or up to 16,384 for very many rows.
[[nodiscard]] std::vector<std::uint64_t> even_segments(std::uint64_t rows, std::uint64_t all_rows);

/// Rows in segments, each of which is made when one of its rows is first read.
///
/// So a node reads and keeps only the segments that it trains on. They are in mapped files: the
/// system keeps in memory what is in use and fits. Threads: any. The thread that first reads a
/// segment makes it, and other readers of that segment wait, as they would for a page on disk.
class LazyRows {
 public:
  /// Returns the rows of a segment, in a mapped file. It may throw, and may fail if it is
  /// cancelled.
  using Make = std::function<std::expected<TrainingRows, DataError>(std::size_t segment,
                                                                    const IsCancelled&)>;

  /// `on_damage` gets the reason if a segment cannot be made.
  LazyRows(std::span<const std::uint64_t> segment_rows, std::uint64_t nonzeros, Make make,
           OnDamage on_damage);

  [[nodiscard]] std::uint64_t row_count() const { return first_rows_.back(); }
  [[nodiscard]] std::uint64_t nonzero_count() const { return nonzeros_; }
  /// Whether the segment of a row is made. REQUIRES: row < row_count().
  [[nodiscard]] bool has(std::uint64_t row) const;
  /// Makes the segment of a row unless it is made. False if that was cancelled.
  bool load(std::uint64_t row, const IsCancelled& is_cancelled) const;
  /// Returns the segment of a row, and its index there. REQUIRES: row < row_count().
  [[nodiscard]] TrainingRows::Place find(std::uint64_t row) const;

 private:
  struct Segment {
    std::mutex making;
    std::atomic<bool> is_made{false};
    TrainingRows rows;
  };

  [[nodiscard]] std::size_t segment_of(std::uint64_t row) const;

  // Fixed after construction.
  std::vector<std::uint64_t> first_rows_;  ///< of each segment, and then the number of rows
  std::uint64_t nonzeros_;
  Make make_;
  OnDamage on_damage_;

  mutable std::vector<Segment> segments_;
};

}  // namespace hogwild::sgd
