#include "membership/types/endpoint.hpp"

#include <algorithm>
#include <charconv>

namespace hogwild::membership {

namespace {

constexpr std::array<std::uint8_t, 12> kV4Prefix = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

/// Formats an IPv6 address according to RFC 5952: in lower case, without leading zeros, and with
/// "::" for the longest run of two or more zero groups.
std::string v6_to_string(const std::array<std::uint8_t, 16>& address) {
  std::array<unsigned, 8> groups{};
  for (std::size_t i = 0; i < 8; ++i) groups[i] = address[2 * i] * 256U + address[2 * i + 1];
  std::size_t gap = 8;
  std::size_t gap_length = 1;
  for (std::size_t i = 0, run = 0; i < 8; ++i) {
    run = groups[i] == 0 ? run + 1 : 0;
    if (run > gap_length) {
      gap = i + 1 - run;
      gap_length = run;
    }
  }
  std::string text;
  for (std::size_t i = 0; i < 8; ++i) {
    if (i == gap) {
      text += "::";
      i += gap_length - 1;
      continue;
    }
    if (!text.empty() && text.back() != ':') text += ':';
    char digits[4];
    text.append(digits, std::to_chars(digits, digits + 4, groups[i], 16).ptr);
  }
  return text;
}

}  // namespace

Endpoint Endpoint::v4(std::array<std::uint8_t, 4> address, std::uint16_t port) {
  Endpoint endpoint{.address = {}, .port = port};
  std::ranges::copy(kV4Prefix, endpoint.address.begin());
  std::ranges::copy(address, endpoint.address.begin() + kV4Prefix.size());
  return endpoint;
}

bool Endpoint::is_v4() const {
  return std::equal(kV4Prefix.begin(), kV4Prefix.end(), address.begin());
}

bool Endpoint::is_unspecified() const {
  const auto host = address.begin() + (is_v4() ? kV4Prefix.size() : 0);
  return port == 0 || std::all_of(host, address.end(), [](std::uint8_t byte) { return byte == 0; });
}

std::string to_string(const Endpoint& endpoint) {
  std::string text;
  if (endpoint.is_v4()) {
    for (std::size_t i = kV4Prefix.size(); i < 16; ++i) {
      if (!text.empty()) text += '.';
      text += std::to_string(endpoint.address[i]);
    }
  } else {
    text = '[' + v6_to_string(endpoint.address) + ']';
  }
  return text + ':' + std::to_string(endpoint.port);
}

}  // namespace hogwild::membership
