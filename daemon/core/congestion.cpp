#include "daemon/core/congestion.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/base/ids.hpp"

namespace hogwild::daemon {
namespace {

// The thresholds and factors in this file are heuristics. They are checked on simulated links, in
// tests/daemon/core/congestion_test.cpp and tests/sim/congestion_sim_test.cpp.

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
/// Retransmissions and control messages together take at most this fraction of the rate from new
/// updates. A single peer that keeps losing its datagrams would otherwise stop the training.
constexpr double kMaxRepairFraction = 0.75;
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
/// A limit of more than this multiple of the actual traffic has not been tested on the path.
constexpr double kMaxHeadroom = 4;
/// With less loss than this, on top of the background loss, the path shows no sign of being full.
constexpr double kNegligibleDatagramLoss = 0.02;
/// The proven rate decays by the factor e in this many ack windows, so it outlasts a brief loss.
constexpr double kProvenRateLifetimeWindows = 4;
/// The shortest time over which a delivery rate is measured. Even a slow link may deliver a few
/// datagrams in a burst.
constexpr double kMinDeliverySeconds = 0.1;

double compute_lost_fraction(DeliveryReceipt sample) {
  return 1 - static_cast<double>(sample.arrived) / sample.sent;
}

}  // namespace

void DeliveryTracker::restart_after(std::uint32_t sent) {
  first_.reset();
  newest_ = {.sent = sent};
}

void DeliveryTracker::on_sent(std::size_t datagrams, std::size_t bytes) {
  unreported_datagrams_ += datagrams;
  unreported_bytes_ += static_cast<double>(bytes);
}

double DeliveryTracker::on_receipt(DeliveryReceipt receipt) {
  if (receipt.arrived == 0) return 0;  // The peer does not know this node yet.

  // A sample excludes a receipt from before restart_after(), or one that arrives out of order.
  if (static_cast<std::int32_t>(receipt.sent - newest_.sent) >= 0) {
    if (!first_) first_ = receipt;
    newest_ = receipt;
  }
  return confirm_bytes(receipt);
}

/// Removes the datagrams that `receipt` covers from the unreported traffic, and returns how many of
/// their bytes have arrived.
double DeliveryTracker::confirm_bytes(DeliveryReceipt receipt) {
  // For an outdated receipt, the difference wraps around to a huge number.
  const std::uint32_t covered = receipt.sent - reported_.sent;
  if (covered == 0 || covered > unreported_datagrams_) return 0;
  const std::uint32_t lost = covered - std::min(covered, receipt.arrived - reported_.arrived);
  reported_ = receipt;

  // Receipts count only datagrams, so assume that the covered datagrams have the mean size.
  const double covered_bytes =
      unreported_bytes_ * covered / static_cast<double>(unreported_datagrams_);
  unreported_datagrams_ -= covered;
  unreported_bytes_ -= covered_bytes;

  // A nearly full queue still accepts small datagrams, so assume that the lost datagrams were full.
  return std::max(0.0, covered_bytes - lost * kFullDatagramBytes);
}

DeliveryReceipt DeliveryTracker::sample() const {
  if (!first_) return {};
  const std::uint32_t sent = newest_.sent - first_->sent;
  const std::uint32_t arrived = newest_.arrived - first_->arrived;
  // If the network duplicates datagrams, more can arrive than were sent.
  return {sent, std::min(sent, arrived)};
}

void ProvenRate::update(Instant now, double window_seconds) {
  const double seconds = sgd::seconds_between(updated_at_, now);
  const double windows = seconds / window_seconds;
  updated_at_ = now;

  // Receipts arrive in clusters, so average over a window: sum = sum · exp(−Δt / window) + new.
  const double decay = std::exp(-windows);
  recent_bytes_ = recent_bytes_ * decay + new_bytes_;
  recent_seconds_ = recent_seconds_ * decay + seconds;
  new_bytes_ = 0;

  const double mean_rate = recent_bytes_ / std::max(recent_seconds_, kMinDeliverySeconds);
  peak_rate_ = std::max(mean_rate, peak_rate_ * std::exp(-windows / kProvenRateLifetimeWindows));
}

CongestionControl::CongestionControl(double max_bytes_per_second, Instant now)
    : max_rate_(max_bytes_per_second),
      rate_(std::min(max_rate_, kInitialBytesPerSecond)),
      new_data_{.burst_seconds = 0.02, .refilled_at = now},
      // Retransmission requests arrive every 50 ms.
      repairs_{.burst_seconds = 0.1, .refilled_at = now},
      control_{.burst_seconds = 0.1, .refilled_at = now},
      adapted_at_(now),
      window_seconds_(kMinDeliverySeconds),
      proven_rate_(now) {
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
  repairs_.bytes -= charged;
  new_data_.bytes -= charged;
  used_bytes_ += static_cast<double>(bytes);
}

bool CongestionControl::is_slow_start(Instant now) const {
  return !capacity_ && first_send_at_ && now - *first_send_at_ < kSlowStartDuration;
}

bool CongestionControl::can_send(Instant now, double unacked_bytes, double window_seconds) {
  if (!first_send_at_) {
    first_send_at_ = now;
    proven_rate_ = ProvenRate(now);  // The idle time before training would lower the mean.
  }
  window_seconds_ = window_seconds;
  if (is_slow_start(now)) window_seconds = kSlowStartWindowSeconds;

  new_data_.refill(rate_, now);
  const bool is_allowed =
      new_data_.bytes >= 0 && unacked_bytes <= kMinWindowBytes + rate_ * window_seconds;
  was_throttled_ |= !is_allowed;
  return is_allowed;
}

std::size_t CongestionControl::repair_budget(Instant now) {
  repairs_.refill(kMaxRepairFraction * rate_, now);
  return static_cast<std::size_t>(std::max(repairs_.bytes, 0.0));
}

// Adjusts the limit `rate_` to `sample`, the counts of datagrams that were sent and that arrived
// since the last adjustment. Loss causes a backoff. Loss that backoffs do not cure is not
// congestion, and is tolerated from then on as `background_loss_`.
CongestionControl::Change CongestionControl::adapt(Instant now, DeliveryReceipt sample) {
  if (!is_sample_ready(sample, now)) return Change::kTooEarly;

  // End the measurement period, and begin the next.
  const double loss = compute_lost_fraction(sample);
  const double seconds = sgd::seconds_between(adapted_at_, now);
  const double used_rate = used_bytes_ / seconds;
  // Bytes that are still queued were used, but the sample does not cover them.
  const double delivered_rate =
      std::min(used_rate * (1 - loss), sample.arrived * kFullDatagramBytes / seconds);
  const bool has_demand = was_throttled_ || used_rate > rate_ / 2;
  used_bytes_ = 0;
  was_throttled_ = false;
  adapted_at_ = now;
  proven_rate_.update(now, window_seconds_);

  // A node that uses little of its limit keeps only the tested part.
  if (!has_demand && used_rate < rate_ / kMaxHeadroom) {
    rate_ = tested_limit(used_rate);
    return Change::kNoBackoff;
  }

  // If the last backoff did not reduce the loss, try once more, and then give up.
  if (has_backoff_failed(sample)) {
    if (backoff_->count == kMaxBackoffs) {
      undo_backoffs(loss);
      return Change::kNoBackoff;
    }
    back_off(loss, used_rate, delivered_rate);
    return Change::kBackoff;
  }

  // Too much loss begins a new series of backoffs. The margin for noise, 1 / √n, is at least two
  // standard errors of a fraction of n datagrams.
  const double noise_margin = 1 / std::sqrt(sample.sent);
  const double excess_loss = loss - background_loss_ - kToleratedDatagramLoss - noise_margin;
  if (excess_loss > 0) {
    // Save the current state for undo_backoffs().
    backoff_ = {.rate = rate_, .capacity = capacity_, .loss = loss, .count = 0};
    back_off(loss, used_rate, delivered_rate);
    return Change::kBackoff;
  }

  // The path is not congested.
  backoff_.reset();
  background_loss_ *= kBackgroundLossDecay;
  // A small sample cannot show that the loss is negligible, so count one more datagram as lost.
  const double possible_loss = loss + 1.0 / sample.sent;
  if (has_demand) speed_up(possible_loss, used_rate, now);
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

/// Returns the limit, reduced to kMaxHeadroom times the proven rate, but not below `used_rate` or
/// the initial limit. `used_rate` alone would not do, because it is nearly 0 between two bursts.
double CongestionControl::tested_limit(double used_rate) const {
  const double plausible_rate = kMaxHeadroom * proven_rate_.bytes_per_second();
  return std::min(rate_, std::max({plausible_rate, used_rate, kInitialBytesPerSecond}));
}

/// Sets the rate below the delivered rate, as the next step of the series in backoff_.
void CongestionControl::back_off(double loss, double used_rate, double delivered_rate) {
  backoff_->loss = std::max(backoff_->loss, loss);
  ++backoff_->count;

  // The first step may raise the limit, so later steps start from the limit before the series.
  constexpr double kMinDeliveredFraction = 0.02;
  const double limit = std::min(tested_limit(used_rate), backoff_->rate);
  double capacity = limit * std::max(1 - loss, kMinDeliveredFraction);

  // One bad sample may be a brief loss. Only a second one shows that the path has become slower.
  // Until then, trust what it has delivered. A burst may have delivered more than the limit.
  if (backoff_->count == 1) {
    capacity = std::max({capacity, proven_rate_.bytes_per_second(), delivered_rate});
  }

  capacity_ = capacity;
  rate_ = std::clamp(kBackoffRateFraction * capacity, std::min(kMinBytesPerSecond, max_rate_),
                     max_rate_);
}

/// Restores the rate from before the series of backoffs, and accepts `loss` as unrelated to
/// congestion.
void CongestionControl::undo_backoffs(double loss) {
  rate_ = backoff_->rate;
  capacity_ = backoff_->capacity;
  background_loss_ = loss;
  backoff_.reset();
}

/// Raises the rate after a sample without congestion.
void CongestionControl::speed_up(double loss, double used_rate, Instant now) {
  // Once a loss has ended, resume from the rate that the path delivered before.
  const double base_rate = std::max(rate_, kBackoffRateFraction * proven_rate_.bytes_per_second());
  const double grown_rate = base_rate * choose_growth(loss, now);

  // A large model sends bursts far above the limit. If they arrived, the path has more capacity.
  rate_ = std::min(std::max(grown_rate, used_rate / 2), max_rate_);
}

/// Returns the factor by which the rate grows. It is small only near the last known capacity.
double CongestionControl::choose_growth(double loss, Instant now) const {
  constexpr double kMinGrowth = 1.1;
  constexpr double kSearchGrowth = 1.5;
  constexpr double kMaxGrowth = 2;
  if (is_slow_start(now)) return kMaxGrowth;
  if (!capacity_ || rate_ < kBackoffRateFraction * *capacity_) return kSearchGrowth;
  if (loss >= background_loss_ + kNegligibleDatagramLoss) return kMinGrowth;

  // The further the rate exceeds the estimate without loss, the less that estimate deserves trust.
  return std::clamp(rate_ / *capacity_, kMinGrowth, kMaxGrowth);
}

}  // namespace hogwild::daemon
