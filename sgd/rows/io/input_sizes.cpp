#include "sgd/rows/io/input_sizes.hpp"

#include <algorithm>
#include <cstdlib>

#include "sgd/base/decimal.hpp"

namespace hogwild::sgd {
namespace {

InputSizes read_input_sizes() {
  InputSizes sizes;
  const char* const text = secure_getenv("E2E_SHRINK_INPUT_SIZES");
  if (text == nullptr) return sizes;

  // The places stay, because they decide how much of a sorted input the sample sees.
  constexpr std::size_t kMaxDivisor = 4096;
  const std::size_t divisor =
      std::clamp<std::size_t>(parse_number<std::uint64_t>(text).value_or(1), 1, kMaxDivisor);
  sizes.chunk_bytes /= divisor;
  sizes.max_complete_bytes /= divisor;
  sizes.bytes_per_place /= divisor;
  sizes.lookahead_bytes /= divisor;
  sizes.max_profiled_rows = std::max(sizes.min_profiled_rows, sizes.max_profiled_rows / divisor);
  sizes.min_segment_bytes /= divisor;
  return sizes;
}

}  // namespace

const InputSizes& get_input_sizes() {
  static const InputSizes sizes = read_input_sizes();
  return sizes;
}

}  // namespace hogwild::sgd
