#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "daemon/core/envelope.hpp"

namespace hogwild::daemon {

/// Describes the content of a message between nodes, for the log.
struct MessageKind {
  std::string_view name;                 ///< A constant such as "delta", "commit" or "ping".
  std::optional<std::uint64_t> round{};  ///< The synchronous round of a report or a commit.

  friend bool operator==(const MessageKind&, const MessageKind&) = default;
};

/// The ways in which a message travels between nodes.
enum class Carrier : std::uint8_t { kDatagram, kTcpRequest, kTcpResponse };

/// Returns the kind of the decrypted, untrusted `payload`. Its name may be "unknown".
[[nodiscard]] MessageKind classify_message(Channel channel, Carrier carrier,
                                           std::span<const std::byte> payload);

enum class Direction : std::uint8_t { kSent, kReceived };

/// A record of consecutive messages of one kind that this node sent to a peer, or received from it.
struct MessageTrace {
  Direction direction = Direction::kSent;
  std::uint64_t peer = 0;  ///< The short id, or 0 for a seed whose id is not known yet.
  MessageKind kind;
  std::uint64_t messages = 0;
  std::uint64_t bytes = 0;  ///< The total size of the payloads.
};

}  // namespace hogwild::daemon
