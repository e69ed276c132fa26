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

/// HMAC with SHA-256 (RFC 2104).
[[nodiscard]] std::array<std::byte, 32> hmac_sha256(std::span<const std::byte> key,
                                                    std::span<const std::byte> message);

/// Overwrites `bytes` with zeros, even if nothing reads them afterwards.
void wipe(std::span<std::byte> bytes);

/// Wipes memory before it is freed.
template <typename T>
struct WipingAllocator : std::allocator<T> {
  void deallocate(T* first, std::size_t count) {
    wipe(std::as_writable_bytes(std::span(first, count)));
    std::allocator<T>::deallocate(first, count);
  }
};
/// The text of keys. Test: no_text_of_a_key_stays_in_freed_memory.
using KeyText = std::basic_string<char, std::char_traits<char>, WipingAllocator<char>>;

/// One key of a cluster. Every process that has it can be a member.
struct ClusterKey {
  static constexpr std::size_t kBytes = 32;

  /// HKDF-Extract of the bytes in the file (RFC 5869): what all other keys are expanded from.
  std::array<std::byte, kBytes> root{};
  /// The public name of the key. It reveals nothing about the key itself.
  std::uint16_t id = 0;

  ClusterKey() = default;
  ClusterKey(const ClusterKey&) = default;
  ClusterKey& operator=(const ClusterKey&) = default;
  ~ClusterKey() { wipe(root); }
  friend bool operator==(const ClusterKey&, const ClusterKey&) = default;
};

/// The first key encrypts, and all of them decrypt. Empty: nothing is encrypted.
using KeyRing = std::vector<ClusterKey>;

/// The most keys in a file, because members exchange the ids of all their keys.
inline constexpr std::size_t kMaxKeys = 6;

/// Four hex digits.
[[nodiscard]] std::string format_key_id(std::uint16_t id);
[[nodiscard]] std::string format_key_ids(const KeyRing& keys, std::string_view separator);

/// Reads one key per line (base64 of 32 bytes). Skips empty lines and comment lines (#).
/// Error: a sentence with the line, never with the key.
[[nodiscard]] std::expected<KeyRing, std::string> parse_keys(std::string_view text);

/// parse_keys() for a file that only its owner and group can read. An error begins with the option
/// and the file.
[[nodiscard]] std::expected<KeyRing, std::string> read_key_file(const std::filesystem::path& path);

/// The text of a key file with a new random key. Throws if the system has no random bytes.
[[nodiscard]] KeyText generate_key_file();

/// The three steps that change the key of a running cluster. Finish each step on all nodes before
/// the next one; /v1/members shows the keys of each node. No message is refused meanwhile.
enum class RotationStep {
  kAdd,      ///< a new key comes last: it opens
  kPromote,  ///< the last key comes first: it seals
  kRetire    ///< all but the first go
};

/// Applies a step to a key file, and replaces it as a whole. Comments stay with their keys. Owner
/// and mode stay. kAdd creates a missing file with mode 0600. Returns a sentence about the new
/// keys. An error names the file, which is then unchanged.
[[nodiscard]] std::expected<std::string, std::string> rotate_key_file(
    const std::filesystem::path& path, RotationStep step);

}  // namespace hogwild::daemon
