#include "http/host_port.hpp"

#include <algorithm>
#include <boost/asio/ip/address.hpp>

#include "http/ascii.hpp"

namespace hogwild::http {
namespace {

namespace ip = boost::asio::ip;

constexpr const char* kRightForm = "expected HOST:PORT, such as 10.0.0.5:7420 or [::1]:7420";
constexpr std::size_t kLongestHost = 253;  // RFC 1035: the longest name in DNS

/// Nothing where `host` is a name. (A zone, fe80::1%eth0, has a meaning on one machine alone.)
std::optional<ip::address> address_of(const std::string& host) {
  boost::system::error_code error;
  const auto address = ip::make_address(host, error);
  if (error || host.find('%') != std::string::npos) return std::nullopt;
  return address;
}

bool is_name(std::string_view host) {
  return !host.empty() && host.size() <= kLongestHost && std::ranges::all_of(host, is_name_letter);
}

}  // namespace

bool is_name_letter(char letter) {
  return (ascii_lower(letter) >= 'a' && ascii_lower(letter) <= 'z') || is_digit(letter) ||
         letter == '-' || letter == '_' || letter == '.';
}

std::string HostPort::text() const {
  const bool is_ipv6 = host.find(':') != std::string::npos;
  return (is_ipv6 ? '[' + host + ']' : host) + ':' + std::to_string(port);
}

bool HostPort::is_address() const { return address_of(host).has_value(); }

bool HostPort::is_loopback() const {
  const auto address = address_of(host);
  return address ? address->is_loopback() : host == "localhost";
}

bool HostPort::is_any_address() const {
  const auto address = address_of(host);
  return address && address->is_unspecified();
}

std::expected<HostPort, std::string> parse_host_port(std::string_view text,
                                                     std::optional<std::uint16_t> default_port) {
  if (text.contains("://")) return std::unexpected("expected HOST:PORT, not a URL");
  HostPort parsed;
  std::string_view rest;
  if (text.starts_with('[')) {
    const auto end = text.find(']');
    if (end == std::string_view::npos) return std::unexpected("the bracket is not closed");
    parsed.host = text.substr(1, end - 1);
    rest = text.substr(end + 1);
    const auto address = address_of(parsed.host);
    if (!address || !address->is_v6()) {
      return std::unexpected("the brackets contain no IPv6 address");
    }
  } else {
    const auto colon = std::min(text.rfind(':'), text.size());
    parsed.host = text.substr(0, colon);
    rest = text.substr(colon);
    if (parsed.host.find(':') != std::string::npos) {
      return std::unexpected("an IPv6 address needs brackets, such as [::1]:7420");
    }
    if (!is_name(parsed.host)) return std::unexpected(kRightForm);
  }
  if (rest.empty() && default_port) {
    parsed.port = *default_port;
    return parsed;
  }
  if (!rest.starts_with(':')) return std::unexpected(kRightForm);
  const auto port = parse_whole<std::uint16_t>(rest.substr(1), 0, UINT16_MAX);
  if (!port) return std::unexpected("the port is not a number from 0 to 65535");
  parsed.port = *port;
  return parsed;
}

std::expected<HostPort, std::string> parse_destination(std::string_view text,
                                                       std::optional<std::uint16_t> default_port) {
  auto parsed = parse_host_port(text, default_port);
  if (!parsed || parsed->port != 0) return parsed;
  return std::unexpected("port 0 cannot be reached");
}

}  // namespace hogwild::http
