#include "daemon/core/congestion.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/base/ids.hpp"

namespace hogwild::daemon {
namespace {

// The thresholds and factors in this file are heuristics. They are checked on simulated links, in
// tests/daemon/core/congestion_test.cpp.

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
/// The fraction of datagrams that may be lost, on top of the background loss, without a backoff.
constexpr double kToleratedDatagramLoss = 0.1;
/// A backoff sets the rate to this fraction of the delivered rate, so that the queues drain.
constexpr double kBackoffRateFraction = 0.7;

double compute_lost_fraction(DeliveryReceipt sample) {
  return 1 - static_cast<double>(sample.arrived) / sample.sent;
}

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
  const std::uint32_t arrived = newest_.arrived - first_->arrived;
  // If the network duplicates datagrams, more can arrive than were sent.
  return {sent, std::min(sent, arrived)};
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

// Adjusts the limit `rate_` to `sample`, the counts of datagrams that were sent and that arrived
// since the last adjustment. Loss lowers the limit (a backoff). Loss that backoffs do not cure is
// not congestion, and is tolerated from then on as `background_loss_`.
CongestionControl::Change CongestionControl::adapt(Instant now, DeliveryReceipt sample) {
  if (!is_sample_ready(sample, now)) return Change::kTooEarly;

  // End the measurement period, and begin the next.
  const double loss = compute_lost_fraction(sample);
  const double used_rate = used_bytes_ / sgd::seconds_between(adapted_at_, now);
  const bool has_demand = was_throttled_ || used_rate > rate_ / 2;
  used_bytes_ = 0;
  was_throttled_ = false;
  adapted_at_ = now;

  // A limit far above the used rate has not been tested on the path. Lower it to four times the
  // used rate, but not below the initial limit.
  if (!has_demand && used_rate < rate_ / 4) {
    const double lowest_rate = std::min(rate_, kInitialBytesPerSecond);
    rate_ = std::max(4 * used_rate, lowest_rate);
    return Change::kNoBackoff;
  }

  // If the last backoff did not reduce the loss, try once more, and then give up.
  if (has_backoff_failed(sample)) {
    if (backoff_->count == kMaxBackoffs) {
      undo_backoffs(loss);
      return Change::kNoBackoff;
    }
    back_off(loss, used_rate);
    return Change::kBackoff;
  }

  // Too much loss begins a new series of backoffs. The margin for noise, 1 / √n, is at least two
  // standard errors of a fraction of n datagrams.
  const double noise_margin = 1 / std::sqrt(sample.sent);
  const double excess_loss = loss - background_loss_ - kToleratedDatagramLoss - noise_margin;
  if (excess_loss > 0) {
    // Save the current state for undo_backoffs().
    backoff_ = {.rate = rate_, .capacity = capacity_, .loss = loss, .count = 0};
    back_off(loss, used_rate);
    return Change::kBackoff;
  }

  // The path is not congested.
  backoff_.reset();
  background_loss_ *= kBackgroundLossDecay;
  if (has_demand) speed_up(used_rate, now);
  return Change::kNoBackoff;
}

/// Returns true if `sample` covers enough datagrams and enough time to adapt the rate to it.
bool CongestionControl::is_sample_ready(DeliveryReceipt sample, Instant now) const {
  if (sample.sent < kMinSampleDatagrams) return false;
  if (!is_slow_start(now)) return now - adapted_at_ >= kMinAdaptInterval;
  if (now - adapted_at_ < kSlowStartAdaptInterval) return false;

  // If most of the sent data are still queued, nothing is lost yet, but the rate must not double.
  const bool is_queued = sample.arrived * kFullDatagramBytes < used_bytes_ / 3;
  return !is_queued || compute_lost_fraction(sample) >= kToleratedDatagramLoss;
}

/// Returns true if `sample` follows a backoff, and its loss has not fallen by at least a quarter.
bool CongestionControl::has_backoff_failed(DeliveryReceipt sample) const {
  if (!backoff_) return false;

  // A backoff follows an unusually bad sample, so the next sample looks better by chance alone.
  // Therefore add two standard errors of a binomial proportion, √(p·(1 − p) / n).
  const double loss = compute_lost_fraction(sample);
  const double standard_error = std::sqrt(loss * (1 - loss) / sample.sent);
  return loss + 2 * standard_error >= 0.75 * backoff_->loss;
}

/// Lowers the rate to below the delivered rate, as the next step of the series in backoff_.
void CongestionControl::back_off(double loss, double used_rate) {
  backoff_->loss = std::max(backoff_->loss, loss);
  ++backoff_->count;

  constexpr double kMinDeliveredFraction = 0.02;
  capacity_ = std::min(rate_, used_rate) * std::max(1 - loss, kMinDeliveredFraction);
  rate_ = std::clamp(kBackoffRateFraction * capacity_, std::min(kMinBytesPerSecond, max_rate_),
                     max_rate_);
}

/// Restores the rate from before the series of backoffs, and accepts `loss` as
/// unrelated to congestion.
void CongestionControl::undo_backoffs(double loss) {
  rate_ = backoff_->rate;
  capacity_ = backoff_->capacity;
  background_loss_ = loss;
  backoff_.reset();
}

/// Raises the rate: quickly while it is far below the last known capacity,
/// and otherwise cautiously.
void CongestionControl::speed_up(double used_rate, Instant now) {
  double growth = 1.1;
  if (is_slow_start(now)) {
    growth = 2;
  } else if (rate_ < kBackoffRateFraction * capacity_) {
    growth = 1.5;
  }

  // A large model sends bursts far above the limit. If they arrived, the path has more capacity.
  rate_ = std::min(std::max(rate_ * growth, used_rate / 2), max_rate_);
}

}  // namespace hogwild::daemon
