#include "sgd/learn/kernels/row_block.hpp"

#include <bit>
#include <cassert>
#include <type_traits>
#include <utility>

namespace hogwild::sgd {
namespace {

/// Makes `buffer` hold at least `size` elements, and returns the first.
template <class T>
T* ensure_size(std::vector<T>& buffer, std::size_t size) {
  if (buffer.size() < size) buffer.resize(size);
  return buffer.data();
}

}  // namespace

std::size_t choose_block_rows(const RowMatrix& rows, std::size_t outputs) {
  // These sizes were chosen by hand. Larger blocks need fewer calls, but a block must stay in the
  // cache between computing its scores and computing its gradient. 8,192 floats take 32 KiB.
  constexpr std::size_t kValuesPerDenseBlock = 8192;
  constexpr std::size_t kValuesPerSparseBlock = 1024;
  constexpr std::size_t kLanes = 8;
  constexpr std::size_t kMaxRows = 256;

  // Count the rows whose values and scores fit into a block, rounded down to whole vectors.
  const std::size_t row_length = rows.entry_count() / std::max<std::size_t>(1, rows.row_count());
  const std::size_t values = rows.is_dense() ? kValuesPerDenseBlock : kValuesPerSparseBlock;
  const std::size_t fitting_rows = values / (row_length + outputs) / kLanes * kLanes;

  // A product of two dense matrices needs more rows to amortize the cost of loading the weights.
  const std::size_t min_rows = rows.is_dense() && outputs > 1 ? 48 : 16;
  return std::clamp(fitting_rows, min_rows, kMaxRows);
}

// Makes this block a view of the rows [first, first + count). Either `sparse_` or `dense_`
// describes them, and the other is empty.
template <class T>
void RowBlock<T>::assign(const RowMatrix& rows, std::size_t first, std::size_t count) {
  const std::size_t offset = rows.offset(first);
  const float* const values = rows.all_values().data() + offset;
  const std::size_t columns = rows.dense_columns();

  const bool is_sparse = columns == 0;
  if (is_sparse) {
    sparse_ = {.rows = count,
               .starts = rows.starts().data() + first,
               .features = rows.all_features().data() + offset,
               .values = values};
    dense_ = {};
    ensure_size(scratch_, sparse_.entries() + SparseBlock::kScratchPadding);
    return;
  }

  // Rows are stored as floats, so a dense product in double precision needs a converted copy.
  sparse_ = {};
  if constexpr (std::is_same_v<T, float>) {
    dense_ = {values, count, columns};
  } else {
    get_kernels(instruction_set_)
        .dense.widen(values, count * columns, ensure_size(scratch_, count * columns));
    dense_ = {scratch_.data(), count, columns};
  }
}

template <class T>
void RowBlock<T>::square() {
  const auto write_squares = [](const auto* values, std::size_t count, auto& buffer) {
    auto* const squares = ensure_size(buffer, count);
    for (std::size_t i = 0; i < count; ++i) squares[i] = values[i] * values[i];
    return squares;
  };
  if (is_dense()) {
    dense_.values = write_squares(dense_.values, dense_.rows * dense_.columns, scratch_);
  } else {
    sparse_.values = write_squares(sparse_.values, sparse_.entries(), squares_);
  }
}

template <class T>
void RowBlock<T>::score(const T* weights, std::span<const T> bias, T* scores,
                        const WeightPattern& pattern) {
  assert(pattern.is_full() || !is_dense());
  const std::size_t outputs = bias.size();
  const std::size_t rows = dense_.rows + sparse_.rows;  // One of the two is 0.
  if (is_dense()) {
    kernels().dense.multiply(dense_, weights, outputs, scores);
  } else {
    kernels().multiply(sparse_, weights, pattern, outputs, scores, scratch_.data());
  }

  // Add the intercepts. A single output has its own loop, which is vectorized across the rows.
  T* const __restrict out = scores;
  const T* const __restrict intercepts = bias.data();
  if (outputs == 1) {
    for (std::size_t i = 0; i < rows; ++i) out[i] += intercepts[0];
    return;
  }
  for (std::size_t first = 0; first < rows * outputs; first += outputs) {
    for (std::size_t c = 0; c < outputs; ++c) out[first + c] += intercepts[c];
  }
}

template <class T>
void add_column_totals(const T* matrix, std::size_t rows, std::span<double> totals) {
  constexpr std::size_t kLanes = 8;
  const std::size_t columns = totals.size();

  // A single column is contiguous, so its sum is vectorized across the rows.
  if (columns == 1) {
    totals[0] += vector_math::sum(rows, [&](std::size_t i) { return matrix[i]; });
    return;
  }

  // Sum eight adjacent columns at a time, and then the remaining columns one by one.
  std::size_t c = 0;
  for (; c + kLanes <= columns; c += kLanes) {
    T sums[kLanes] = {};
    for (std::size_t i = 0; i < rows; ++i) {
#pragma GCC unroll 4
      for (std::size_t k = 0; k < kLanes; ++k) sums[k] += matrix[i * columns + c + k];
    }
    for (std::size_t k = 0; k < kLanes; ++k) totals[c + k] += sums[k];
  }
  for (; c < columns; ++c) {
    totals[c] += vector_math::sum(rows, [&](std::size_t i) { return matrix[i * columns + c]; });
  }
}

template <class T>
ColumnAccumulator<T>::ColumnAccumulator(Array<T> sums, std::size_t outputs, WeightPattern pattern)
    : outputs_(outputs), pattern_(std::move(pattern)), sums_(std::move(sums)), carried_(outputs) {
  std::ranges::fill(sums_.span(), T{0});
}

// Adds Xᵀ·factors to the sums, for the rows X of `block` and `factors` (rows, outputs). Long sums
// of floats lose precision, so they are regularly moved ("carried") into the doubles of `carried_`.
template <class T>
void ColumnAccumulator<T>::add(RowBlock<T>& block, const T* factors) {
  // The sums for the intercepts' column of ones go straight into doubles.
  // A block is either dense or sparse, so one of its two row counts is 0.
  const std::size_t rows = block.dense_.rows + block.sparse_.rows;
  add_column_totals(factors, rows, std::span(carried_).first(outputs_));

  // Add Xᵀ·factors in the precision T. Dense blocks of another width need a new buffer.
  if (block.is_dense()) {
    const std::size_t size = outputs_ * block.dense_.columns;
    if (dense_sums_.size() != size) carry_dense_sums();
    dense_sums_.resize(size);
    block.kernels().dense.add_transposed(block.dense_, factors, outputs_, dense_sums_.data());
  } else {
    block.kernels().add_transposed(block.sparse_, factors, pattern_, outputs_,
                                   sums_.data() + outputs_, block.scratch_.data());
    has_sparse_rows_ = true;
  }

  // The interval was chosen by hand, as a trade-off between the cost of carries and rounding
  // errors.
  constexpr std::size_t kRowsPerCarry = 4096;
  recent_rows_ += rows;
  if (std::is_same_v<T, float> && recent_rows_ >= kRowsPerCarry) carry_into_doubles();
}

// Moves sums of floats into `carried_`, before they have so many terms that they lose precision.
template <class T>
void ColumnAccumulator<T>::carry_into_doubles() {
  recent_rows_ = 0;
  carry_dense_sums();
  if (!has_sparse_rows_) return;

  // Every second carry covers twice as many features, every fourth four times as many, and so on.
  // So the r-th most frequent feature waits for at most 32·r rows. That feature has at most 1/r of
  // all entries, so its sum collects at most about 32·(mean row length) terms.
  constexpr std::size_t kFrequentFeatures = 256;
  ++carries_;
  carry_sparse_sums(kFrequentFeatures << std::countr_zero(carries_));
}

// Moves `dense_sums_` (outputs, columns) into `carried_`, which has the transposed order.
template <class T>
void ColumnAccumulator<T>::carry_dense_sums() {
  const std::size_t columns = dense_sums_.size() / outputs_;
  double* const carried = ensure_size(carried_, (1 + columns) * outputs_) + outputs_;
  for (std::size_t j = 0; j < columns; ++j) {
    for (std::size_t c = 0; c < outputs_; ++c) {
      carried[j * outputs_ + c] += dense_sums_[c * columns + j];
    }
  }
  dense_sums_.clear();
}

// Moves the sums of the first `features` features from `sums_` into `carried_`.
template <class T>
void ColumnAccumulator<T>::carry_sparse_sums(std::size_t features) {
  const std::size_t weights = sums_.size() - outputs_;
  features = std::min(features, pattern_.count_features(weights, outputs_));
  const std::size_t size = outputs_ + pattern_.size(features, outputs_);
  double* const carried = ensure_size(carried_, size);
  for (std::size_t i = outputs_; i < size; ++i) {
    carried[i] += sums_[i];
    sums_[i] = 0;
  }
}

template <class T>
Array<T> ColumnAccumulator<T>::finish(bool has_ones) && {
  carry_dense_sums();
  for (std::size_t i = has_ones ? 0 : outputs_; i < carried_.size(); ++i) {
    sums_[i] = static_cast<T>(carried_[i] + sums_[i]);
  }
  return std::move(sums_);
}

template class RowBlock<float>;
template class RowBlock<double>;
template class ColumnAccumulator<float>;
template class ColumnAccumulator<double>;
template void add_column_totals(const float*, std::size_t, std::span<double>);
template void add_column_totals(const double*, std::size_t, std::span<double>);

}  // namespace hogwild::sgd
