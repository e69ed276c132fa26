#pragma once

#include <cassert>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "daemon/core/cluster_key.hpp"
#include "sgd/base/codec.hpp"

namespace hogwild::daemon {

/// The metadata that a node gossips in its membership profile. The membership protocol treats the
/// encoded form as opaque bytes.
struct MemberMeta {
  /// The maximum length of `http`.
  static constexpr std::size_t kMaxHttpBytes = 72;
  /// The maximum length of `version`. encode_meta() truncates a longer string.
  static constexpr std::size_t kMaxVersionBytes = 32;

  std::string http;                   ///< HOST:PORT of the node's HTTP API.
  std::string version;                ///< Version of the program.
  std::vector<std::uint16_t> keys{};  ///< Ids of the node's cluster keys; the first encrypts.
  bool has_upload_url = false;        ///< True if the node writes output files and has --upload.
  /// True once other nodes need not wait for this node's upload: it has ended, or will never begin.
  bool is_upload_over = false;

  friend bool operator==(const MemberMeta&, const MemberMeta&) = default;
  friend void code(sgd::Codec& codec, MemberMeta& meta) {
    codec.array(meta.http, kMaxHttpBytes);
    codec.array(meta.version, kMaxVersionBytes);
    codec.array(meta.keys, kMaxKeys);
    codec.flags(meta.has_upload_url, meta.is_upload_over);
  }
};

/// Encodes a node's metadata for its membership profile. Truncates a long version.
/// REQUIRES: meta.keys.size() <= kMaxKeys, and meta.http.size() <= kMaxHttpBytes.
[[nodiscard]] inline std::vector<std::byte> encode_meta(MemberMeta meta) {
  assert(meta.keys.size() <= kMaxKeys && meta.http.size() <= MemberMeta::kMaxHttpBytes);
  meta.version = meta.version.substr(0, MemberMeta::kMaxVersionBytes);
  return sgd::encode(meta);
}

/// Decodes the metadata in a member's profile. Returns nullopt if the bytes are malformed.
[[nodiscard]] inline std::optional<MemberMeta> decode_meta(std::span<const std::byte> bytes) {
  return sgd::decode<MemberMeta>(bytes);
}

}  // namespace hogwild::daemon
