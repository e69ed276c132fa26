#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>
#include <string_view>

#include "sgd/base/mix64.hpp"
#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {

/// Returns a checksum that detects any change to a single word, because each step is a bijection.
/// Changing it changes the model file format.
[[nodiscard]] inline std::uint64_t hash_words(std::string_view bytes) {
  std::uint64_t sum = mix64(bytes.size());
  for (std::size_t at = 0; at < bytes.size(); at += sizeof(std::uint64_t)) {
    std::uint64_t word = 0;
    std::memcpy(&word, bytes.data() + at, std::min(sizeof word, bytes.size() - at));
    sum = mix64(sum + word);
  }
  return sum;
}

/// The size of the chunks that hash_bytes() hashes independently, and thus in parallel.
inline constexpr std::size_t kHashChunkBytes = std::size_t{1} << 20U;

/// Returns a 64-bit checksum of `bytes`, computed on the calling thread. It detects accidental
/// corruption but is not cryptographic. Changing it changes the cache file format.
[[nodiscard]] inline std::uint64_t hash_chunk(std::span<const std::byte> bytes) {
  constexpr std::size_t kLanes = 8;
  constexpr std::uint64_t kFactor = 0x9e3779b185ebca87U;
  std::uint64_t lane[kLanes] = {1, 2, 3, 4, 5, 6, 7, 8};
  const auto add = [&lane](const std::byte* from) {
    std::uint64_t word[kLanes];
    std::memcpy(word, from, sizeof word);
    for (std::size_t i = 0; i < kLanes; ++i) {
      // Each step is a bijection in both the lane and the word, so a single changed word always
      // changes the hash. The rotation feeds the well-mixed high bits back into the low bits.
      lane[i] = std::rotl(lane[i] ^ word[i], 29) * kFactor;
    }
  };
  std::size_t at = 0;
  for (; bytes.size() - at >= sizeof lane; at += sizeof lane) add(bytes.data() + at);
  std::byte rest[sizeof lane] = {};
  if (at < bytes.size()) std::memcpy(rest, bytes.data() + at, bytes.size() - at);
  add(rest);
  std::uint64_t hash = mix64(bytes.size());
  for (const std::uint64_t state : lane) hash = mix64(hash ^ state);
  return hash;
}

/// Returns a 64-bit checksum of a large buffer, computed on up to `threads` threads. The result
/// does not depend on `threads`. It combines hash_chunk() of each chunk with the chunk's offset.
[[nodiscard]] inline std::uint64_t hash_bytes(std::span<const std::byte> bytes, unsigned threads) {
  std::atomic<std::uint64_t> sum{mix64(bytes.size())};
  parallel_for_ranges(bytes.size(), kHashChunkBytes, threads,
                      [&](std::size_t first, std::size_t last) {
                        // Relaxed: a sum does not depend on the order, and joining the threads
                        // publishes it.
                        sum.fetch_add(mix64(hash_chunk(bytes.subspan(first, last - first)) + first),
                                      std::memory_order_relaxed);
                      });
  return sum.load();
}

}  // namespace hogwild::sgd
