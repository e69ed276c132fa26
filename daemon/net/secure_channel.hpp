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
  void mark(std::uint64_t number) {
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
struct Opened {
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
  using View = std::span<const std::byte>;

  static constexpr std::size_t kSealedHeadBytes = Envelope::kBytes + 8;
  static constexpr std::size_t kTagBytes = 16;
  /// After this many messages, a socket sends no more. 2^48 takes years at any speed.
  static constexpr std::uint64_t kMostMessages = std::uint64_t{1} << 48U;
  static constexpr std::uint64_t kMessagesAKey = std::uint64_t{1} << 24U;
  /// What a reply is bound to: the first bytes of its request.
  using RequestMark = std::array<std::byte, kSealedHeadBytes>;

  /// REQUIRES: self != 0. `first_number` is for tests.
  SecureChannel(std::string cluster, std::uint64_t self, KeyRing keys,
                std::uint64_t first_number = 0);

  /// From now on other keys. What was seen stays seen.
  void set_keys(KeyRing keys);
  [[nodiscard]] const KeyRing& keys() const { return keys_; }
  [[nodiscard]] bool is_sealed() const { return !keys_.empty(); }
  /// Bytes that a message has more than its payload.
  [[nodiscard]] std::size_t overhead() const {
    return is_sealed() ? kSealedHeadBytes + kTagBytes : Envelope::kBytes;
  }

  /// Appends the message for the process `addressee`, or for all if that is 0, to `out`. False:
  /// this process has sent kMostMessages, nothing is appended.
  [[nodiscard]] bool seal_datagram(Channel channel, std::uint64_t addressee, View payload,
                                   Bytes& out) {
    return seal(datagram_lane(channel), channel, addressee, payload, {}, out);
  }
  [[nodiscard]] bool seal_request(Channel channel, std::uint64_t addressee, View payload,
                                  Bytes& out) {
    return seal(kStreamLane, channel, addressee, payload, {}, out);
  }
  /// The answer to the request with that mark.
  [[nodiscard]] bool seal_reply(const RequestMark& request, Channel channel,
                                std::uint64_t addressee, View payload, Bytes& out) {
    return seal(kStreamLane, channel, addressee, payload, request, out);
  }
  /// Error: the message is dropped whole, and nothing has changed.
  [[nodiscard]] std::expected<Opened, Refusal> open_datagram(View message) {
    return open(/*is_stream=*/false, message, {});
  }
  [[nodiscard]] std::expected<Opened, Refusal> open_request(View message) {
    return open(/*is_stream=*/true, message, {});
  }
  [[nodiscard]] std::expected<Opened, Refusal> open_reply(const RequestMark& request,
                                                          View message) {
    return open(/*is_stream=*/true, message, request);
  }
  /// The mark of a request on the wire. Zeros if it is not encrypted.
  [[nodiscard]] static RequestMark mark_of(View request);

 private:
  /// The sockets of a node. Each counts its messages by itself and has keys of its own.
  enum Lane : std::uint8_t { kGossipLane, kDataLane, kStreamLane, kLaneCount };
  [[nodiscard]] static Lane datagram_lane(Channel channel) {
    return channel == Channel::kMembership ? kGossipLane : kDataLane;
  }

  /// Also wipes the key of the context.
  struct Free {
    void operator()(evp_cipher_ctx_st* context) const;
  };
  using Context = std::unique_ptr<evp_cipher_ctx_st, Free>;
  struct SealingKey {
    std::uint16_t cluster_key_id;
    std::uint32_t generation;  ///< the upper bits of a message's number
    std::array<std::byte, 32> bytes;
    ~SealingKey() { wipe(bytes); }
  };
  struct SendLane {
    std::uint64_t next_number = 0;
    Context context;  ///< has the key of the last message; null before the first one
  };
  struct ReceiveLane {
    std::optional<SealingKey> key;  ///< of the last message
    ReplayWindow window;
  };
  struct Sender {
    std::array<ReceiveLane, kLaneCount> lanes;
    std::uint64_t last_used = 0;  ///< in opened_, to find the one that was silent longest
  };

  [[nodiscard]] static Context new_context(bool seals, const SealingKey* key);
  // `request` is the mark that a reply is bound to. It is empty for other messages.
  [[nodiscard]] bool seal(Lane lane, Channel channel, std::uint64_t addressee, View payload,
                          View request, Bytes& out);
  [[nodiscard]] std::expected<Opened, Refusal> open(bool is_stream, View message, View request);
  [[nodiscard]] SealingKey derive(const ClusterKey& key, std::uint64_t sender, Lane lane,
                                  std::uint32_t generation) const;

  // Fixed after construction.
  std::string cluster_;
  std::uint32_t tag_;
  std::uint64_t self_;
  // One owner.
  KeyRing keys_;
  std::array<SendLane, kLaneCount> sending_;
  Context opening_;
  std::unordered_map<std::uint64_t, Sender> senders_;
  std::uint64_t opened_ = 0;
  Bytes plain_;
};

}  // namespace hogwild::daemon
