#pragma once

// Tests 16 bytes of text at a time, with instructions that every 64-bit processor has. The compiler
// translates the operators of a ByteVector to SSE2 on x86-64, and to NEON on Arm.

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

namespace hogwild::sgd {

/// Sixteen bytes of text. Bytes beyond ASCII are negative. A comparison sets all bits of each
/// matching byte, and clears the other bytes.
using ByteVector = signed char __attribute__((vector_size(16)));

/// Returns the bytes at `text`, which need not be aligned. REQUIRES: 16 bytes are readable.
[[nodiscard]] inline ByteVector load_bytes(const char* text) {
  ByteVector bytes;
  std::memcpy(&bytes, text, sizeof bytes);
  return bytes;
}

/// Implements gather_top_bits() for processors that have no instruction for it.
[[nodiscard]] inline std::uint64_t gather_top_bits_portably(ByteVector bytes) {
  static_assert(std::endian::native == std::endian::little);
  // The multiplication moves the top bit of byte i to bit 56 + i.
  const auto gather = [](std::uint64_t word) {
    return ((word & 0x8080808080808080U) * 0x0002040810204081U) >> 56U;
  };
  const auto [low, high] = std::bit_cast<std::array<std::uint64_t, 2>>(bytes);
  return gather(low) | (gather(high) << 8U);
}

/// Returns a mask whose bit i is the top bit of bytes[i].
[[nodiscard]] inline std::uint64_t gather_top_bits(ByteVector bytes) {
#ifdef __SSE2__
  return static_cast<std::uint32_t>(_mm_movemask_epi8(std::bit_cast<__m128i>(bytes)));
#else
  return gather_top_bits_portably(bytes);
#endif
}

}  // namespace hogwild::sgd
