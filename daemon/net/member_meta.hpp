#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace hogwild::daemon {

/// What a node announces through membership, which does not interpret it: u16 data_port, u8 length
/// and text of http, u8 length and text of version, u16 a key.
struct MemberMeta {
  std::uint16_t data_port = 0;  ///< UDP, at the gossip address: deltas have a socket of their own
  std::string http;             ///< HOST:PORT of the status endpoint; at most 72 bytes
  std::string version;          ///< at most 32 bytes
  std::vector<std::uint16_t> keys{};  ///< ids of the keys that it has, the sealing one first

  friend bool operator==(const MemberMeta&, const MemberMeta&) = default;
};

/// Longer texts are cut. REQUIRES: at most kMostKeys keys.
[[nodiscard]] std::vector<std::byte> encode_meta(const MemberMeta& meta);
/// Nothing if the bytes are no meta of this version of the protocol.
[[nodiscard]] std::optional<MemberMeta> decode_meta(std::span<const std::byte> bytes);

/// Only the data port, or 0 if there is none. Called for each datagram that is sent.
[[nodiscard]] std::uint16_t data_port_of(std::span<const std::byte> bytes);

}  // namespace hogwild::daemon
