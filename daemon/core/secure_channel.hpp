#pragma once

#include <array>
#include <bitset>
#include <cassert>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "daemon/core/cluster_key.hpp"
#include "daemon/core/envelope.hpp"

struct evp_cipher_ctx_st;

namespace hogwild::daemon {

/// A sliding window that detects replayed message numbers of one sender.
///
/// A sender numbers its messages to all receivers in one sequence, so each receiver sees gaps. The
/// window is wide enough for 64 datagrams to each of 64 members.
/// Source: RFC 6479.
class ReplayWindow {
 public:
  /// How many of the most recent message numbers are tracked. Older numbers count as replays.
  static constexpr std::uint64_t kWidth = 4096;

  /// Returns true if the message `number` has not been seen. Numbers that are kWidth or more below
  /// the highest number seen count as seen.
  [[nodiscard]] bool is_new(std::uint64_t number) const {
    return number >= next_ || (next_ - number <= kWidth && !seen_[number % kWidth]);
  }

  /// Records `number` as seen, and slides the window forward if needed. Takes time proportional to
  /// the number of skipped numbers, up to kWidth.
  /// REQUIRES: is_new(number), and the message has been authenticated.
  void mark_seen(std::uint64_t number) {
    assert(is_new(number));
    if (number >= next_ + kWidth) {
      seen_.reset();
      next_ = number;
    }
    for (; next_ <= number; ++next_) seen_[next_ % kWidth] = false;
    seen_[number % kWidth] = true;
  }

 private:
  std::uint64_t next_ = 0;  ///< The largest number seen, plus one.
  std::bitset<kWidth> seen_;
};

/// A received message that passed all checks of SecureChannel. If the cluster has a key, it has
/// been authenticated and decrypted.
struct DecryptedMessage {
  Envelope envelope;
  /// Points into the channel's buffer, and is valid until the channel's next call. Without
  /// encryption, it points into the received bytes instead.
  std::span<const std::byte> payload;
};

/// Adds the plaintext header (Envelope) to outgoing datagrams between nodes, and checks and removes
/// it from incoming messages. If the cluster has a key, it also encrypts and authenticates
/// messages, and rejects replays. TCP uses TLS instead (daemon/net/cluster_tls.hpp).
///
/// An encrypted message has this layout:
///
///      0  envelope   24 bytes, in plaintext
///     24  u16        id of the cluster key
///     26  u48        message number, counted per process and socket
///     32  ...        payload, encrypted with AES-256-GCM
///         16 bytes   authentication tag, which also covers the first 32 bytes
///
/// The AES key is derived from the cluster key with HKDF-Expand (RFC 5869). The inputs are the
/// protocol version, the cluster name, the sender's id and socket, and the upper bits of the
/// message number, so the key changes every 2^24 messages. The nonce is the message number. Hence
/// no nonce repeats under a key, although no state survives a restart.
///
/// Only the recipient in the envelope accepts a message, and only once, so a recorded message is
/// useless at another process or after a restart. Broadcast deltas have no recipient, but they are
/// deduplicated by their own sequence numbers.
///
/// AES-256-GCM took 0.9 µs for 1,400 bytes in our measurement, and ChaCha20-Poly1305 1.3 µs.
/// The class does no I/O and reads no clock. It allocates once per sender, not per datagram.
/// Thread safety: not thread-safe.
class SecureChannel {
 public:
  using Bytes = std::vector<std::byte>;
  using ByteView = std::span<const std::byte>;

  /// Size of the plaintext header of an encrypted message: envelope, key id and message number.
  static constexpr std::size_t kEncryptedHeaderBytes = Envelope::kBytes + 8;
  /// Size of the AES-GCM authentication tag at the end of an encrypted message.
  static constexpr std::size_t kTagBytes = 16;
  /// Maximum number of encrypted messages per socket. Sending 2^48 messages takes years.
  static constexpr std::uint64_t kMaxMessages = std::uint64_t{1} << 48U;
  /// Number of messages after which a sender derives a new AES key.
  static constexpr std::uint64_t kMessagesPerKey = std::uint64_t{1} << 24U;

  /// Creates the channel of the process with the short id `self`, in the cluster named `cluster`.
  /// Empty `keys` disable encryption. Only tests set `first_number`, the number of the first
  /// message.
  /// REQUIRES: self != 0.
  SecureChannel(std::string cluster, std::uint64_t self, KeyRing keys,
                std::uint64_t first_number = 0);

  /// Replaces the cluster keys. The message numbers and the records that detect replays are
  /// preserved.
  void set_keys(KeyRing keys);
  /// Replaces the cluster name. The message numbers continue, so no nonce repeats even if an
  /// earlier name returns.
  void set_cluster(std::string cluster);
  [[nodiscard]] const std::string& cluster() const { return cluster_; }
  [[nodiscard]] const KeyRing& keys() const { return keys_; }
  /// Returns true if the channel has a key, and so encrypts all messages.
  [[nodiscard]] bool is_encrypted() const { return !keys_.empty(); }
  /// Returns the number of bytes that the channel adds to each payload.
  [[nodiscard]] std::size_t overhead() const {
    return is_encrypted() ? kEncryptedHeaderBytes + kTagBytes : Envelope::kBytes;
  }

  /// Appends a UDP datagram with a header and `payload` to `out`, encrypted if there is a key.
  /// `channel` names the protocol of the payload. `recipient` is a member's short id, or 0 for any
  /// process. Returns false, and appends nothing, if the socket has already sent kMaxMessages
  /// encrypted messages.
  [[nodiscard]] bool encrypt_datagram(Channel channel, std::uint64_t recipient, ByteView payload,
                                      Bytes& out);
  /// Checks a received UDP datagram, and decrypts it if there is a key. On failure, returns the
  /// reason and does not record the message as seen.
  [[nodiscard]] std::expected<DecryptedMessage, RefusalReason> decrypt_datagram(ByteView message);

 private:
  /// The sockets of a node. Each socket has its own message numbers and derived keys.
  enum Lane : std::uint8_t { kGossipLane, kDataLane, kLaneCount };
  [[nodiscard]] static Lane datagram_lane(Channel channel) {
    return channel == Channel::kMembership ? kGossipLane : kDataLane;
  }

  /// Frees an OpenSSL cipher context, which also zeroes its key.
  struct ContextDeleter {
    void operator()(evp_cipher_ctx_st* context) const;
  };
  using CipherContext = std::unique_ptr<evp_cipher_ctx_st, ContextDeleter>;
  /// The AES key for one sender, socket and range of kMessagesPerKey message numbers.
  struct DerivedKey {
    std::uint16_t cluster_key_id;
    std::uint32_t generation;  ///< The message number divided by kMessagesPerKey.
    std::array<std::byte, 32> bytes;
    ~DerivedKey() { wipe(bytes); }
  };
  struct SendLane {
    std::uint64_t next_number = 0;
    CipherContext context;  ///< Holds the last message's key; null before the first message.
  };
  struct ReceiveLane {
    std::optional<DerivedKey> key;  ///< The cached key of the last accepted message.
    ReplayWindow window;
  };
  struct Sender {
    std::array<ReceiveLane, kLaneCount> lanes;
    std::uint64_t last_used = 0;  ///< decrypted_count_ at the last message, for LRU eviction.
  };

  /// Drops all cipher contexts and derived keys, so that no old key material stays in memory.
  void forget_derived_keys();
  [[nodiscard]] static CipherContext new_context(bool encrypts, const DerivedKey* key);
  [[nodiscard]] DerivedKey derive_key(const ClusterKey& key, std::uint64_t sender, Lane lane,
                                      std::uint32_t generation) const;
  void encrypt_payload(Lane lane, ByteView payload, std::span<std::byte> message);
  [[nodiscard]] bool decrypt_payload(const DerivedKey& key, std::uint64_t number, ByteView message);
  [[nodiscard]] Sender& add_sender(std::uint64_t id);

  // Fixed after construction.
  std::uint64_t self_;
  // Mutable state.
  std::string cluster_;
  std::uint32_t cluster_hash_;
  KeyRing keys_;
  std::array<SendLane, kLaneCount> sending_;
  CipherContext decrypt_context_;
  std::optional<DerivedKey> decrypt_key_;  ///< The key that `decrypt_context_` has expanded.
  std::unordered_map<std::uint64_t, Sender> senders_;
  std::uint64_t decrypted_count_ = 0;
  Bytes plaintext_;
};

}  // namespace hogwild::daemon
