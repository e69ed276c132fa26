#pragma once

#include <boost/asio/ip/address.hpp>
#include <optional>
#include <string_view>

#include "http/url.hpp"
#include "membership/types/endpoint.hpp"

namespace hogwild::daemon {

using IpAddress = boost::asio::ip::address;

/// Converts an Asio address and a port to a membership::Endpoint, which stores IPv4 as v4-mapped.
[[nodiscard]] inline membership::Endpoint to_endpoint(const IpAddress& address,
                                                      std::uint16_t port) {
  if (address.is_v4()) return membership::Endpoint::v4(address.to_v4().to_bytes(), port);
  return {address.to_v6().to_bytes(), port};
}
/// Converts an Asio TCP or UDP endpoint to a membership::Endpoint.
[[nodiscard]] membership::Endpoint to_endpoint(const auto& endpoint) {
  return to_endpoint(endpoint.address(), endpoint.port());
}

/// Returns the IP address of `endpoint` as an Asio address. A v4-mapped address becomes IPv4.
[[nodiscard]] inline IpAddress to_address(const membership::Endpoint& endpoint) {
  const boost::asio::ip::address_v6 address(endpoint.address);
  if (address.is_v4_mapped()) return make_address_v4(boost::asio::ip::v4_mapped, address);
  return address;
}

/// Converts `endpoint` to the form that is shown to users.
[[nodiscard]] inline http::HostPort to_host_port(const membership::Endpoint& endpoint) {
  return {to_address(endpoint).to_string(), endpoint.port};
}

/// Sets an option of an Asio socket, as setsockopt(2) does. Returns false if the kernel refuses it.
bool set_socket_option(auto& socket, int level, int name, const auto& value) {
  return ::setsockopt(socket.native_handle(), level, name, &value, sizeof value) == 0;
}

/// Resolves `host` with a blocking lookup, and returns its first address. With `prefers_v4`,
/// returns its first IPv4 address if it has one. On failure, throws std::runtime_error with a
/// message that names the command-line option `flag`.
[[nodiscard]] IpAddress resolve(const http::HostPort& host, std::string_view flag,
                                bool prefers_v4 = false);

/// Returns the local address from which this host reaches `peer`. `is_v6` says whether this node's
/// sockets are IPv6. Returns nullopt if there is no route, if `peer` is a loopback address, or if
/// `peer` is IPv6 and the sockets are not.
[[nodiscard]] std::optional<IpAddress> local_address_toward(const IpAddress& peer, bool is_v6);
/// Returns true unless `address` belongs to an interface of this machine.
[[nodiscard]] bool is_on_other_machine(const IpAddress& address);
/// Returns an address at which other hosts can probably reach this host: the source address of the
/// default route, or else the address of any interface that is up, or else 127.0.0.1. Returns an
/// IPv6 address only if `is_v6` is true.
[[nodiscard]] IpAddress guess_local_address(bool is_v6);

}  // namespace hogwild::daemon
