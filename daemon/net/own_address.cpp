#include "daemon/net/own_address.hpp"

#include <fmt/format.h>
#include <ifaddrs.h>
#include <net/if.h>

#include <algorithm>
#include <boost/asio/ip/udp.hpp>
#include <cstring>
#include <memory>
#include <optional>
#include <stdexcept>

#include "daemon/net/socket_address.hpp"
#include "http/lookup.hpp"

namespace hogwild::daemon {
namespace {

namespace asio = boost::asio;
namespace ip = asio::ip;

/// The address that others would see: that of the interface which the route to `toward` takes.
/// `is_v6`: whether this node's sockets are. Those of IPv4 receive nothing at an IPv6 address.
std::optional<ip::address> outgoing_address(asio::io_context& context, const ip::address& toward,
                                            bool is_v6) {
  if (toward.is_v6() && !is_v6) return std::nullopt;
  if (toward.is_loopback()) return std::nullopt;  // other machines cannot use it
  boost::system::error_code error;
  const ip::udp::endpoint there(toward, 9);
  ip::udp::socket socket(context);
  socket.open(there.protocol(), error);
  if (!error) socket.connect(there, error);  // sends nothing
  const auto local = error ? ip::udp::endpoint() : socket.local_endpoint(error);
  if (error || local.address().is_unspecified()) return std::nullopt;
  return local.address();
}

/// The first address of an interface that is up and leads to other machines.
std::optional<ip::address> interface_address(bool is_v6) {
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0) return std::nullopt;
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owner(first, &::freeifaddrs);
  for (const ifaddrs* at = first; at != nullptr; at = at->ifa_next) {
    constexpr unsigned kLeadsAway = IFF_UP | IFF_RUNNING;
    if (at->ifa_addr == nullptr || (at->ifa_flags & (kLeadsAway | IFF_LOOPBACK)) != kLeadsAway) {
      continue;
    }
    if (at->ifa_addr->sa_family == AF_INET) {
      const auto& v4 = reinterpret_cast<const sockaddr_in&>(*at->ifa_addr);
      return ip::address_v4(ntohl(v4.sin_addr.s_addr));
    }
    if (at->ifa_addr->sa_family == AF_INET6 && is_v6) {
      ip::address_v6::bytes_type bytes;
      const auto& v6 = reinterpret_cast<const sockaddr_in6&>(*at->ifa_addr);
      std::memcpy(bytes.data(), &v6.sin6_addr, bytes.size());
      const ip::address_v6 address(bytes);
      if (!address.is_link_local()) return address;
    }
  }
  return std::nullopt;
}

}  // namespace

ip::address resolve(const HostPort& at, std::string_view flag, bool prefers_v4) {
  const auto found = http::look_up_now(at);
  if (!found) throw std::runtime_error(fmt::format("--{} {}: {}", flag, at.text(), found.error()));
  const auto is_v4 = [](const auto& endpoint) { return endpoint.address().is_v4(); };
  const auto v4 = prefers_v4 ? std::ranges::find_if(*found, is_v4) : found->end();
  return (v4 != found->end() ? *v4 : found->front()).address();
}

// Bound to every interface: the one that leads to a seed, else the one of the default route, else
// one that is up. The names of seeds are looked up later, so that nothing waits here.
OwnAddress::OwnAddress(asio::io_context& context, const NodeOptions& options, bool is_v6)
    : context_(context), is_v6_(is_v6) {
  const std::uint16_t own_port = options.gossip.port;
  if (options.advertise) {
    const std::uint16_t port = options.advertise->port == 0 ? own_port : options.advertise->port;
    address_ =
        to_endpoint(ip::udp::endpoint(resolve(*options.advertise, "advertise", !is_v6), port));
    return;
  }
  ip::address found = resolve(options.gossip, "gossip");
  const auto try_toward = [&](const std::string& host) {
    boost::system::error_code error;
    const auto toward = ip::make_address(host, error);
    const auto own = error ? std::nullopt : outgoing_address(context, toward, is_v6);
    if (own) found = *own;
  };
  for (const HostPort& seed : options.join) {
    if (found.is_unspecified()) try_toward(seed.host);
  }
  is_guessed_ = found.is_unspecified();
  for (const char* elsewhere : {"192.0.2.1", "2001:db8::1"}) {
    if (found.is_unspecified()) try_toward(elsewhere);
  }
  if (found.is_unspecified()) {
    found = interface_address(is_v6).value_or(ip::make_address("127.0.0.1"));
  }
  address_ = to_endpoint(ip::udp::endpoint(found, own_port));
}

bool OwnAddress::settle(const membership::Endpoint& seed) {
  if (!is_guessed_) return false;
  const auto found = outgoing_address(context_, to_address(seed), is_v6_);
  if (!found) return false;
  is_guessed_ = false;
  address_ = to_endpoint(ip::udp::endpoint(*found, address_.port));
  return true;
}

}  // namespace hogwild::daemon
