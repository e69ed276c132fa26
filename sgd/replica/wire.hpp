#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "sgd/data/codec.hpp"

namespace hogwild::sgd {

/// The first byte of each datagram of replication.
enum class MessageType : std::uint8_t {
  kDelta = 1,
  kHeartbeat = 2,
  kNack = 3,
  kRound = 4,
  kBootstrap = 5,
  kAck = 6
};

/// Payload of a datagram at most: with counts, envelope, seal and IPv6 headers a packet has at most
/// 1,280 bytes, which every path takes (RFC 8200, section 5). Larger ones may be dropped silently.
inline constexpr std::size_t kMaxPayloadBytes = 1172;

/// Why a message was rejected. It counts against the sender, even if another member made the
/// content.
enum class Rejection : std::uint8_t {
  kTruncated,        ///< a delta that ends within an entry
  kBadHeader,        ///< a delta of no origin or number
  kCellOutOfRange,   ///< a delta for a cell that the run has not
  kValueOutOfRange,  ///< a delta larger than any that a node makes
  kEmpty,            ///< a delta of nothing
  kTooManyOrigins,   ///< a delta of a new origin, but the run has as many as it may have
  kBadMessage,          ///< no delta, and no other message of the run either
  kBadSnapshot,            ///< a snapshot or final state that does not match its record
};
inline constexpr std::size_t kRejectionReasonCount = 8;

/// How often, by reason.
using RejectionCounts = std::array<std::uint64_t, kRejectionReasonCount>;

/// As in metrics: "cell_out_of_range".
[[nodiscard]] constexpr std::string_view to_string(Rejection reason) {
  constexpr std::array<std::string_view, kRejectionReasonCount> kNames = {
      "truncated", "bad_header",       "cell_out_of_range", "value_out_of_range",
      "empty",     "too_many_origins", "message",           "state"};
  return kNames[static_cast<std::size_t>(reason)];
}

}  // namespace hogwild::sgd
