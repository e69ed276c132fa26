#pragma once

#include <cstdint>

namespace hogwild::sgd {

/// The consecutive training rows [first, first + count).
struct RowRange {
  std::uint64_t first = 0;
  std::uint32_t count = 0;

  friend bool operator==(const RowRange&, const RowRange&) = default;
};

}  // namespace hogwild::sgd
