#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "daemon/net/cluster_key.hpp"
#include "daemon/net/envelope.hpp"
#include "daemon/net/replay_window.hpp"

struct evp_cipher_ctx_st;

namespace hogwild::daemon {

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
/// Threads: one owner. Does no I/O, reads no clock. Allocates once a sender, not a datagram.
class SecureChannel {
 public:
  using Bytes = std::vector<std::byte>;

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
  ~SecureChannel();
  SecureChannel(const SecureChannel&) = delete;
  SecureChannel& operator=(const SecureChannel&) = delete;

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
  [[nodiscard]] bool seal_datagram(Channel channel, std::uint64_t addressee,
                                   std::span<const std::byte> payload, Bytes& out);
  [[nodiscard]] bool seal_request(Channel channel, std::uint64_t addressee,
                                  std::span<const std::byte> payload, Bytes& out);
  /// The answer to the request with that mark.
  [[nodiscard]] bool seal_reply(const RequestMark& request, Channel channel,
                                std::uint64_t addressee, std::span<const std::byte> payload,
                                Bytes& out);
  /// Error: the message is dropped whole, and nothing has changed.
  [[nodiscard]] std::expected<Opened, Refusal> open_datagram(std::span<const std::byte> message);
  [[nodiscard]] std::expected<Opened, Refusal> open_request(std::span<const std::byte> message);
  [[nodiscard]] std::expected<Opened, Refusal> open_reply(const RequestMark& request,
                                                          std::span<const std::byte> message);
  /// The mark of a request on the wire. Zeros if it is not encrypted.
  [[nodiscard]] static RequestMark mark_of(std::span<const std::byte> request);

 private:
  /// The sockets of a node. Each counts its messages by itself and has keys of its own.
  enum class Lane : std::uint8_t { kGossip, kData, kStream };
  static constexpr std::size_t kLaneCount = 3;
  [[nodiscard]] static Lane datagram_lane(Channel channel) {
    return channel == Channel::kMembership ? Lane::kGossip : Lane::kData;
  }

  struct Free {
    void operator()(evp_cipher_ctx_st* context) const;
  };
  using Context = std::unique_ptr<evp_cipher_ctx_st, Free>;
  /// Leaves nothing of itself in memory.
  struct SealingKey {
    std::array<std::byte, 32> bytes{};
    ~SealingKey();
  };

  /// Which sealing key a message has.
  struct KeyName {
    std::uint16_t key = 0;
    std::uint32_t epoch = 0;  ///< the number's upper bits
    friend bool operator==(const KeyName&, const KeyName&) = default;
  };
  struct SendLane {
    std::uint64_t next_number = 0;
    std::uint32_t epoch = 0;
    bool has_key = false;
    Context context;
  };
  struct ReceiveLane {
    KeyName name;
    bool has_key = false;
    SealingKey key{};
    ReplayWindow window;
  };
  struct Sender {
    std::array<ReceiveLane, kLaneCount> lanes;
    std::uint64_t last_used = 0;  ///< in opened_, to find the one that was silent longest
  };

  [[nodiscard]] bool seal_bound(Lane lane, const Envelope& envelope,
                                std::span<const std::byte> payload,
                                std::span<const std::byte> bound_to, Bytes& out);
  [[nodiscard]] Envelope envelope_for(Channel channel, std::uint64_t addressee) const {
    return {.channel = channel, .is_sealed = is_sealed(), .sender = self_, .addressee = addressee};
  }
  [[nodiscard]] std::expected<Opened, Refusal> open_bound(bool is_stream,
                                                          std::span<const std::byte> message,
                                                          const RequestMark* request);
  [[nodiscard]] SealingKey derive(const ClusterKey& key, std::uint64_t sender, Lane lane,
                                  std::uint32_t epoch) const;
  /// The payload into plain_; false if the seal does not fit.
  [[nodiscard]] bool decrypt(const SealingKey& key, std::uint64_t number,
                             std::span<const std::byte> message,
                             std::span<const std::byte> bound_to);
  [[nodiscard]] ReceiveLane& lane_of(std::uint64_t sender, Lane lane);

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
