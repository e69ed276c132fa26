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

/// Writes a bitmap of the nonzeros of `block`, followed by their values.
void write_sparse_block(Codec& codec, std::span<const float> block) {
  BlockBitmap bitmap = mark_nonzeros(block);
  const std::span words = std::span(bitmap).first(count_bitmap_words(block));
  codec.elements(words);

  // Gather the elements whose bits are set. `bits &= bits - 1` clears the lowest set bit.
  std::array<float, kSparseBlockSize> nonzeros;
  float* next = nonzeros.data();
  for (std::size_t i = 0; i < words.size(); ++i) {
    const float* const group = &block[i * kBitsPerWord];
    if (words[i] == kFullWord) {
      next = std::copy_n(group, kBitsPerWord, next);
      continue;
    }
    for (std::uint64_t bits = words[i]; bits != 0; bits &= bits - 1) {
      *next++ = group[std::countr_zero(bits)];
    }
  }
  codec.elements(std::span(nonzeros.data(), next));
}

/// Reads `block` as a bitmap of its nonzeros, followed by their values. If the input is invalid,
/// fails `codec` and clears `block`.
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
  std::array<float, kSparseBlockSize> nonzeros;
  codec.elements(std::span(nonzeros).first(count));

  std::ranges::fill(block, 0.0F);
  if (!codec.ok()) return;

  // Scatter the values to the positions of the set bits. `bits &= bits - 1` clears the lowest one.
  const float* next = nonzeros.data();
  for (std::size_t i = 0; i < words.size(); ++i) {
    float* const group = &block[i * kBitsPerWord];
    if (words[i] == kFullWord) {
      std::copy_n(next, kBitsPerWord, group);
      next += kBitsPerWord;
      continue;
    }
    for (std::uint64_t bits = words[i]; bits != 0; bits &= bits - 1) {
      group[std::countr_zero(bits)] = *next++;
    }
  }
}

}  // namespace

void code_sparse(Codec& codec, std::span<float> values) {
  while (!values.empty()) {
    const std::span block = values.first(std::min(values.size(), kSparseBlockSize));
    values = values.subspan(block.size());
    if (codec.is_reading()) {
      read_sparse_block(codec, block);
    } else {
      write_sparse_block(codec, block);
    }
  }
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
