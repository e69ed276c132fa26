#include "sgd/data/dataset/row_matrix.hpp"

#include <bit>
#include <numeric>

namespace hogwild::sgd {

std::size_t RowMatrix::nonzero_count(std::size_t row) const {
  return nonzero_count() == entry_count() ? values(row).size() : count_nonzeros(values(row));
}

void RowMatrix::copy_rows(const RowMatrix& source, std::size_t source_row, std::size_t count,
                          std::size_t row, std::size_t entry) {
  assert(dense_columns() == source.dense_columns());
  const auto [first, size] = source.entry_range(source_row, count);
  if (source.entry_count() > 0) {  // false for the result of without_entries()
    std::copy_n(source.value_.data() + first, size, value_.data() + entry);
    if (!is_dense()) std::copy_n(source.feature_.data() + first, size, feature_.data() + entry);
  }
  for (std::size_t i = 1; i <= count && !is_dense(); ++i) {
    start_[row + i] = entry + source.start_[source_row + i] - first;
  }
}

RowMatrix RowMatrix::without_entries() const {
  if (!is_dense()) return {Array<std::uint64_t>::copy_of(starts()), {}, {}};
  RowMatrix offsets(row_count(), 0);
  for (std::size_t row = 0; row < offsets.row_count(); ++row) {
    offsets.start_[row + 1] = offsets.start_[row] + nonzero_count(row);
  }
  return offsets;
}

Array<std::uint32_t> make_consecutive_features(std::size_t count) {
  Array<std::uint32_t> features(count);
  std::iota(features.data(), features.data() + count, 0U);
  return features;
}

// The two loops below have no branches, so that the compiler can vectorize them.

std::size_t count_nonzeros(std::span<const float> values) {
  constexpr std::size_t kStep = 1U << 30U;  // 32-bit counters are twice as fast
  std::size_t total = 0;
  for (std::size_t first = 0; first < values.size(); first += kStep) {
    std::uint32_t count = 0;
    for (const float value : values.subspan(first, std::min(kStep, values.size() - first))) {
      count += value != 0.0F ? 1U : 0U;
    }
    total += count;
  }
  return total;
}

bool all_finite(std::span<const float> values) {
  constexpr std::uint32_t kExponent = 0x7f800000U;
  std::uint32_t fails = 0;
  for (const float value : values) {
    fails |= (std::bit_cast<std::uint32_t>(value) & kExponent) == kExponent ? 1U : 0U;
  }
  return fails == 0;
}

}  // namespace hogwild::sgd
