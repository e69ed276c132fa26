#pragma once

#include <bitset>
#include <cstdint>

namespace hogwild::daemon {

/// Remembers which message numbers of one sender were seen.
///
/// Source: RFC 6479. A sender counts its messages to all receivers, so each receiver sees gaps. The
/// window covers 64 datagrams for each of 64 members. Older numbers count as seen.
class ReplayWindow {
 public:
  static constexpr std::uint64_t kWidth = 4096;

  [[nodiscard]] bool is_new(std::uint64_t number) const {
    return number >= next_ || (next_ - number <= kWidth && !seen_[number % kWidth]);
  }

  /// REQUIRES: is_new(number), and the message is genuine. Cost: one step per skipped number.
  void mark(std::uint64_t number) {
    if (number >= next_ + kWidth) {
      seen_.reset();
      next_ = number;
    }
    for (; next_ <= number; ++next_) seen_[next_ % kWidth] = false;
    seen_[number % kWidth] = true;
  }

 private:
  std::uint64_t next_ = 0;  ///< one more than the largest number seen
  std::bitset<kWidth> seen_;
};

}  // namespace hogwild::daemon
