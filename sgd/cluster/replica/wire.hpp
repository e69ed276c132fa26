#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

/// The type of a replication datagram, stored in its first byte.
enum class MessageType : std::uint8_t {
  kDelta = 1,      ///< additions to the replicated counters; see DeltaHeader
  kHeartbeat = 2,  ///< a member's periodic report of its state and version vector
  kNack = 3,       ///< a request to retransmit missing deltas
  kRound = 4,      ///< a commit or progress report of a synchronous round
  kAck = 5         ///< an acknowledgement of received deltas, for flow control
};

/// The maximum payload of a datagram. After adding the traffic counters, the envelope, encryption
/// and IPv6 headers, a packet is at most 1,280 bytes, the minimum MTU of IPv6 (RFC 8200, section
/// 5). Larger packets may be dropped silently.
inline constexpr std::size_t kMaxPayloadBytes = 1172;

/// The reason why a received message was rejected. A rejection is attributed to the sender, even if
/// the sender only relayed the content.
enum class Rejection : std::uint8_t {
  kTruncated,        ///< the delta ends in the middle of its header or an entry
  kBadHeader,        ///< the delta has an invalid run, origin or sequence number
  kCellOutOfRange,   ///< the delta's cell numbers are out of range or out of order
  kValueOutOfRange,  ///< the delta has a value that no correct node would send
  kEmpty,            ///< the delta has no entries
  kTooManyOrigins,   ///< the delta is from a new origin, but too many origins are active
  kBadMessage,       ///< a message other than a delta is malformed or of unknown type
  kBadSnapshot,      ///< a snapshot is malformed or inconsistent
};
/// The number of enumerators in Rejection.
inline constexpr std::size_t kRejectionReasonCount = 8;

/// The number of rejected messages for each reason, indexed by Rejection.
using RejectionCounts = std::array<std::uint64_t, kRejectionReasonCount>;

/// Returns the name of `reason` as used in metric labels, such as "cell_out_of_range".
[[nodiscard]] constexpr std::string_view to_string(Rejection reason) {
  constexpr std::array<std::string_view, kRejectionReasonCount> kNames = {
      "truncated", "bad_header",       "cell_out_of_range", "value_out_of_range",
      "empty",     "too_many_origins", "message",           "state"};
  return kNames[static_cast<std::size_t>(reason)];
}

}  // namespace hogwild::sgd
