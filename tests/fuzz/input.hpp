#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

namespace hogwild::fuzz {

/// Reads a fuzzer's input as a sequence of values. After the end of the input, all values are zero.
class Input {
 public:
  explicit Input(std::span<const std::byte> remaining) : remaining_(remaining) {}

  [[nodiscard]] bool is_empty() const { return remaining_.empty(); }
  /// Consumes and returns the next `count` bytes, or fewer at the end of the input.
  std::span<const std::byte> bytes(std::size_t count) {
    const auto taken = remaining_.first(std::min(count, remaining_.size()));
    remaining_ = remaining_.subspan(taken.size());
    return taken;
  }
  /// Consumes the next sizeof(Number) bytes, and returns them as a number.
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
