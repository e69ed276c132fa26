#pragma once

#include <malloc.h>

#include <cstddef>

namespace hogwild {

/// Returns the size of all live allocations, or 0 under a sanitizer.
inline std::size_t allocated_bytes() {
  const auto heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

}  // namespace hogwild
