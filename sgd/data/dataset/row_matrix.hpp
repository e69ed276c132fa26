#pragma once

#include <algorithm>
#include <cassert>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

/// A move-only sparse matrix of floats in compressed sparse row (CSR) format.
///
/// It takes 8 bytes per nonzero and 8 bytes per row.
/// Invariant, once filled: starts() ascends from 0 to nonzero_count(), and no feature occurs twice
/// in a row. In a Dataset, the features of a row ascend; in TrainingRows they do not.
/// Thread safety: any thread may read, and several threads may fill different rows concurrently.
class RowMatrix {
 public:
  /// Creates a matrix with no rows.
  RowMatrix() = default;
  /// Allocates an uninitialized matrix of `rows` rows and `nonzeros` entries in total. The caller
  /// fills it through starts(), all_features() and all_values().
  RowMatrix(std::size_t rows, std::size_t nonzeros)
      : start_(rows + 1), feature_(nonzeros), value_(nonzeros) {
    start_[0] = 0;
  }
  /// Adopts existing CSR arrays. REQUIRES: they satisfy the class invariant.
  RowMatrix(Array<std::uint64_t> starts, Array<std::uint32_t> features, Array<float> values)
      : start_(std::move(starts)), feature_(std::move(features)), value_(std::move(values)) {}

  [[nodiscard]] std::size_t row_count() const { return start_.size() == 0 ? 0 : start_.size() - 1; }
  [[nodiscard]] std::size_t nonzero_count() const { return feature_.size(); }
  /// Returns the total size of the three arrays in bytes.
  [[nodiscard]] std::size_t byte_count() const {
    return start_.size() * sizeof(std::uint64_t) +
           nonzero_count() * (sizeof(std::uint32_t) + sizeof(float));
  }

  /// Returns the 0-based features of `row`. In a Dataset, feature j is svmlight id j + 1.
  /// REQUIRES: row < row_count().
  [[nodiscard]] std::span<const std::uint32_t> features(std::size_t row) const {
    return feature_.span().subspan(start_[row], start_[row + 1] - start_[row]);
  }
  /// Returns the values of `row`, parallel to features(row). REQUIRES: row < row_count().
  [[nodiscard]] std::span<const float> values(std::size_t row) const {
    return value_.span().subspan(start_[row], start_[row + 1] - start_[row]);
  }

  /// Returns the row_count() + 1 row offsets: row i occupies [starts()[i], starts()[i + 1]) of
  /// all_features() and all_values().
  [[nodiscard]] std::span<const std::uint64_t> starts() const { return start_.span(); }
  /// Returns the features of all rows, concatenated.
  [[nodiscard]] std::span<const std::uint32_t> all_features() const { return feature_.span(); }
  /// Returns the values of all rows, concatenated.
  [[nodiscard]] std::span<const float> all_values() const { return value_.span(); }
  /// Returns the row_count() + 1 row offsets, for filling the matrix.
  [[nodiscard]] std::span<std::uint64_t> starts() { return start_.span(); }
  /// Returns the concatenated features of all rows, for filling the matrix.
  [[nodiscard]] std::span<std::uint32_t> all_features() { return feature_.span(); }
  /// Returns the concatenated values of all rows, for filling the matrix.
  [[nodiscard]] std::span<float> all_values() { return value_.span(); }

  /// Returns the offset and the number of the entries that belong to rows [first, first + count).
  /// The range is clipped to the last row. REQUIRES: first <= row_count().
  [[nodiscard]] std::pair<std::size_t, std::size_t> entry_range(std::size_t first,
                                                                std::size_t count) const {
    return {start_[first], start_[std::min(first + count, row_count())] - start_[first]};
  }

  /// Returns true if the arrays are on the heap, and false if they view a mapped file.
  [[nodiscard]] bool owns_memory() const { return value_.owns_memory(); }
  /// Returns a matrix that keeps only the row offsets and drops all features and values.
  [[nodiscard]] RowMatrix without_entries() && { return {std::move(start_), {}, {}}; }
  /// Shrinks the matrix to its first `rows` rows and first `nonzeros` entries.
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

/// Returns the Euclidean norm of `values`, computed in double precision.
[[nodiscard]] inline double l2_norm(std::span<const float> values) {
  // Four independent accumulators hide the latency of the additions.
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
