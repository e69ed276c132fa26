#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace hogwild::sgd {

/// The size of the chunks that hash_bytes() hashes independently, and thus in parallel.
inline constexpr std::size_t kHashChunkBytes = std::size_t{1} << 20U;

/// Returns the 64-bit XXH3 (xxHash) of `bytes`. It detects accidental corruption, but is not
/// cryptographic. Changing it changes the digests of models, and the formats of row files and
/// checkpoints.
[[nodiscard]] std::uint64_t hash_chunk(std::span<const std::byte> bytes);
[[nodiscard]] inline std::uint64_t hash_chunk(std::string_view text) {
  return hash_chunk(std::as_bytes(std::span(text)));
}

/// Returns hash_chunk() of the hashes of the chunks of a large buffer, computed on up to `threads`
/// threads. The result does not depend on `threads`.
[[nodiscard]] std::uint64_t hash_bytes(std::span<const std::byte> bytes, unsigned threads);

}  // namespace hogwild::sgd
