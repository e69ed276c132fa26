#pragma once

#include <cstddef>
#include <cstdint>

#include "sgd/learn/metrics/evaluate.hpp"

namespace hogwild::sgd {

/// Returns the number of entries in the lower triangle of a matrix of `size` rows.
constexpr std::size_t triangle_size(std::size_t size) { return size * (size + 1) / 2; }

/// The rows [0, end) of a data set, without those in `excluded`, such as a validation fold.
struct RowSelection {
  std::uint64_t end = 0;
  RowSpan excluded{};  ///< Empty, or within [0, end).

  [[nodiscard]] std::uint64_t count() const { return end - excluded.count(); }
  /// Returns the i-th selected row.
  [[nodiscard]] std::uint64_t operator[](std::uint64_t i) const {
    return i < excluded.first ? i : i + excluded.count();
  }
};

/// The size of a training problem, from which the cost of solving it is estimated.
struct ProblemSize {
  std::uint64_t rows = 0;
  std::uint64_t nonzeros = 0;
  std::uint64_t features = 0;
  std::uint64_t outputs = 1;

  /// Returns true if the model is small enough for Newton's method with the full Hessian.
  [[nodiscard]] bool is_small() const { return is_small_model(features, outputs); }
  /// Returns true if the rows are dense enough for the dense layout.
  [[nodiscard]] bool is_dense() const { return is_dense_enough(nonzeros, rows, features); }
  /// Returns the cost of one pass over the rows, in multiplications.
  [[nodiscard]] double pass_cost() const;
  /// Returns the number of leading features, the most frequent ones, that get a full Hessian.
  [[nodiscard]] std::uint64_t head_features() const;
  /// Returns the multiplications that an average row adds to that Hessian.
  [[nodiscard]] double hessian_cost_per_row() const;
  /// Returns the number of rows from which that Hessian is computed. All rows, if that is cheap.
  [[nodiscard]] std::uint64_t hessian_rows() const;
  /// Returns the cost of computing and factorizing that Hessian, in multiplications.
  [[nodiscard]] double hessian_cost() const;
};

}  // namespace hogwild::sgd
