#include "sgd/base/block_hash.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <vector>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {

std::uint64_t hash_chunk(std::span<const std::byte> bytes) {
  return XXH3_64bits(bytes.data(), bytes.size());
}

std::uint64_t hash_bytes(std::span<const std::byte> bytes, unsigned threads) {
  std::vector<std::uint64_t> hashes((bytes.size() + kHashChunkBytes - 1) / kHashChunkBytes);
  parallel_for_ranges(
      bytes.size(), kHashChunkBytes, threads, [&](std::size_t first, std::size_t last) {
        hashes[first / kHashChunkBytes] = hash_chunk(bytes.subspan(first, last - first));
      });
  return hash_chunk(std::as_bytes(std::span(hashes)));
}

}  // namespace hogwild::sgd
