#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::daemon {

/// Returns the HMAC-SHA-256 of `message` under `key` (RFC 2104).
[[nodiscard]] std::array<std::byte, 32> hmac_sha256(std::span<const std::byte> key,
                                                    std::span<const std::byte> message);

/// Overwrites `bytes` with zeros in a way that the compiler cannot optimize away.
void wipe(std::span<std::byte> bytes);

/// An allocator that zeroes memory before freeing it, for containers that hold secrets.
template <typename T>
struct WipingAllocator : std::allocator<T> {
  void deallocate(T* first, std::size_t count) {
    wipe(std::as_writable_bytes(std::span(first, count)));
    std::allocator<T>::deallocate(first, count);
  }
};
/// A string for the contents of key files. Its heap memory is zeroed when it is freed.
using KeyText = std::basic_string<char, std::char_traits<char>, WipingAllocator<char>>;

/// A shared secret that encrypts and authenticates the traffic between nodes. Any process that has
/// the key can join the cluster. The destructor zeroes the secret.
struct ClusterKey {
  static constexpr std::size_t kBytes = 32;

  /// HKDF-Extract (RFC 5869) of the key in the file. All encryption keys are derived from it.
  std::array<std::byte, kBytes> root{};
  /// Public identifier of the key, which is sent in messages. It does not reveal the key.
  std::uint16_t id = 0;

  ClusterKey() = default;
  ClusterKey(const ClusterKey&) = default;
  ClusterKey& operator=(const ClusterKey&) = default;
  ~ClusterKey() { wipe(root); }
  friend bool operator==(const ClusterKey&, const ClusterKey&) = default;

  /// Derives the key for the purpose `info` with HKDF-Expand. REQUIRES: info.size() <= 1024.
  [[nodiscard]] std::array<std::byte, kBytes> expand(std::span<const std::byte> info) const;
};

/// The cluster keys of a node. The first key encrypts, and all keys decrypt.
/// An empty ring disables encryption.
using KeyRing = std::vector<ClusterKey>;

/// Maximum number of keys in a key file. The ids of all keys must fit into a member's metadata.
inline constexpr std::size_t kMaxKeys = 6;

/// Formats the id of a cluster key as four hexadecimal digits.
[[nodiscard]] std::string format_key_id(std::uint16_t id);
/// Formats the ids of all keys as hexadecimal numbers, joined by `separator`.
[[nodiscard]] std::string format_key_ids(const KeyRing& keys, std::string_view separator);

/// Parses the contents of a key file: one key per line, as 32 bytes in base64. Skips blank lines
/// and lines that start with '#'. Fails if a key is malformed or repeated, or unless there are 1 to
/// kMaxKeys keys. The error message gives the line number, but never a key.
[[nodiscard]] std::expected<KeyRing, std::string> parse_keys(std::string_view text);

/// Reads and parses a key file. Fails if other users can read or write the file, or if its group
/// can write it. The error message starts with "--key-file PATH: ".
[[nodiscard]] std::expected<KeyRing, std::string> read_key_file(const std::filesystem::path& path);

/// Returns the contents of a key file with one new random key, preceded by a comment line. Throws
/// std::runtime_error if the system cannot provide random bytes.
[[nodiscard]] KeyText generate_key_file();

/// The three steps that replace the key of a running cluster without losing messages. Each step
/// must reach all nodes before the next step begins; /v1/members shows the keys of each node.
enum class RotationStep {
  kAdd,      ///< Appends a new key, so that nodes can decrypt with it.
  kPromote,  ///< Moves the last key to the front, so that nodes encrypt with it.
  kRetire    ///< Removes all keys except the first.
};

/// Applies a rotation step to a key file, and replaces the file atomically. Preserves the owner,
/// the mode, and the comments before each key. kAdd creates a missing file with mode 0600. Returns
/// a human-readable description of the resulting keys. On error, the file is unchanged.
[[nodiscard]] std::expected<std::string, std::string> rotate_key_file(
    const std::filesystem::path& path, RotationStep step);

}  // namespace hogwild::daemon
