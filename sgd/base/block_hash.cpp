#include "sgd/base/block_hash.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace hogwild::sgd {

std::uint64_t hash_chunk(std::span<const std::byte> bytes) {
  return XXH3_64bits(bytes.data(), bytes.size());
}

}  // namespace hogwild::sgd
