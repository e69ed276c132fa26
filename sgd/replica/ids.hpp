#pragma once

#include <chrono>
#include <compare>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace hogwild::sgd {

using Instant = std::chrono::steady_clock::time_point;

[[nodiscard]] inline double seconds_between(Instant from, Instant to) {
  return std::chrono::duration<double>(to - from).count();
}

/// 64 bits that name something; 0 names nothing. The compiler refuses an id of another kind.
template <typename Kind>
struct Id {
  constexpr Id() = default;
  constexpr explicit Id(std::uint64_t number) : bits(number) {}
  /// For literals, such as 0. No variable of type int holds an id.
  constexpr Id(std::same_as<int> auto literal) : bits(static_cast<std::uint64_t>(literal)) {}
  friend constexpr auto operator<=>(Id, Id) = default;

  std::uint64_t bits = 0;
};

/// A member of the cluster, as membership names it in packets: 64 bits of its id.
using PeerId = Id<struct PeerKind>;
/// A fresh random number for each process that publishes deltas; never used twice.
using OriginId = Id<struct OriginKind>;
/// A fresh random number for each run.
using RunId = Id<struct RunKind>;

/// An id, digest or fingerprint as people see it.
[[nodiscard]] inline std::string hex(std::uint64_t value) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text(16, '0');
  for (std::size_t i = 16; i-- > 0; value >>= 4U) text[i] = kDigits[value & 15U];
  return text;
}
[[nodiscard]] inline std::string hex(RunId run) { return hex(run.bits); }

}  // namespace hogwild::sgd
