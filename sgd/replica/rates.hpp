#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <utility>

#include "sgd/replica/ids.hpp"

namespace hogwild::sgd {

/// A limit per second, and at once.
/// Source: token bucket.
class TokenBucket {
 public:
  constexpr TokenBucket(double per_second, double burst) : per_second_(per_second), burst_(burst) {}

  /// What may be spent now; negative if more than that was spent.
  [[nodiscard]] double available(Instant now) {
    tokens_ = std::min(tokens_ + per_second_ * seconds_between(std::exchange(refilled_at_, now), now), burst_);
    return tokens_;
  }
  void spend(double amount) { tokens_ -= amount; }
  /// Spends one and returns true, if that much is left.
  [[nodiscard]] bool try_spend_one(Instant now) {
    if (available(now) < 1) return false;
    spend(1);
    return true;
  }

 private:
  double per_second_;
  double burst_;
  double tokens_ = burst_;
  Instant refilled_at_{};
};

/// How fast a counter grew over the last second.
class RateMeter {
 public:
  void add(Instant now, std::uint64_t total) {
    if (!samples_.empty() && now - samples_.back().first < kSampleInterval) return;
    samples_.emplace_back(now, total);
    while (samples_.size() > 2 && now - samples_[1].first >= kWindow) samples_.pop_front();
  }
  void clear() { samples_.clear(); }

  /// A second's growth; 0 until a fifth of a second was seen.
  [[nodiscard]] double per_second() const {
    if (samples_.size() < 2) return 0.0;
    const auto [begin, first] = samples_.front();
    const auto [end, last] = samples_.back();
    const double seconds = seconds_between(begin, end);
    return seconds < 0.2 || last < first ? 0.0 : static_cast<double>(last - first) / seconds;
  }

 private:
  static constexpr std::chrono::milliseconds kSampleInterval{50};
  static constexpr std::chrono::seconds kWindow{1};

  std::deque<std::pair<Instant, std::uint64_t>> samples_;
};

}  // namespace hogwild::sgd
