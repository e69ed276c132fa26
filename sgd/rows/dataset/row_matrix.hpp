#pragma once

#include <cassert>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

/// Returns true if a matrix of this size should use the dense layout, which requires that at least
/// a quarter of its values are nonzero. The dense layout then takes at most twice as much memory as
/// the sparse layout, and multiplication is several times faster.
[[nodiscard]] constexpr bool is_dense_enough(std::uint64_t nonzeros, std::uint64_t rows,
                                             std::uint64_t columns) {
  return rows > 0 && columns > 0 && columns <= 4 * nonzeros / rows;
}

/// Returns an array of the feature ids 0, 1, …, count − 1.
[[nodiscard]] Array<std::uint32_t> make_consecutive_features(std::size_t count);

/// A move-only matrix of floats that is stored row by row, in one of two layouts:
///
///   sparse   compressed sparse rows (CSR), with 8 bytes per nonzero and 8 bytes per row
///   dense    the features 0, 1, 2, … in every row, and 4 bytes per value, zeros included
///
/// Both layouts expose a row as two parallel arrays, features() and values(), so the layout matters
/// only to code that allocates a matrix or multiplies whole blocks of rows.
///
/// Invariant, once filled: no feature occurs twice in a row, and in the sparse layout starts()
/// ascends from 0 to entry_count(). In a RowBatch, the features of a row ascend.
/// Thread safety: any thread may read, and several threads may fill different rows concurrently.
class RowMatrix {
 public:
  /// Creates a matrix with no rows.
  RowMatrix() = default;
  /// Allocates an uninitialized sparse matrix of `rows` rows and `nonzeros` entries in total. The
  /// caller fills it through starts(), all_features() and all_values().
  RowMatrix(std::size_t rows, std::size_t nonzeros)
      : start_(rows + 1), feature_(nonzeros), value_(nonzeros) {
    start_[0] = 0;
  }
  /// Adopts existing CSR arrays. REQUIRES: they satisfy the class invariant.
  RowMatrix(Array<std::uint64_t> starts, Array<std::uint32_t> features, Array<float> values)
      : start_(std::move(starts)), feature_(std::move(features)), value_(std::move(values)) {}
  /// Returns a dense matrix that takes ownership of `values`, which has the shape (rows, columns)
  /// in row-major order. `nonzeros` is the value that nonzero_count() will return.
  /// REQUIRES: columns > 0.
  [[nodiscard]] static RowMatrix dense(std::size_t columns, Array<float> values,
                                       std::size_t nonzeros) {
    assert(columns > 0 && values.size() % columns == 0);
    RowMatrix matrix({}, make_consecutive_features(columns), std::move(values));
    matrix.dense_nonzeros_ = nonzeros;
    return matrix;
  }

  [[nodiscard]] bool is_dense() const { return start_.size() == 0 && feature_.size() != 0; }
  /// Returns the number of values in each row of a dense matrix, or 0 for a sparse one.
  [[nodiscard]] std::size_t dense_columns() const { return is_dense() ? feature_.size() : 0; }
  [[nodiscard]] std::size_t row_count() const {
    if (start_.size() != 0) return start_.size() - 1;
    return is_dense() ? value_.size() / feature_.size() : 0;
  }
  /// Returns the number of stored values.
  [[nodiscard]] std::size_t entry_count() const { return value_.size(); }
  /// Returns the number of entries that the matrix has, or would have, in the sparse layout.
  [[nodiscard]] std::size_t nonzero_count() const {
    return is_dense() ? dense_nonzeros_ : value_.size();
  }
  /// Sets nonzero_count() after the values have been written. REQUIRES: is_dense().
  void set_nonzero_count(std::size_t nonzeros) {
    assert(is_dense());
    dense_nonzeros_ = nonzeros;
  }

  /// Returns the 0-based feature indices of `row`. In a RowBatch, index j corresponds to svmlight
  /// id j + 1.
  /// REQUIRES: row < row_count().
  [[nodiscard]] std::span<const std::uint32_t> features(std::size_t row) const {
    if (is_dense()) return feature_.span();
    return feature_.span().subspan(start_[row], start_[row + 1] - start_[row]);
  }
  /// Returns the values of `row`, parallel to features(row). REQUIRES: row < row_count().
  [[nodiscard]] std::span<const float> values(std::size_t row) const {
    return value_.span().subspan(offset(row), offset(row + 1) - offset(row));
  }
  /// Calls visit(feature, value) for each entry that `row` would have in the sparse layout, so that
  /// the result does not depend on the layout. In a dense matrix, zeros are skipped unless the
  /// source listed every value explicitly.
  template <class Visit>
  void for_each_nonzero(std::size_t row, const Visit& visit) const {
    const bool visits_all = nonzero_count() == entry_count();
    const std::uint32_t* feature = features(row).data();
    for (const float value : values(row)) {
      if (visits_all || value != 0.0F) visit(*feature, value);
      ++feature;
    }
  }
  /// Returns the number of entries of `row` that for_each_nonzero() visits.
  [[nodiscard]] std::size_t nonzero_count(std::size_t row) const;

  /// Returns the position of the first value of `row` in all_values().
  /// REQUIRES: row <= row_count().
  [[nodiscard]] std::size_t offset(std::size_t row) const {
    return start_.size() == 0 ? row * feature_.size() : start_[row];
  }
  /// Returns the row_count() + 1 row offsets of a sparse matrix. Empty for a dense matrix.
  [[nodiscard]] std::span<const std::uint64_t> starts() const { return start_.span(); }
  /// Returns the concatenated features of all sparse rows, or the shared features of dense rows.
  [[nodiscard]] std::span<const std::uint32_t> all_features() const { return feature_.span(); }
  /// Returns the values of all rows, concatenated.
  [[nodiscard]] std::span<const float> all_values() const { return value_.span(); }
  /// Returns the row offsets, for filling a sparse matrix.
  [[nodiscard]] std::span<std::uint64_t> starts() { return start_.span(); }
  /// Returns a mutable view of the feature ids, for filling a sparse matrix.
  [[nodiscard]] std::span<std::uint32_t> all_features() { return feature_.span(); }
  /// Returns the concatenated values of all rows, for filling the matrix.
  [[nodiscard]] std::span<float> all_values() { return value_.span(); }

 private:
  Array<std::uint64_t> start_;  ///< the row offsets; empty in the dense layout
  Array<std::uint32_t> feature_;
  Array<float> value_;
  std::size_t dense_nonzeros_ = 0;
};

/// Returns the number of `values` that are not 0.
[[nodiscard]] std::size_t count_nonzeros(std::span<const float> values);

/// Returns true if no element of `values` is infinite or NaN.
[[nodiscard]] bool all_finite(std::span<const float> values);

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

  // Up to three values remain.
  for (; i < values.size(); ++i) {
    squares[0] += static_cast<double>(values[i]) * static_cast<double>(values[i]);
  }
  return std::sqrt((squares[0] + squares[1]) + (squares[2] + squares[3]));
}

}  // namespace hogwild::sgd
