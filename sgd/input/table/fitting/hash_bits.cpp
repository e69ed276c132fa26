#include "sgd/input/table/fitting/hash_bits.hpp"

#include <algorithm>
#include <cmath>
#include <cstddef>

namespace hogwild::sgd {

unsigned estimate_needed_hash_bits(unsigned bits, double used_share) {
  if (used_share <= 0.5) return bits;

  // With n values per bucket, the fraction 1 − e⁻ⁿ of the buckets is in use. Aim for n ≤ 1/2. If
  // the table is almost full, n cannot be estimated.
  constexpr double kMaxMeasurableShare = 0.999;
  const double values_per_bucket = -std::log1p(-std::min(used_share, kMaxMeasurableShare));
  return bits + static_cast<unsigned>(std::ceil(std::log2(2 * values_per_bucket)));
}

unsigned limit_automatic_hash_bits(std::size_t outputs) {
  // Each bucket in use has a weight per output. These limits bound the memory that a run takes
  // without being asked to.
  constexpr unsigned kMaxBits = 22;
  constexpr std::size_t kMaxWeights = std::size_t{1} << 24U;
  unsigned bits = kMaxBits;
  while (bits > 0 && (outputs << bits) > kMaxWeights) --bits;
  return bits;
}

}  // namespace hogwild::sgd
