#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string_view>

#include "daemon/os/version.hpp"

namespace hogwild::daemon {

/// The protocol that a message between nodes belongs to. A RefusalHint has the number 3.
enum class Channel : std::uint8_t {
  kMembership = 1,   ///< Membership (SWIM).
  kReplication = 2,  ///< The training run.
};

/// The reason why a node dropped a received message. The values are sent in RefusalHint messages,
/// so they must not change.
enum class RefusalReason : std::uint8_t {
  kTruncated = 0,      ///< The message is shorter than its headers.
  kWrongProtocol = 1,  ///< The magic bytes are wrong, or the sender id is 0.
  kOtherVersion = 2,   ///< The sender uses another protocol version.
  kOtherCluster = 3,   ///< The sender uses another cluster name.
  kBadChannel = 4,     ///< The channel number is unknown.
  kNotEncrypted = 5,   ///< The receiver has a key, but the message is not encrypted.
  kEncrypted = 6,      ///< The message is encrypted, but the receiver has no key.
  kUnknownKey = 7,     ///< The message is encrypted with a key that the receiver does not have.
  kForged = 8,         ///< Authentication failed: the message was modified or forged.
  kReplayed = 9,       ///< The message is a duplicate, or too old for the replay window.
  kOtherProcess = 10,  ///< The message is for another process, such as a predecessor.
};
/// The number of RefusalReason values.
inline constexpr std::size_t kRefusalReasonCount = 11;

/// Returns the label of the reason in metrics and logs, such as "truncated" or "other_key".
[[nodiscard]] std::string_view to_string(RefusalReason refusal);

/// The plaintext header of every UDP datagram and TCP message between nodes. It is encoded in 24
/// bytes, little-endian:
///
///     0  'h' 'w'   magic bytes
///     2  u8        protocol version
///     3  u8        channel, plus 128 if the payload is encrypted
///     4  u32       hash of the cluster name
///     8  u64       short id of the sender
///    16  u64       short id of the recipient, or 0 for any process
///
/// daemon/core/secure_channel.hpp describes the rest of an encrypted datagram.
struct Envelope {
  /// The size of the encoded header.
  static constexpr std::size_t kBytes = 24;
  /// The position of the byte that holds the channel and kEncryptedBit.
  static constexpr std::uint32_t kChannelOffset = 3;
  static constexpr std::uint8_t kEncryptedBit = 0x80;

  Channel channel = Channel::kMembership;
  bool is_encrypted = false;
  std::uint64_t sender = 0;     ///< Short id of the sending process.
  std::uint64_t recipient = 0;  ///< Short id of the receiving process, or 0 for any process.
};

/// The encoded header of a message between nodes.
using EnvelopeBytes = std::array<std::byte, Envelope::kBytes>;

/// Returns the hash that identifies a cluster in envelopes: 64-bit FNV-1a, folded to 32 bits.
[[nodiscard]] std::uint32_t hash_cluster_name(std::string_view cluster_name);

/// Encodes the header of a message between nodes. `cluster` is the hash of the cluster's name, from
/// hash_cluster_name().
[[nodiscard]] EnvelopeBytes encode(const Envelope& envelope, std::uint32_t cluster);
/// Decodes the envelope at the start of an untrusted message. Fails unless the message has this
/// protocol version and the cluster hash `cluster`, and is addressed to the short id `self` or to
/// any process. Does not authenticate the message.
[[nodiscard]] std::expected<Envelope, RefusalReason> decode_envelope(
    std::span<const std::byte> message, std::uint32_t cluster, std::uint64_t self);

/// The response to a TCP request that a node refuses because the two nodes are configured
/// differently, for example with different keys. It is not authenticated, so it is only counted and
/// shown to the operator. Its 16-byte encoding is the same in all protocol versions:
///
///     0  'h' 'w', u8 protocol version of the refusing node, u8 3
///     4  u8 reason, 3 zero bytes
///     8  u64 sender id from the envelope of the request
struct RefusalHint {
  std::uint8_t version = protocol_version();  ///< Protocol version of the refusing node.
  RefusalReason reason = RefusalReason::kWrongProtocol;
  std::uint64_t requester = 0;  ///< Short id of the node whose request was refused.
};

/// An encoded RefusalHint, the response that tells a node why its request was refused.
using HintBytes = std::array<std::byte, 16>;

/// Encodes the reason for refusing a TCP request, in a 16-byte format that all protocol versions
/// can read.
[[nodiscard]] HintBytes encode(const RefusalHint& hint);
/// Decodes a response that says why a node of any protocol version refused a TCP request. Returns
/// nullopt if `message` is not such a response.
[[nodiscard]] std::optional<RefusalHint> decode_hint(std::span<const std::byte> message);
/// Returns the response (hint) that tells the sender of the TCP `request` that it was refused for
/// the reason `refusal`. Returns nullopt if the cause is not a different version, cluster name or
/// key, or if the request is too short or itself a hint.
[[nodiscard]] std::optional<RefusalHint> make_hint(std::span<const std::byte> request,
                                                   RefusalReason refusal);

}  // namespace hogwild::daemon
