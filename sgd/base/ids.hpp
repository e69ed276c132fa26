#pragma once

#include <chrono>
#include <compare>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace hogwild::sgd {

/// A point in time on the monotonic clock. Protocol code takes the time as a parameter instead of
/// reading the clock.
using Instant = std::chrono::steady_clock::time_point;

/// Returns `to - from` in seconds. The result is negative if `to` is earlier.
[[nodiscard]] inline double seconds_between(Instant from, Instant to) {
  return std::chrono::duration<double>(to - from).count();
}

/// A 64-bit identifier, where 0 means "none". The tag type `Kind` prevents mixing up different
/// kinds of ids.
template <typename Kind>
struct Id {
  constexpr Id() = default;
  constexpr explicit Id(std::uint64_t number) : bits(number) {}
  /// Converts implicitly from `int`, so that literals such as 0 can be used as ids.
  constexpr Id(std::same_as<int> auto literal) : bits(static_cast<std::uint64_t>(literal)) {}
  friend constexpr auto operator<=>(Id, Id) = default;

  std::uint64_t bits = 0;
};

/// Identifies a cluster member in packets. It consists of 64 bits of the membership id.
using PeerId = Id<struct PeerKind>;
/// Identifies an origin: one process in one run, acting as a sender of deltas (datagrams of model
/// changes). The id is random and never reused.
using OriginId = Id<struct OriginKind>;
/// Identifies one training run. It is drawn at random when the run is created.
using RunId = Id<struct RunKind>;

/// Formats an id, digest or fingerprint as 16 lowercase hexadecimal digits.
[[nodiscard]] inline std::string hex(std::uint64_t value) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text(16, '0');
  for (std::size_t i = text.size(); i > 0; --i) {
    text[i - 1] = kDigits[value & 15U];
    value >>= 4U;
  }
  return text;
}
/// Formats a run id as 16 lowercase hexadecimal digits.
[[nodiscard]] inline std::string hex(RunId run) { return hex(run.bits); }

}  // namespace hogwild::sgd
