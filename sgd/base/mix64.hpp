#pragma once

#include <cstdint>

namespace hogwild::sgd {

/// Returns a well-mixed 64-bit hash of `x`. The function is a bijection. Digests, shuffles and the
/// assignment of blocks to nodes depend on it, so it must never change.
/// Source: the output function of splitmix64 (Steele, Lea and Flood, 2014).
[[nodiscard]] constexpr std::uint64_t mix64(std::uint64_t x) {
  x += 0x9e3779b97f4a7c15U;
  x = (x ^ (x >> 30U)) * 0xbf58476d1ce4e5b9U;
  x = (x ^ (x >> 27U)) * 0x94d049bb133111ebU;
  return x ^ (x >> 31U);
}

}  // namespace hogwild::sgd
