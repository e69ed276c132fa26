#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <utility>

#include "sgd/base/ids.hpp"

namespace hogwild::sgd {

/// A rate limiter that refills at `per_second` tokens per second and holds at most `burst` tokens.
/// It starts full. Not thread-safe.
class TokenBucket {
 public:
  constexpr TokenBucket(double per_second, double burst) : per_second_(per_second), burst_(burst) {}

  /// Refills the bucket up to `now` and returns the number of tokens. The result is negative if
  /// spend() overdrew the bucket.
  [[nodiscard]] double available(Instant now) {
    const double elapsed_seconds = seconds_between(refilled_at_, now);
    refilled_at_ = now;
    tokens_ = std::min(tokens_ + per_second_ * elapsed_seconds, burst_);
    return tokens_;
  }
  /// Removes `amount` tokens, even if that overdraws the bucket.
  void spend(double amount) { tokens_ -= amount; }
  /// Removes one token and returns true, or returns false if less than one token is available.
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

/// Measures how fast a counter grows, over a sliding window of about one second.
class RateMeter {
 public:
  /// Records the counter's value `total` at time `now`. A sample taken within 50 ms of the previous
  /// sample is ignored.
  void add(Instant now, std::uint64_t total) {
    if (!samples_.empty() && now - samples_.back().first < kSampleInterval) return;
    samples_.emplace_back(now, total);

    // Drop the oldest sample as long as the remaining samples still span the window.
    while (samples_.size() > 2 && now - samples_[1].first >= kWindow) samples_.pop_front();
  }
  void clear() { samples_.clear(); }

  /// Returns the counter's growth per second. Returns 0 if the samples span less than 0.2 s, or if
  /// the counter decreased.
  [[nodiscard]] double per_second() const {
    if (samples_.size() < 2) return 0.0;

    const auto [first_time, first_total] = samples_.front();
    const auto [last_time, last_total] = samples_.back();
    const double seconds = seconds_between(first_time, last_time);
    if (seconds < kMinSpanSeconds || last_total < first_total) return 0.0;
    return static_cast<double>(last_total - first_total) / seconds;
  }

  /// Returns true if per_second() is stale. This is the case when the age of the last sample
  /// exceeds both two seconds and twice the time span covered by the samples.
  [[nodiscard]] bool is_outdated(Instant now) const {
    if (samples_.empty()) return false;
    const auto covered = samples_.back().first - samples_.front().first;
    return now - samples_.back().first > 2 * std::max<Instant::duration>(covered, kWindow);
  }

 private:
  static constexpr std::chrono::milliseconds kSampleInterval{50};
  static constexpr double kMinSpanSeconds = 0.2;
  static constexpr std::chrono::seconds kWindow{1};

  std::deque<std::pair<Instant, std::uint64_t>> samples_;
};

}  // namespace hogwild::sgd
