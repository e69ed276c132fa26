#pragma once

#include <algorithm>
#include <cassert>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "sgd/data/array.hpp"

namespace hogwild::sgd {

/// Sparse rows, one after the other (compressed sparse rows).
///
/// Owns three arrays; moves, never copies. Cost: 8 bytes per nonzero and 8 per row.
/// Threads: const members from any; filling from several threads that write different rows.
/// Invariant, once filled: starts() ascends from 0 to nonzero_count(); inside a row features ascend
/// and none comes twice.
class CsrMatrix {
 public:
  /// No rows.
  CsrMatrix() = default;
  /// Room for rows of `nonzeros` entries in all, to be filled through the three spans.
  CsrMatrix(std::size_t rows, std::size_t nonzeros)
      : start_(rows + 1), feature_(nonzeros), value_(nonzeros) {
    start_[0] = 0;
  }
  /// Rows that are there. REQUIRES: the invariant.
  CsrMatrix(Array<std::uint64_t> starts, Array<std::uint32_t> features, Array<float> values)
      : start_(std::move(starts)), feature_(std::move(features)), value_(std::move(values)) {}

  [[nodiscard]] std::size_t row_count() const { return start_.size() == 0 ? 0 : start_.size() - 1; }
  [[nodiscard]] std::size_t nonzero_count() const { return feature_.size(); }
  /// Bytes that the arrays hold.
  [[nodiscard]] std::size_t byte_count() const {
    return start_.size() * sizeof(std::uint64_t) +
           nonzero_count() * (sizeof(std::uint32_t) + sizeof(float));
  }

  /// Features of a row, 0-based: in a file's numbering the id less one. REQUIRES: row <
  /// row_count().
  [[nodiscard]] std::span<const std::uint32_t> features(std::size_t row) const {
    return feature_.span().subspan(start_[row], start_[row + 1] - start_[row]);
  }
  /// Values of a row, in the order of features(row). REQUIRES: row < row_count().
  [[nodiscard]] std::span<const float> values(std::size_t row) const {
    return value_.span().subspan(start_[row], start_[row + 1] - start_[row]);
  }

  /// Where each row begins in feature() and value(), and after the last row their size.
  [[nodiscard]] std::span<const std::uint64_t> starts() const { return start_.span(); }
  [[nodiscard]] std::span<const std::uint32_t> all_features() const { return feature_.span(); }
  [[nodiscard]] std::span<const float> all_values() const { return value_.span(); }
  [[nodiscard]] std::span<std::uint64_t> starts() { return start_.span(); }
  [[nodiscard]] std::span<std::uint32_t> all_features() { return feature_.span(); }
  [[nodiscard]] std::span<float> all_values() { return value_.span(); }

  /// The first entry of the rows [first, first + count), and the number of their entries. Rows
  /// after the last one are left out. REQUIRES: first <= row_count().
  [[nodiscard]] std::pair<std::size_t, std::size_t> entry_range(std::size_t first,
                                                               std::size_t count) const {
    return {start_[first], start_[std::min(first + count, row_count())] - start_[first]};
  }

  /// Whether the arrays may be written to: they are not those of a file.
  [[nodiscard]] bool owns_memory() const { return value_.owns_memory(); }
  /// Where each row begins, and nothing else.
  [[nodiscard]] CsrMatrix without_entries() && { return {std::move(start_), {}, {}}; }
  /// Forgets the rows and entries after the first ones.
  /// REQUIRES: rows <= row_count(), nonzeros <= nonzero_count().
  void truncate(std::size_t rows, std::size_t nonzeros) {
    assert(rows <= row_count());
    start_.truncate(rows + 1);
    feature_.truncate(nonzeros);
    value_.truncate(nonzeros);
  }

 private:
  Array<std::uint64_t> start_;
  Array<std::uint32_t> feature_;
  Array<float> value_;
};

/// The Euclidean length of a row.
[[nodiscard]] inline double l2_norm(std::span<const float> values) {
  // Four sums, so that no addition waits for the one before it.
  double squares[4] = {};
  std::size_t i = 0;
  for (; i + 4 <= values.size(); i += 4) {
    for (std::size_t lane = 0; lane < 4; ++lane) {
      const auto value = static_cast<double>(values[i + lane]);
      squares[lane] += value * value;
    }
  }
  for (; i < values.size(); ++i) {
    squares[0] += static_cast<double>(values[i]) * static_cast<double>(values[i]);
  }
  return std::sqrt((squares[0] + squares[1]) + (squares[2] + squares[3]));
}

}  // namespace hogwild::sgd
