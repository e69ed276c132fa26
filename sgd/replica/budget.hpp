#pragma once

#include <algorithm>
#include <chrono>

#include "sgd/replica/ids.hpp"

namespace hogwild::sgd {

/// A limit per second, and at once, for the work that one member causes here.
/// Source: token bucket.
class Budget {
 public:
  constexpr Budget(double per_second, double at_once) : per_second_(per_second), most_(at_once) {}

  /// Whether one more is within it; then it is taken.
  [[nodiscard]] bool take(Instant now) {
    const double seconds = seconds_between(at_, now);
    left_ = std::min(left_ + per_second_ * seconds, most_);
    at_ = now;
    if (left_ < 1) return false;
    left_ -= 1;
    return true;
  }

 private:
  double per_second_;
  double most_;
  double left_ = most_;
  Instant at_{};
};

}  // namespace hogwild::sgd
