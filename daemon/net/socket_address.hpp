#pragma once

#include <boost/asio/ip/address.hpp>

#include "membership/endpoint.hpp"

/// Converts between Asio's addresses and those of the cores, which map IPv4 into IPv6.
namespace hogwild::daemon {

/// `at` is an endpoint of TCP or UDP.
[[nodiscard]] membership::Endpoint to_endpoint(const auto& at) {
  const boost::asio::ip::address address = at.address();
  if (address.is_v4()) return membership::Endpoint::v4(address.to_v4().to_bytes(), at.port());
  return {address.to_v6().to_bytes(), at.port()};
}

[[nodiscard]] inline boost::asio::ip::address to_address(const membership::Endpoint& endpoint) {
  const boost::asio::ip::address_v6 address(endpoint.address);
  if (address.is_v4_mapped()) return make_address_v4(boost::asio::ip::v4_mapped, address);
  return address;
}

}  // namespace hogwild::daemon
