#include "sgd/rows/dataset/row_matrix.hpp"

#include <bit>
#include <numeric>

namespace hogwild::sgd {

std::size_t RowMatrix::nonzero_count(std::size_t row) const {
  return nonzero_count() == entry_count() ? values(row).size() : count_nonzeros(values(row));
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
  // In IEEE 754, exactly the infinities and NaNs have all bits of the exponent set.
  constexpr std::uint32_t kExponent = 0x7f800000U;
  std::uint32_t has_non_finite = 0;
  for (const float value : values) {
    has_non_finite |= (std::bit_cast<std::uint32_t>(value) & kExponent) == kExponent ? 1U : 0U;
  }
  return has_non_finite == 0;
}

}  // namespace hogwild::sgd
