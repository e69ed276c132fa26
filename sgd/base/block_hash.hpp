#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace hogwild::sgd {

/// Returns the 64-bit XXH3 (xxHash) of `bytes`. It detects accidental corruption, but is not
/// cryptographic. Changing the hash function would change model digests and the row file and
/// checkpoint formats.
[[nodiscard]] std::uint64_t hash_chunk(std::span<const std::byte> bytes);
[[nodiscard]] inline std::uint64_t hash_chunk(std::string_view text) {
  return hash_chunk(std::as_bytes(std::span(text)));
}

}  // namespace hogwild::sgd
