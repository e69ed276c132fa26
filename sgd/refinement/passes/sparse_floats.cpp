#include "sgd/refinement/passes/sparse_floats.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>

namespace hogwild::sgd {
namespace {

constexpr std::size_t kBitsPerWord = 64;
constexpr std::uint64_t kFullWord = ~std::uint64_t{0};
/// A block and its nonzeros fit into the L1 cache together.
constexpr std::size_t kSparseBlockSize = 4096;

using BlockBitmap = std::array<std::uint64_t, kSparseBlockSize / kBitsPerWord>;

std::size_t count_bitmap_words(std::span<const float> block) {
  return (block.size() + kBitsPerWord - 1) / kBitsPerWord;
}

/// Returns the bitmap of `block`. It first computes one byte per element, which vectorizes.
BlockBitmap mark_nonzeros(std::span<const float> block) {
  std::array<std::uint8_t, kSparseBlockSize> flags{};
  for (std::size_t i = 0; i < block.size(); ++i) {
    flags[i] = std::bit_cast<std::uint32_t>(block[i]) != 0 ? 1 : 0;
  }

  // This factor moves the lowest bit of byte k to bit 56 + k, without any carry.
  constexpr std::uint64_t kGatherBits = 0x0102'0408'1020'4080;
  std::array<std::uint8_t, sizeof(BlockBitmap)> bitmap;
  for (std::size_t i = 0; i < bitmap.size(); ++i) {
    std::uint64_t eight_flags = 0;
    std::memcpy(&eight_flags, &flags[8 * i], sizeof eight_flags);
    bitmap[i] = static_cast<std::uint8_t>((eight_flags * kGatherBits) >> 56U);
  }
  return std::bit_cast<BlockBitmap>(bitmap);
}

/// Converts between a float and its leading bits, which are sent as the unsigned integer `Bits`.
template <class Bits>
struct LeadingBits {
  static constexpr unsigned kOmitted = 8 * (sizeof(float) - sizeof(Bits));

  static Bits from_float(float value) {
    return static_cast<Bits>(std::bit_cast<std::uint32_t>(value) >> kOmitted);
  }
  static float to_float(Bits bits) { return std::bit_cast<float>(std::uint32_t{bits} << kOmitted); }
};

/// Writes a bitmap of the nonzeros of `block`, followed by the leading `Bits` of their values.
template <class Bits>
void write_sparse_block(Codec& codec, std::span<const float> block) {
  BlockBitmap bitmap = mark_nonzeros(block);
  const std::span words = std::span(bitmap).first(count_bitmap_words(block));
  codec.elements(words);

  // Gather the elements whose bits are set. `bits &= bits - 1` clears the lowest set bit.
  std::array<Bits, kSparseBlockSize> nonzeros;
  Bits* next = nonzeros.data();
  for (std::size_t i = 0; i < words.size(); ++i) {
    const float* const group = &block[i * kBitsPerWord];
    if (words[i] == kFullWord) {
      for (std::size_t k = 0; k < kBitsPerWord; ++k) {
        next[k] = LeadingBits<Bits>::from_float(group[k]);
      }
      next += kBitsPerWord;
      continue;
    }
    for (std::uint64_t bits = words[i]; bits != 0; bits &= bits - 1) {
      *next++ = LeadingBits<Bits>::from_float(group[std::countr_zero(bits)]);
    }
  }
  codec.elements(std::span(nonzeros.data(), next));
}

/// Reads `block` as a bitmap of its nonzeros, followed by their values. If the input is invalid,
/// fails `codec` and clears `block`.
template <class Bits>
void read_sparse_block(Codec& codec, std::span<float> block) {
  // Read the bitmap, which must have no bit beyond the end of the block.
  BlockBitmap bitmap{};
  const std::span words = std::span(bitmap).first(count_bitmap_words(block));
  codec.elements(words);
  const std::size_t last_bits = block.size() % kBitsPerWord;
  codec.check([&] { return last_bits == 0 || (words.back() >> last_bits) == 0; });

  // Read one value for each set bit.
  std::size_t count = 0;
  for (const std::uint64_t word : words) count += static_cast<std::size_t>(std::popcount(word));
  std::array<Bits, kSparseBlockSize> nonzeros;
  codec.elements(std::span(nonzeros).first(count));

  std::ranges::fill(block, 0.0F);
  if (!codec.ok()) return;

  // Scatter the values to the positions of the set bits. `bits &= bits - 1` clears the lowest one.
  const Bits* next = nonzeros.data();
  for (std::size_t i = 0; i < words.size(); ++i) {
    float* const group = &block[i * kBitsPerWord];
    if (words[i] == kFullWord) {
      for (std::size_t k = 0; k < kBitsPerWord; ++k) {
        group[k] = LeadingBits<Bits>::to_float(next[k]);
      }
      next += kBitsPerWord;
      continue;
    }
    for (std::uint64_t bits = words[i]; bits != 0; bits &= bits - 1) {
      group[std::countr_zero(bits)] = LeadingBits<Bits>::to_float(*next++);
    }
  }
}

template <class Bits>
void code_sparse_blocks(Codec& codec, std::span<float> values) {
  while (!values.empty()) {
    const std::span block = values.first(std::min(values.size(), kSparseBlockSize));
    values = values.subspan(block.size());
    if (codec.is_reading()) {
      read_sparse_block<Bits>(codec, block);
    } else {
      write_sparse_block<Bits>(codec, block);
    }
  }
}

/// The bits of a float that a rounded tail omits.
constexpr std::uint32_t kLowFloatBits = 0xFFFF;

/// Rounds `count` values to the nearest bfloat16.
void round_floats(const float* __restrict values, std::size_t count, float* __restrict rounded) {
  // The two highest exponents are truncated instead, because a carry would change what is finite.
  constexpr std::uint32_t kHighExponent = 0x7F00'0000;
  for (std::size_t i = 0; i < count; ++i) {
    const auto bits = std::bit_cast<std::uint32_t>(values[i]);
    const std::uint32_t half =
        (bits & kHighExponent) == kHighExponent ? 0 : (kLowFloatBits + 1) / 2;
    rounded[i] = std::bit_cast<float>((bits + half) & ~kLowFloatBits);
  }
}

}  // namespace

void round_tail(std::span<const float> values, std::span<float> rounded) {
  const std::size_t exact = std::min(values.size(), kExactLeadingFloats);
  std::ranges::copy(values.first(exact), rounded.begin());
  round_floats(values.data() + exact, values.size() - exact, rounded.data() + exact);
}

bool has_rounded_tail(std::span<const float> values) {
  if (values.size() <= kExactLeadingFloats) return false;

  // A loop without an early exit vectorizes.
  std::uint32_t bits = 0;
  for (const float value : values.subspan(kExactLeadingFloats)) {
    bits |= std::bit_cast<std::uint32_t>(value);
  }
  return (bits & kLowFloatBits) == 0;
}

void code_rounded(Codec& codec, std::span<float> values) {
  const std::size_t exact = std::min(values.size(), kExactLeadingFloats);
  code_sparse_blocks<std::uint32_t>(codec, values.first(exact));
  code_sparse_blocks<std::uint16_t>(codec, values.subspan(exact));
}

void code_sparse(Codec& codec, std::span<float> values) {
  code_sparse_blocks<std::uint32_t>(codec, values);
}

void code_sparse(Codec& codec, std::vector<float>& values, std::size_t count) {
  codec.expect(count / 8);  // Even a vector of zeros has its bitmaps.
  if (codec.is_reading() && codec.ok()) {
    reserve_large(values, count);
    values.resize(count);
  }
  codec.check([&] { return values.size() == count; });
  code_sparse(codec, values);
}

}  // namespace hogwild::sgd
