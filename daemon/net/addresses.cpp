#include "daemon/net/addresses.hpp"

#include <fmt/format.h>
#include <ifaddrs.h>
#include <net/if.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/udp.hpp>
#include <cstring>
#include <memory>
#include <stdexcept>

#include "http/resolver.hpp"

namespace hogwild::daemon {

namespace ip = boost::asio::ip;

IpAddress resolve(const http::HostPort& host, std::string_view flag, bool prefers_v4) {
  const auto found = http::resolve_blocking(host);
  if (!found) {
    throw std::runtime_error(fmt::format("--{} {}: {}", flag, host.text(), found.error()));
  }

  const auto is_v4 = [](const auto& endpoint) { return endpoint.address().is_v4(); };
  const auto v4 = prefers_v4 ? std::ranges::find_if(*found, is_v4) : found->end();
  return (v4 != found->end() ? *v4 : found->front()).address();
}

std::optional<IpAddress> local_address_toward(const IpAddress& peer, bool is_v6) {
  if ((peer.is_v6() && !is_v6) || peer.is_loopback()) return std::nullopt;

  // Connecting a UDP socket sends nothing, and only selects a route. Any port would do.
  constexpr std::uint16_t kDiscardPort = 9;
  boost::asio::io_context context;
  boost::system::error_code error;
  ip::udp::socket socket(context);
  socket.connect({peer, kDiscardPort}, error);
  const auto local = error ? IpAddress() : socket.local_endpoint(error).address();
  return local.is_unspecified() ? std::nullopt : std::optional(local);
}

bool is_on_other_machine(const IpAddress& address) {
  const IpAddress plain = to_address(to_endpoint(address, 0));  // Not v4-mapped.
  if (plain.is_loopback() || plain.is_unspecified()) return false;

  // The route to a local address starts at that address, or on the loopback interface.
  const std::optional<IpAddress> source = local_address_toward(plain, plain.is_v6());
  return !source || (*source != plain && !source->is_loopback());
}

// Guesses the address at which other machines reach this one. `is_v6` allows IPv6 besides IPv4.
IpAddress guess_local_address(bool is_v6) {
  // These addresses are reserved for documentation, so they select the default route.
  for (const char* remote : {"192.0.2.1", "2001:db8::1"}) {
    if (const auto local = local_address_toward(ip::make_address(remote), is_v6)) return *local;
  }

  // Without a default route, take the first usable address of any interface.
  ifaddrs* first = nullptr;
  if (::getifaddrs(&first) != 0) first = nullptr;
  const std::unique_ptr<ifaddrs, decltype(&::freeifaddrs)> owner(first, &::freeifaddrs);
  for (const ifaddrs* entry = first; entry != nullptr; entry = entry->ifa_next) {
    constexpr unsigned kIsUp = IFF_UP | IFF_RUNNING;
    const bool is_up = (entry->ifa_flags & kIsUp) == kIsUp;
    const bool is_loopback = (entry->ifa_flags & IFF_LOOPBACK) != 0;
    if (entry->ifa_addr == nullptr || !is_up || is_loopback) continue;

    const bool has_v4 = entry->ifa_addr->sa_family == AF_INET;
    const bool has_usable_v6 = entry->ifa_addr->sa_family == AF_INET6 && is_v6;
    if (!has_v4 && !has_usable_v6) continue;

    ip::udp::endpoint found;
    std::memcpy(found.data(), entry->ifa_addr, has_v4 ? sizeof(sockaddr_in) : sizeof(sockaddr_in6));
    if (has_v4 || !found.address().to_v6().is_link_local()) return found.address();
  }

  return ip::address_v4::loopback();
}

}  // namespace hogwild::daemon
