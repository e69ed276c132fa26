#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <string>

namespace hogwild::membership {

/// Identity of one process start: 128 random bits. A restarted daemon is a new member, so there is
/// no quarrel about incarnations between two lives of one name.
struct NodeId {
  std::uint64_t low = 0;
  std::uint64_t high = 0;

  /// Makes an id of two random words. A low word of 0 becomes 1, because short id 0 means "no
  /// member".
  [[nodiscard]] static NodeId from_words(std::uint64_t high, std::uint64_t low) {
    return {std::max<std::uint64_t>(low, 1), high};
  }
  /// The low 64 bits, which identify a member in packets. Never 0.
  [[nodiscard]] std::uint64_t short_id() const { return low; }

  friend auto operator<=>(const NodeId&, const NodeId&) = default;
};

/// 32 hexadecimal digits; the last 16 are those of the short id.
[[nodiscard]] std::string to_string(const NodeId& id);
/// 16 hexadecimal digits.
[[nodiscard]] std::string short_id_to_string(std::uint64_t short_id);

}  // namespace hogwild::membership
