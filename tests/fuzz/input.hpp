#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

namespace hogwild::fuzz {

/// What libFuzzer draws, read as a row of decisions. After its end everything is zero.
class Input {
 public:
  explicit Input(std::span<const std::byte> remaining) : remaining_(remaining) {}

  [[nodiscard]] bool is_empty() const { return remaining_.empty(); }
  std::span<const std::byte> bytes(std::size_t count) {
    const auto taken = remaining_.first(std::min(count, remaining_.size()));
    remaining_ = remaining_.subspan(taken.size());
    return taken;
  }
  template <typename Number>
  Number number() {
    Number value{};
    const auto taken = bytes(sizeof value);
    if (!taken.empty()) std::memcpy(&value, taken.data(), taken.size());
    return value;
  }

 private:
  std::span<const std::byte> remaining_;
};

}  // namespace hogwild::fuzz
