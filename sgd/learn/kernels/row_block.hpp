#pragma once

// The two matrix products of a linear model with a block of sparse or dense rows. Evaluation,
// prediction and the exact passes use these products, and are therefore independent of the row
// layout.
//
// T is the precision of the weights and of the results: float or double. Floats are up to twice as
// fast, and give about six correct digits.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/learn/kernels/block_kernels.hpp"
#include "sgd/rows/dataset/row_matrix.hpp"

namespace hogwild::sgd {

/// Returns a suitable number of rows per block. A block should be large enough to fill vector
/// registers and to reuse the weights of several outputs, but small enough to stay in the CPU cache
/// for a second matrix product.
[[nodiscard]] std::size_t choose_block_rows(const RowMatrix& rows, std::size_t outputs);

/// A block X of consecutive rows. Thread safety: not thread-safe.
template <class T>
class RowBlock {
 public:
  explicit RowBlock(InstructionSet instruction_set = best_instruction_set())
      : instruction_set_(instruction_set) {}

  /// Makes this block a view of `count` rows starting at `first`. `rows` must stay alive until the
  /// next call.
  void assign(const RowMatrix& rows, std::size_t first, std::size_t count);
  /// Replaces each value of the block by its square. The RowMatrix does not change.
  void square();
  /// Computes scores = X·W + b. W is `weights`, with the shape (features, outputs), and b is
  /// `bias`, with one element per output. `scores` has the shape (rows, outputs). For dense rows,
  /// column j is multiplied by the weights of feature j.
  /// REQUIRES: the rows are sparse, or the `pattern` of the weights is full.
  void score(const T* weights, std::span<const T> bias, T* scores,
             const WeightPattern& pattern = {});

 private:
  template <class>
  friend class ColumnAccumulator;

  [[nodiscard]] const BlockKernels<T>& kernels() const {
    return get_block_kernels<T>(instruction_set_);
  }
  [[nodiscard]] bool is_dense() const { return dense_.columns > 0; }

  InstructionSet instruction_set_;
  // The current rows. Only one of these two blocks is non-empty.
  SparseBlock sparse_{};
  DenseBlock<T> dense_{};
  // Buffers.
  /// Scratch space, used for sparse products or to hold converted dense values.
  std::vector<T> scratch_;
  std::vector<float> squares_;
};

/// Calls visit(row, scores) for each of the `rows` in order. `scores` is a std::span of the row's
/// scores, and `visit` may modify it. See RowBlock::score() for the other arguments.
template <class Visit>
void for_each_scored_row(const RowMatrix& rows, std::span<const double> weights,
                         std::span<const double> bias, const Visit& visit,
                         const WeightPattern& pattern = {}) {
  const std::size_t outputs = bias.size();
  const std::size_t block_rows = choose_block_rows(rows, outputs);
  const std::size_t row_count = rows.row_count();
  std::vector<double> scores(std::min(block_rows, row_count) * outputs);
  RowBlock<double> block;

  for (std::size_t first = 0; first < row_count; first += block_rows) {
    const std::size_t count = std::min(block_rows, row_count - first);
    block.assign(rows, first, count);
    block.score(weights.data(), bias, scores.data(), pattern);
    for (std::size_t i = 0; i < count; ++i) {
      visit(first + i, std::span(scores).subspan(i * outputs, outputs));
    }
  }
}

/// Adds the sum of each column of `matrix` to the corresponding element of `totals`. `matrix` has
/// the shape (rows, totals.size()).
/// REQUIRES: `rows` is small, such as the size of one block.
template <class T>
void add_column_totals(const T* matrix, std::size_t rows, std::span<double> totals);

/// Accumulates [1 X]ᵀ·F over blocks X of rows, where F has one factor for each row and output. If
/// the factors are the derivatives of the loss, the result is the gradient with respect to the
/// intercepts and weights.
///
/// A float would lose precision in a sum of millions of terms, so partial sums are periodically
/// moved ("carried") into doubles. Features are ordered by descending frequency. The sums of rare
/// features are carried less often, and most never need a double.
/// Thread safety: not thread-safe.
template <class T>
class ColumnAccumulator {
 public:
  /// Creates an accumulator that uses `sums` as its storage and overwrites the contents. `sums` has
  /// one element per output, and then one for each weight of `pattern`.
  ColumnAccumulator(Array<T> sums, std::size_t outputs, WeightPattern pattern = {});

  /// Accumulates the rows of `block`, multiplied by `factors`. `factors` has the shape (rows,
  /// outputs).
  void add(RowBlock<T>& block, const T* factors);
  /// Returns the sums. The sums for the leading column of ones are 0 unless `has_ones` is true.
  [[nodiscard]] Array<T> finish(bool has_ones) &&;

 private:
  void carry_into_doubles();
  void carry_dense_sums();
  void carry_sparse_sums(std::size_t features);

  std::size_t outputs_;
  WeightPattern pattern_;
  Array<T> sums_;  ///< The sums accumulated from sparse rows.
  /// The sums accumulated from dense rows, with the shape (outputs, columns).
  std::vector<T> dense_sums_;
  /// Partial sums that were flushed into double precision. finish() adds them to the leading
  /// elements of `sums_`.
  std::vector<double> carried_;
  /// The number of rows added since the partial sums were last moved into doubles.
  std::size_t recent_rows_ = 0;
  std::size_t carries_ = 0;
  bool has_sparse_rows_ = false;
};

}  // namespace hogwild::sgd
