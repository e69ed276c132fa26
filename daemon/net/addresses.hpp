#pragma once

#include <boost/asio/ip/address.hpp>
#include <optional>
#include <string_view>

#include "http/url.hpp"
#include "membership/endpoint.hpp"

/// Asio's addresses, those of the cores (which map IPv4 into IPv6), and those of this machine.
namespace hogwild::daemon {

using IpAddress = boost::asio::ip::address;

[[nodiscard]] inline membership::Endpoint to_endpoint(const IpAddress& address,
                                                      std::uint16_t port) {
  if (address.is_v4()) return membership::Endpoint::v4(address.to_v4().to_bytes(), port);
  return {address.to_v6().to_bytes(), port};
}
/// `at` is an endpoint of TCP or UDP.
[[nodiscard]] membership::Endpoint to_endpoint(const auto& endpoint) {
  return to_endpoint(endpoint.address(), endpoint.port());
}

[[nodiscard]] inline IpAddress to_address(const membership::Endpoint& endpoint) {
  const boost::asio::ip::address_v6 address(endpoint.address);
  if (address.is_v4_mapped()) return make_address_v4(boost::asio::ip::v4_mapped, address);
  return address;
}

/// The first address of a name, or with `prefers_v4` its first IPv4 address if it has one. Throws
/// with the flag and the value.
[[nodiscard]] IpAddress resolve(const http::HostPort& host, std::string_view flag,
                                bool prefers_v4 = false);

// `is_v6`: whether this node's sockets are IPv6. IPv4 sockets receive nothing at an IPv6 address.

/// The address of the interface that leads to `peer`. Nothing without a route, and for loopback,
/// which other machines cannot use.
[[nodiscard]] std::optional<IpAddress> local_address_toward(const IpAddress& peer, bool is_v6);
/// The address of the default route, else of an interface that is up, else 127.0.0.1.
[[nodiscard]] IpAddress guess_local_address(bool is_v6);

}  // namespace hogwild::daemon
