#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <string>

namespace hogwild::membership {

/// Where a member receives gossip, UDP and TCP alike: an IPv6 address (IPv4 as v4-mapped,
/// ::ffff:a.b.c.d) and a port. A value; the daemon translates it to and from its sockets.
struct Endpoint {
  std::array<std::uint8_t, 16> address{};
  std::uint16_t port = 0;

  [[nodiscard]] static Endpoint v4(std::array<std::uint8_t, 4> address, std::uint16_t port);
  [[nodiscard]] bool is_v4() const;
  /// Whether no node can connect to the address: 0.0.0.0, :: or port 0.
  [[nodiscard]] bool is_unspecified() const;

  friend auto operator<=>(const Endpoint&, const Endpoint&) = default;
  friend bool operator==(const Endpoint&, const Endpoint&) = default;
};

/// "10.0.0.7:7420" or "[2001:db8::1]:7420".
[[nodiscard]] std::string to_string(const Endpoint& endpoint);

}  // namespace hogwild::membership
