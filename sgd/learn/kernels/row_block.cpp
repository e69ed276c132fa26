#include "sgd/learn/kernels/row_block.hpp"

#include <bit>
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
  constexpr std::size_t kValuesPerDenseBlock = 8192;
  constexpr std::size_t kValuesPerSparseBlock = 1024;
  constexpr std::size_t kLanes = 8;
  const std::size_t length = rows.entry_count() / std::max<std::size_t>(1, rows.row_count());
  const std::size_t values = rows.is_dense() ? kValuesPerDenseBlock : kValuesPerSparseBlock;
  const std::size_t min_rows = rows.is_dense() && outputs > 1 ? 48 : 16;
  return std::clamp<std::size_t>(values / (length + outputs) / kLanes * kLanes, min_rows, 256);
}

template <class T>
void RowBlock<T>::assign(const RowMatrix& rows, std::size_t first, std::size_t count) {
  const std::size_t offset = rows.offset(first);
  const float* const values = rows.all_values().data() + offset;
  const std::size_t columns = rows.dense_columns();
  if (columns == 0) {
    sparse_ = {count, rows.starts().data() + first, rows.all_features().data() + offset, values};
    dense_ = {};
    ensure_size(scratch_, sparse_.entries() + SparseBlock::kScratchPadding);
    return;
  }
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
void RowBlock<T>::score(const T* weights, std::span<const T> bias, T* scores) {
  const std::size_t outputs = bias.size();
  const std::size_t rows = dense_.rows + sparse_.rows;
  if (is_dense()) {
    kernels().dense.multiply(dense_, weights, outputs, scores);
  } else {
    kernels().multiply(sparse_, weights, outputs, scores, scratch_.data());
  }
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
  std::size_t c = 0;
  if (columns == 1) {
    totals[c++] += vector_math::sum(rows, [&](std::size_t i) { return matrix[i]; });
  }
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
ColumnAccumulator<T>::ColumnAccumulator(Array<T> sums, std::size_t outputs)
    : outputs_(outputs), sums_(std::move(sums)), carried_(outputs) {
  std::ranges::fill(sums_.span(), T{0});
}

template <class T>
void ColumnAccumulator<T>::add(RowBlock<T>& block, const T* factors) {
  constexpr std::size_t kRowsPerCarry = 4096;
  constexpr std::size_t kFrequentFeatures = 256;
  const std::size_t rows = block.dense_.rows + block.sparse_.rows;
  add_column_totals(factors, rows, std::span(carried_).first(outputs_));
  if (block.is_dense()) {
    const std::size_t size = outputs_ * block.dense_.columns;
    if (dense_sums_.size() != size) carry_dense_sums();
    dense_sums_.resize(size);
    block.kernels().dense.add_transposed(block.dense_, factors, outputs_, dense_sums_.data());
  } else {
    block.kernels().add_transposed(block.sparse_, factors, outputs_, sums_.data() + outputs_,
                                   block.scratch_.data());
    has_sparse_rows_ = true;
  }
  recent_rows_ += rows;
  if (std::is_same_v<T, double> || recent_rows_ < kRowsPerCarry) return;
  recent_rows_ = 0;
  carry_dense_sums();
  // Every second carry covers twice as many features, every fourth four times as many, and so on.
  // So the feature of rank r waits for at most 32·r rows. It has at most 1/r of their entries,
  // which limits its sum to 32 times the mean row length in terms.
  if (has_sparse_rows_) carry_sparse_sums(kFrequentFeatures << std::countr_zero(++carries_));
}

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

template <class T>
void ColumnAccumulator<T>::carry_sparse_sums(std::size_t features) {
  const std::size_t size = std::min(sums_.size(), (1 + features) * outputs_);
  double* const carried = ensure_size(carried_, size);
  for (std::size_t i = outputs_; i < size; ++i) carried[i] += std::exchange(sums_[i], T{0});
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
