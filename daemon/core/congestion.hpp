#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace hogwild::daemon {

/// A delivery report: `arrived` of `sent` datagrams from one node reached the other node. Both
/// counters wrap around.
struct DeliveryReceipt {
  std::uint32_t sent = 0;
  std::uint32_t arrived = 0;
};

/// Delivery counters for congestion control. They follow the payload of each replication datagram
/// that is addressed to a single peer.
struct UnicastTrailer {
  std::uint32_t sent = 0;   ///< Datagrams sent to the recipient, including this datagram.
  DeliveryReceipt receipt;  ///< The receipt for the recipient's datagrams.
};
static_assert(sizeof(UnicastTrailer) == 12);

/// Measures how many of this node's datagrams reach one peer, from the peer's cumulative receipts.
class DeliveryTracker {
 public:
  /// Starts a new measurement of delivered datagrams, from the peer's newest delivery report.
  void restart() {
    if (first_) first_ = newest_;
  }
  /// Starts a new measurement of delivered datagrams that excludes the first `sent` datagrams that
  /// this node has sent to the peer.
  void restart_after(std::uint32_t sent);
  /// Records that `datagrams` with a total of `bytes` were sent to the peer.
  void on_sent(std::size_t datagrams, std::size_t bytes);
  /// Records the peer's cumulative report of how many datagrams arrived. Ignores a report that is
  /// older than the newest one. Returns an estimate of the bytes whose arrival it newly confirms.
  double on_receipt(DeliveryReceipt receipt);
  /// Returns the numbers of datagrams that were sent and that arrived between the peer's first and
  /// newest delivery report since the last restart.
  [[nodiscard]] DeliveryReceipt sample() const;
  /// Returns the peer's newest delivery report, which covers all datagrams so far.
  [[nodiscard]] DeliveryReceipt total() const { return reported_; }

 private:
  [[nodiscard]] double confirm_bytes(DeliveryReceipt receipt);

  // The bounds of the current sample.
  std::optional<DeliveryReceipt> first_;
  DeliveryReceipt newest_;

  // The newest receipt, whether or not a sample includes it, and the traffic that came after it.
  DeliveryReceipt reported_;
  std::size_t unreported_datagrams_ = 0;
  double unreported_bytes_ = 0;
};

/// Tracks the highest rate at which the network has recently delivered this node's bytes. The path
/// can carry at least this rate, however many other datagrams it has lost.
///
/// Source: the maximum filter on the delivery rate in BBR (Cardwell et al. 2016).
class ProvenRate {
 public:
  using Instant = std::chrono::steady_clock::time_point;

  /// Starts to measure at `now`, with a rate of 0.
  explicit ProvenRate(Instant now) : updated_at_(now) {}

  /// Records the arrival of `bytes`, for the next update().
  void add(double bytes) { new_bytes_ += bytes; }
  /// Updates the rate. `window_seconds` is the time that a receipt may take.
  void update(Instant now, double window_seconds);
  [[nodiscard]] double bytes_per_second() const { return peak_rate_; }

 private:
  Instant updated_at_;
  double new_bytes_ = 0;  ///< Bytes added since updated_at_.
  // Exponentially weighted sums, whose quotient is the mean delivery rate.
  double recent_bytes_ = 0;
  double recent_seconds_ = 0;
  double peak_rate_ = 0;  ///< The decaying maximum of that quotient.
};

/// Limits this node's total send rate to what its network delivers, and to a configured maximum.
///
/// The rate starts low and grows while datagrams arrive and there is demand, quickly at first. If
/// more than a tenth of the datagrams is lost, it backs off to below the delivered rate. If that
/// does not reduce the loss, the cause is not congestion (it may be a radio link or a bad cable).
/// The previous rate is then restored, and retransmission handles the loss.
///
/// Loss alone says little about the capacity. An update of a large model leaves as one burst, which
/// can overflow a small buffer at any limit, and the loss is reported in the pause that follows.
/// The limit therefore stays near the ProvenRate or above it, unless the loss persists.
///
/// The class reads no clock, and is not thread-safe.
/// Source: token buckets; slow start and congestion avoidance (Jacobson 1988); growth that
/// accelerates beyond the last known capacity, as in CUBIC (RFC 9438).
class CongestionControl {
 public:
  using Instant = std::chrono::steady_clock::time_point;

  /// Starts at a rate of 1 MB/s, or at the maximum if that is lower.
  /// REQUIRES: max_bytes_per_second > 0.
  CongestionControl(double max_bytes_per_second, Instant now);

  /// Charges `bytes` of sent model updates (deltas), whether new or retransmitted, against the rate
  /// limit.
  void on_deltas_sent(std::size_t bytes);
  /// Charges control messages, such as heartbeats and gossip, against the rate limit, but for at
  /// most half of it. They are never throttled, so on a slow link they could otherwise starve the
  /// model updates.
  void on_control_sent(std::size_t bytes, Instant now);
  /// Returns true if new model updates may be sent now. That requires that all earlier traffic is
  /// within the rate limit, and that the bytes sent but not yet acknowledged (`unacked_bytes`) are
  /// at most 150 kB plus `window_seconds` of traffic at that rate. `window_seconds` is the time
  /// that an ack may take. Without the second limit, retransmission might never catch up.
  [[nodiscard]] bool can_send(Instant now, double unacked_bytes, double window_seconds);
  /// Returns the number of bytes that may be retransmitted now. New model updates do not reduce
  /// this budget. Retransmissions delay new updates, but leave them a quarter of the rate.
  [[nodiscard]] std::size_t repair_budget(Instant now);
  /// Charges a retransmission against repair_budget(). Call on_deltas_sent() for it as well.
  void on_repair_sent(std::size_t bytes) { repairs_.bytes -= static_cast<double>(bytes); }
  /// Records that a peer has confirmed the arrival of `bytes`.
  void on_delivered(double bytes) { proven_rate_.add(bytes); }

  /// The result of adapt().
  enum class Change : std::uint8_t {
    kTooEarly,   ///< The sample is still too small or too recent.
    kNoBackoff,  ///< The sample was used, and has caused no backoff.
    kBackoff,    ///< Because of loss, the limit was set below the delivered rate.
  };
  /// Raises or lowers the rate limit according to `sample`, the numbers of datagrams sent to and
  /// received by all peers since the last adaptation. Unless the result is kTooEarly, the caller
  /// must start a new sample. After kBackoff, that sample must include only datagrams that are sent
  /// from now on.
  [[nodiscard]] Change adapt(Instant now, DeliveryReceipt sample);

  /// Returns the current limit of the send rate.
  [[nodiscard]] double bytes_per_second() const { return rate_; }

 private:
  /// Returns true in the first second of sending, unless there has been a backoff.
  [[nodiscard]] bool is_slow_start(Instant now) const;

  // The steps of adapt(). `loss` is a fraction, and the rates are in bytes per second.
  [[nodiscard]] bool is_sample_ready(DeliveryReceipt sample, Instant now) const;
  [[nodiscard]] bool has_backoff_failed(DeliveryReceipt sample) const;
  void back_off(double loss, double used_rate, double delivered_rate);
  void undo_backoffs(double loss);
  void speed_up(double loss, double used_rate, Instant now);
  [[nodiscard]] double choose_growth(double loss, Instant now) const;
  [[nodiscard]] double tested_limit(double used_rate) const;

  /// A token bucket of bytes whose balance can become negative.
  struct SendCredit {
    double burst_seconds;  ///< The bucket holds at most this many seconds of unused rate.
    double bytes = 0;      ///< Bytes that may be sent now; negative after exceeding the rate.
    Instant refilled_at;
    void refill(double rate, Instant now);
  };

  double max_rate_;  ///< In bytes per second.
  double rate_;      ///< The current limit, in bytes per second.
  SendCredit new_data_;
  SendCredit repairs_;
  /// Limits the bytes of control messages that are charged against new_data_.
  SendCredit control_;
  double used_bytes_ = 0;       ///< Bytes sent since adapted_at_.
  bool was_throttled_ = false;  ///< True if can_send() has returned false since adapted_at_.
  Instant adapted_at_;
  std::optional<Instant> first_send_at_;
  double window_seconds_;  ///< The time that an ack may take, as last passed to can_send().
  ProvenRate proven_rate_;
  std::optional<double> capacity_;  ///< Bytes per second, as estimated at the last backoff.
  double background_loss_ = 0;      ///< Fraction of datagrams that is lost at any rate.
  /// The state before the current series of backoffs, which is restored if they do not help.
  struct BackoffState {
    double rate;
    std::optional<double> capacity;
    double loss;  ///< The highest loss fraction in the series.
    int count;    ///< Number of backoffs in the series.
  };
  std::optional<BackoffState> backoff_;
};

}  // namespace hogwild::daemon
