#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "daemon/net/cluster_key.hpp"
#include "sgd/data/codec.hpp"

namespace hogwild::daemon {

/// What a node announces through membership, which does not interpret it.
struct MemberMeta {
  static constexpr std::size_t kMaxHttpBytes = 72;
  static constexpr std::size_t kMaxVersionBytes = 32;

  std::uint16_t data_port = 0;  ///< UDP, at the gossip address: deltas have a socket of their own
  std::string http;             ///< HOST:PORT of the status endpoint
  std::string version;
  std::vector<std::uint16_t> keys{};  ///< ids of its keys, the one that encrypts first

  friend bool operator==(const MemberMeta&, const MemberMeta&) = default;
  /// The keys fill the rest of `size` bytes.
  friend void code(sgd::Codec& codec, MemberMeta& meta, std::size_t size) {
    codec.fixed(meta.data_port);
    codec.array(meta.http, kMaxHttpBytes);
    codec.array(meta.version, kMaxVersionBytes);
    codec.raw(meta.keys,
              std::min(kMaxKeys, (size - 4 - meta.http.size() - meta.version.size()) / 2));
  }
};

/// Cuts texts that are too long. REQUIRES: at most kMostKeys keys.
[[nodiscard]] inline std::vector<std::byte> encode_meta(MemberMeta meta) {
  meta.http = meta.http.substr(0, MemberMeta::kMaxHttpBytes);
  meta.version = meta.version.substr(0, MemberMeta::kMaxVersionBytes);
  return sgd::encode(meta, std::size_t{0});
}

/// Nothing if the bytes are no meta of this version of the protocol.
[[nodiscard]] inline std::optional<MemberMeta> decode_meta(std::span<const std::byte> bytes) {
  return sgd::decode<MemberMeta>(bytes, bytes.size());
}

/// Only the data port, or 0 if there is none. Called for each datagram that is sent.
[[nodiscard]] inline std::uint16_t decode_data_port(std::span<const std::byte> bytes) {
  std::uint16_t port = 0;
  if (bytes.size() >= sizeof port) std::memcpy(&port, bytes.data(), sizeof port);
  return port;
}

}  // namespace hogwild::daemon
