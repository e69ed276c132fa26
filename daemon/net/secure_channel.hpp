#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "daemon/net/cluster_key.hpp"
#include "daemon/net/envelope.hpp"

struct evp_cipher_ctx_st;

namespace hogwild::daemon {

/// Remembers which message numbers of one sender were seen.
///
/// Source: RFC 6479. A sender counts its messages to all receivers, so each receiver sees gaps. The
/// window covers 64 datagrams for each of 64 members. Older numbers count as seen.
class ReplayWindow {
 public:
  static constexpr std::uint64_t kWidth = 4096;

  [[nodiscard]] bool is_new(std::uint64_t number) const {
    return number >= next_ || (next_ - number <= kWidth && !seen_[number % kWidth]);
  }

  /// REQUIRES: is_new(number), and the message is genuine. Cost: one step per skipped number.
  void mark_seen(std::uint64_t number) {
    if (number >= next_ + kWidth) {
      seen_.reset();
      next_ = number;
    }
    for (; next_ <= number; ++next_) seen_[next_ % kWidth] = false;
    seen_[number % kWidth] = true;
  }

 private:
  std::uint64_t next_ = 0;  ///< one more than the largest number seen
  std::bitset<kWidth> seen_;
};

/// A message that may be believed.
struct DecryptedMessage {
  Envelope envelope;
  std::span<const std::byte> payload;  ///< until the channel's next call
};

/// Puts messages into envelopes and takes them out; seals them if the cluster has a key.
///
/// A sealed message:
///
///      0  envelope         24 bytes, in clear
///     24  u16              id of the key
///     26  u48              number of the message: how many this process sent from this socket
///     32  ...              payload, AES-256-GCM
///         16 bytes         tag, over the first 32 bytes too
///
/// The sealing key is HKDF-Expand (RFC 5869) of the cluster's key with the version, the cluster's
/// name, the sender's id, its socket and the number's upper bits: another one for each process,
/// each socket and each 2^24 messages. The nonce is the number. So no nonce comes twice under a
/// key, without any state kept across restarts, and a message of another cluster, version, process
/// or socket does not open. A reply on a stream is sealed over the first 32 bytes of its request
/// too: it answers that one and no other.
///
/// A message is for one process, which alone takes it, and once: each number of a sender and socket
/// counts once. So nothing that was recorded is of use anywhere else, or after a restart. Two kinds
/// of messages open for every member, and replaying them does no harm. A delta counts once, by its
/// own number. A probe only asks which process answers at an address.
///
/// AES-256-GCM: 0.9 us for 1,400 bytes here, against 1.3 us of ChaCha20-Poly1305.
/// Threads: one owner. Does no I/O, reads no clock. Allocates once per sender, not per datagram.
class SecureChannel {
 public:
  using Bytes = std::vector<std::byte>;
  using ByteView = std::span<const std::byte>;

  static constexpr std::size_t kEncryptedHeaderBytes = Envelope::kBytes + 8;
  static constexpr std::size_t kTagBytes = 16;
  /// After this many messages, a socket sends no more. 2^48 takes years at any speed.
  static constexpr std::uint64_t kMaxMessages = std::uint64_t{1} << 48U;
  static constexpr std::uint64_t kMessagesPerKey = std::uint64_t{1} << 24U;
  /// What a reply is bound to: the first bytes of its request.
  using RequestHeader = std::array<std::byte, kEncryptedHeaderBytes>;

  /// REQUIRES: self != 0. `first_number` is for tests.
  SecureChannel(std::string cluster, std::uint64_t self, KeyRing keys,
                std::uint64_t first_number = 0);

  /// From now on other keys. What was seen stays seen.
  void set_keys(KeyRing keys);
  [[nodiscard]] const KeyRing& keys() const { return keys_; }
  [[nodiscard]] bool is_encrypted() const { return !keys_.empty(); }
  /// Bytes that a message has more than its payload.
  [[nodiscard]] std::size_t overhead() const {
    return is_encrypted() ? kEncryptedHeaderBytes + kTagBytes : Envelope::kBytes;
  }

  /// Appends the message for the process `addressee`, or for all if that is 0, to `out`. False:
  /// this process has sent kMostMessages, nothing is appended.
  [[nodiscard]] bool encrypt_datagram(Channel channel, std::uint64_t recipient, ByteView payload,
                                   Bytes& out) {
    return encrypt(datagram_lane(channel), channel, recipient, payload, {}, out);
  }
  [[nodiscard]] bool encrypt_request(Channel channel, std::uint64_t recipient, ByteView payload,
                                  Bytes& out) {
    return encrypt(kTcpLane, channel, recipient, payload, {}, out);
  }
  /// The answer to the request with that mark.
  [[nodiscard]] bool encrypt_response(const RequestHeader& request, Channel channel,
                                std::uint64_t recipient, ByteView payload, Bytes& out) {
    return encrypt(kTcpLane, channel, recipient, payload, request, out);
  }
  /// Error: the message is dropped whole, and nothing has changed.
  [[nodiscard]] std::expected<DecryptedMessage, RefusalReason> decrypt_datagram(ByteView message) {
    return decrypt(/*is_stream=*/false, message, {});
  }
  [[nodiscard]] std::expected<DecryptedMessage, RefusalReason> decrypt_request(ByteView message) {
    return decrypt(/*is_stream=*/true, message, {});
  }
  [[nodiscard]] std::expected<DecryptedMessage, RefusalReason> decrypt_response(const RequestHeader& request,
                                                          ByteView message) {
    return decrypt(/*is_stream=*/true, message, request);
  }
  /// The mark of a request on the wire. Zeros if it is not encrypted.
  [[nodiscard]] static RequestHeader request_header(ByteView request);

 private:
  /// The sockets of a node. Each counts its messages by itself and has keys of its own.
  enum Lane : std::uint8_t { kGossipLane, kDataLane, kTcpLane, kLaneCount };
  [[nodiscard]] static Lane datagram_lane(Channel channel) {
    return channel == Channel::kMembership ? kGossipLane : kDataLane;
  }

  /// Also wipes the key of the context.
  struct ContextDeleter {
    void operator()(evp_cipher_ctx_st* context) const;
  };
  using CipherContext = std::unique_ptr<evp_cipher_ctx_st, ContextDeleter>;
  struct DerivedKey {
    std::uint16_t cluster_key_id;
    std::uint32_t generation;  ///< the upper bits of a message's number
    std::array<std::byte, 32> bytes;
    ~DerivedKey() { wipe(bytes); }
  };
  struct SendLane {
    std::uint64_t next_number = 0;
    CipherContext context;  ///< has the key of the last message; null before the first one
  };
  struct ReceiveLane {
    std::optional<DerivedKey> key;  ///< of the last message
    ReplayWindow window;
  };
  struct Sender {
    std::array<ReceiveLane, kLaneCount> lanes;
    std::uint64_t last_used = 0;  ///< in opened_, to find the one that was silent longest
  };

  [[nodiscard]] static CipherContext new_context(bool encrypts, const DerivedKey* key);
  // `request` is the mark that a reply is bound to. It is empty for other messages.
  [[nodiscard]] bool encrypt(Lane lane, Channel channel, std::uint64_t recipient, ByteView payload,
                          ByteView request, Bytes& out);
  [[nodiscard]] std::expected<DecryptedMessage, RefusalReason> decrypt(bool is_tcp, ByteView message, ByteView request);
  [[nodiscard]] DerivedKey derive_key(const ClusterKey& key, std::uint64_t sender, Lane lane,
                                  std::uint32_t generation) const;

  // Fixed after construction.
  std::string cluster_;
  std::uint32_t cluster_hash_;
  std::uint64_t self_;
  // One owner.
  KeyRing keys_;
  std::array<SendLane, kLaneCount> sending_;
  CipherContext decrypt_context_;
  std::unordered_map<std::uint64_t, Sender> senders_;
  std::uint64_t decrypted_count_ = 0;
  Bytes plaintext_;
};

}  // namespace hogwild::daemon
