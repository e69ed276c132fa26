#include "daemon/core/congestion.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/base/ids.hpp"

namespace hogwild::daemon {
namespace {

/// The rate never falls below this value, so that heartbeats to a few peers always fit.
constexpr double kMinBytesPerSecond = 20e3;
constexpr double kInitialBytesPerSecond = 1e6;
constexpr std::chrono::milliseconds kMinAdaptInterval{100};
/// During slow start, members report deliveries every 10 ms. The rate doubles with each report
/// until the first backoff, and the window of unacknowledged data is short.
constexpr std::chrono::seconds kSlowStartDuration{1};
constexpr std::chrono::milliseconds kSlowStartAdaptInterval{8};
constexpr double kSlowStartWindowSeconds = 0.03;
constexpr double kFullDatagramBytes = 1200;
/// Minimum number of datagrams in a sample from which the loss is estimated.
constexpr std::uint32_t kMinSampleDatagrams = 30;
/// Minimum capacity of each token bucket, so that a few datagrams always fit.
constexpr double kMinBurstBytes = 5e3;
/// This many bytes may always be unacknowledged: the deltas of a small model for a few peers.
constexpr double kMinWindowBytes = 150e3;
/// After this many backoffs that do not reduce the loss, the loss is not taken for congestion.
constexpr int kMaxBackoffs = 2;
/// The estimate of the background loss decays with each adaptation, so that it is tested again
/// after some seconds.
constexpr double kBackgroundLossDecay = 0.995;

}  // namespace

void DeliveryTracker::restart_after(std::uint32_t sent) {
  first_.reset();
  newest_ = {.sent = sent};
}

void DeliveryTracker::on_receipt(DeliveryReceipt receipt) {
  // Ignore a receipt from before restart_after(), or one that arrives out of order.
  if (static_cast<std::int32_t>(receipt.sent - newest_.sent) < 0) return;
  if (receipt.arrived == 0) return;  // The peer does not know this node yet.
  if (!first_) first_ = receipt;
  newest_ = receipt;
}

DeliveryReceipt DeliveryTracker::sample() const {
  if (!first_) return {};
  const std::uint32_t sent = newest_.sent - first_->sent;
  return {sent, std::min(sent, newest_.arrived - first_->arrived)};  // Duplicates count twice.
}

CongestionControl::CongestionControl(double max_bytes_per_second, Instant now)
    : max_rate_(max_bytes_per_second),
      rate_(std::min(max_rate_, kInitialBytesPerSecond)),
      new_data_{.burst_seconds = 0.02, .refilled_at = now},
      // Retransmission requests arrive every 50 ms.
      repairs_{.burst_seconds = 0.1, .refilled_at = now},
      control_{.burst_seconds = 0.1, .refilled_at = now},
      adapted_at_(now),
      capacity_(max_rate_) {
  assert(max_bytes_per_second > 0);
}

void CongestionControl::SendCredit::refill(double rate, Instant now) {
  bytes = std::min(bytes + sgd::seconds_between(refilled_at, now) * rate,
                   std::max(burst_seconds * rate, kMinBurstBytes));
  refilled_at = now;
}

void CongestionControl::on_deltas_sent(std::size_t bytes) {
  new_data_.bytes -= static_cast<double>(bytes);
  used_bytes_ += static_cast<double>(bytes);
}

void CongestionControl::on_control_sent(std::size_t bytes, Instant now) {
  control_.refill(rate_ / 2, now);
  const double charged = std::min(static_cast<double>(bytes), control_.bytes);
  control_.bytes -= charged;
  new_data_.bytes -= charged;
  used_bytes_ += static_cast<double>(bytes);
}

bool CongestionControl::is_slow_start(Instant now) const {
  return capacity_ == max_rate_ && first_send_at_ && now - *first_send_at_ < kSlowStartDuration;
}

bool CongestionControl::can_send(Instant now, double unacked_bytes, double window_seconds) {
  if (!first_send_at_) first_send_at_ = now;
  if (is_slow_start(now)) window_seconds = kSlowStartWindowSeconds;
  new_data_.refill(rate_, now);
  const bool is_allowed =
      new_data_.bytes >= 0 && unacked_bytes <= kMinWindowBytes + rate_ * window_seconds;
  was_throttled_ |= !is_allowed;
  return is_allowed;
}

std::size_t CongestionControl::repair_budget(Instant now) {
  repairs_.refill(rate_, now);
  return static_cast<std::size_t>(std::max(repairs_.bytes, 0.0));
}

CongestionControl::Change CongestionControl::adapt(Instant now, DeliveryReceipt sample) {
  const bool in_slow_start = is_slow_start(now);
  if (sample.sent < kMinSampleDatagrams) return Change::kNone;
  if (now - adapted_at_ < (in_slow_start ? kSlowStartAdaptInterval : kMinAdaptInterval)) {
    return Change::kNone;
  }
  const double loss = 1 - static_cast<double>(sample.arrived) / sample.sent;
  // If most of the sent data are still queued, nothing is lost yet, but the rate must not grow.
  const bool is_queued = sample.arrived * kFullDatagramBytes < used_bytes_ / 3;
  if (in_slow_start && is_queued && loss < 0.1) return Change::kNone;
  // Tolerate 10% loss above the background, plus a margin for noise that shrinks with the sample.
  const double excess = loss - background_loss_ - 0.1 - 1 / std::sqrt(sample.sent);
  const double used = used_bytes_ / sgd::seconds_between(adapted_at_, now);
  used_bytes_ = 0;
  adapted_at_ = now;
  const bool is_needed = std::exchange(was_throttled_, false) || used > rate_ / 2;
  if (!is_needed && used < rate_ / 4) {  // Keep the rate near the demand.
    rate_ = std::max(4 * used, std::min(rate_, kInitialBytesPerSecond));
    return Change::kFaster;
  }
  // A backoff follows an unusually bad sample, so the next sample looks better by chance alone.
  const double standard_error = std::sqrt(loss * (1 - loss) / sample.sent);
  const bool has_helped = !backoff_ || loss + 2 * standard_error < 0.75 * backoff_->loss;
  if (!has_helped && backoff_->count == kMaxBackoffs) {
    rate_ = backoff_->rate;
    capacity_ = backoff_->capacity;
    background_loss_ = loss;
    backoff_.reset();
  } else if (excess > 0 || !has_helped) {
    if (has_helped) backoff_ = {rate_, capacity_, loss, 0};
    backoff_->loss = std::max(backoff_->loss, loss);
    ++backoff_->count;
    // Send less than what arrived, so that the queues drain.
    capacity_ = std::min(rate_, used) * std::max(1 - loss, 0.02);
    rate_ = std::clamp(0.7 * capacity_, std::min(kMinBytesPerSecond, max_rate_), max_rate_);
    return Change::kSlower;
  } else {
    backoff_.reset();
    background_loss_ *= kBackgroundLossDecay;
    const double growth = in_slow_start ? 2 : rate_ < 0.7 * capacity_ ? 1.5 : 1.1;
    // A large model sends large bursts. If they arrived, the path has more capacity.
    if (is_needed) rate_ = std::min(std::max(rate_ * growth, used / 2), max_rate_);
  }
  return Change::kFaster;
}

}  // namespace hogwild::daemon
