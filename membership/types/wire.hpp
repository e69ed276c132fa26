#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "membership/types/member.hpp"

namespace hogwild::membership {

// clang-format off
// The wire format of the membership protocol. Integers are little-endian, and `name:4` is a field
// of 4 bytes. The daemon puts an envelope (daemon/core/envelope.hpp) before each message, with the
// protocol version and the short ids of the sender and the recipient. A change that old decoders
// cannot read must raise that version.
//
//     UDP packets (type byte, then fields)
//       ping          1 seq:4 digest:8 update*   The recipient responds with an ack.
//       ack           2 seq:4 digest:8 update*
//       ping request  3 seq:4 target:8           Asks a helper to ping the target.
//       nack          4 seq:4                    The target did not ack the helper's ping.
//       relayed ack   5 seq:4 target:8           The target acked the helper's ping.
//       gossip        6 update*
//       leave         7 seq:4 update*            The first update says that the sender has left.
//       leave ack     8 seq:4
//     TCP messages (one request and one response per connection)
//       push-pull request   1 target:8 count:4 summary*count update*
//                           The first update says that the sender is alive. The others are the
//                           leaves with a leave reason, which a summary cannot carry.
//       push-pull response  2 sender:8 count:4 short_id*count update*
//                           The sender wants the full updates of the listed members.
//       probe               3 target:8           With target 0, any process may respond.
//       probe response      4 sender:8
//       lookup              5 target:8           Asks a process for the members of its cluster.
//       lookup response     6 sender:8 update*   The alive updates of these members.
//     Summary               short_id:8 incarnation:4 state:1
//     Updates (they have no count, and extend to the end of the message)
//       alive         0 id:16 incarnation:4 start_ms:8 family:1 address:4|16 port:2
//                       name_len:1 name meta_len:1 meta
//       suspect       1 short_id:8 incarnation:4 count:1 (accuser:8 refused:1)*count
//       dead          2 short_id:8 incarnation:4 declared_by:8
//       left          3 short_id:8 incarnation:4 reason_len:1 reason
//
// The requester chooses seq, and the response echoes it. digest is MemberTable::view_digest().
// family is 4 or 6. For example, a ping with sequence number 7 and no updates has 13 bytes:
//
//     01 | 07 00 00 00 | digest
//
// The decoders accept untrusted input. They either decode the whole message or return nullopt, and
// they check a count against the remaining bytes before they allocate memory for it.
// clang-format on

/// The type of a membership UDP packet. The value is the first byte of the packet.
enum class PacketType : std::uint8_t {
  /// Asks the recipient to respond with an ack.
  kPing = 1,
  /// Responds to a ping.
  kAck = 2,
  /// Asks the recipient (a helper) to ping another member on the sender's behalf.
  kPingRequest = 3,
  /// Reports that the member in a ping request did not respond to the helper.
  kNack = 4,
  /// Reports that the member in a ping request responded to the helper.
  kRelayedAck = 5,
  /// Carries only member updates, and gets no response.
  kGossip = 6,
  /// Announces that the sender leaves the cluster.
  kLeave = 7,
  /// Confirms the receipt of a leave.
  kLeaveAck = 8,
};

/// A decoded UDP packet of the membership protocol. The type decides which fields are used.
struct Packet {
  PacketType type = PacketType::kGossip;
  std::uint32_t sequence = 0;  ///< Matches a response to its request. Unused in gossip packets.
  /// In pings and acks: a hash of the sender's live members, to detect that two views differ.
  std::uint64_t digest = 0;
  /// In ping requests and relayed acks: the short id of the member that the helper pings.
  std::uint64_t target = 0;
  /// Gossip about members. Only ping, ack, gossip and leave packets carry it.
  std::vector<MemberUpdate> updates{};

  friend bool operator==(const Packet&, const Packet&) = default;
};

/// The id, incarnation and state of a member, without its profile. Nodes exchange lists of
/// summaries to find the differences between their views.
struct MemberSummary {
  std::uint64_t short_id = 0;
  std::uint32_t incarnation = 0;
  MemberState state = MemberState::kAlive;

  friend bool operator==(const MemberSummary&, const MemberSummary&) = default;
};

/// The type of a membership TCP message. A push-pull exchanges member lists, and a probe asks which
/// process listens at an address. A lookup also asks for the live members that this process knows,
/// without joining them. The value is the first byte of the message.
enum class TcpMessageType : std::uint8_t {
  kPushPullRequest = 1,
  kPushPullResponse = 2,
  kProbe = 3,
  kProbeResponse = 4,
  kLookup = 5,
  kLookupResponse = 6,
};

/// A decoded TCP request or response of the membership protocol.
/// The type decides which fields are used.
struct TcpMessage {
  TcpMessageType type = TcpMessageType::kProbe;
  /// Short id of the target in a request, or of the sender in a response.
  std::uint64_t member = 0;
  /// In a push-pull request: all members that the sender knows.
  std::vector<MemberSummary> summaries{};
  /// In a push-pull response: the short ids of the members whose updates the sender wants.
  std::vector<std::uint64_t> wanted{};
  /// The member states that the sender passes on. Only in push-pulls and lookup responses.
  std::vector<MemberUpdate> updates{};

  friend bool operator==(const TcpMessage&, const TcpMessage&) = default;
};

/// Returns true if packets of this type can carry member updates: ping, ack, gossip and leave.
[[nodiscard]] bool carries_updates(PacketType type);
/// Appends the encoding of one member update to `bytes`.
/// REQUIRES: `update` satisfies the invariants of MemberUpdate.
void append(std::vector<std::byte>& bytes, MemberUpdate update);

/// Returns the UDP payload for a packet.
[[nodiscard]] std::vector<std::byte> encode(const Packet& packet);
/// Returns the bytes of a TCP message, without the length prefix.
[[nodiscard]] std::vector<std::byte> encode(const TcpMessage& message);
/// Decodes and validates an untrusted UDP payload.
[[nodiscard]] std::optional<Packet> decode_packet(std::span<const std::byte> bytes);
/// Decodes and validates an untrusted TCP message of at most kMaxTcpMessageBytes.
[[nodiscard]] std::optional<TcpMessage> decode_tcp_message(std::span<const std::byte> bytes);

}  // namespace hogwild::membership
