#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace hogwild::daemon {

/// Of the first `sent` datagrams from one node to another, `arrived` have arrived. Both wrap
/// around.
struct DeliveryReceipt {
  std::uint32_t sent = 0;
  std::uint32_t arrived = 0;
};

/// How many datagrams arrive at a peer, by its receipts.
class DeliveryTracker {
 public:
  /// Counts from the newest receipt on.
  void restart() {
    if (first_) first_ = newest_;
  }
  /// Counts only what is sent after the first `sent` datagrams.
  void restart_after(std::uint32_t sent);
  void on_receipt(DeliveryReceipt receipt);
  /// What was sent, and what of it arrived, between the first and the newest receipt that count.
  [[nodiscard]] DeliveryReceipt sample() const;

 private:
  std::optional<DeliveryReceipt> first_;
  DeliveryReceipt newest_;
};

/// How fast this node sends: as fast as its links take it, and never faster than a ceiling.
///
/// It begins slowly, and grows while all arrives and more is wanted, at first fast. If more than
/// a tenth is lost it slows down to less than what arrived. If as much is lost then, the loss is
/// none of its making (radio, a broken cable), and it goes on as before: repair copes with that.
/// Source: token bucket; slow start and congestion avoidance of Jacobson 1988. Time is passed in.
class CongestionControl {
 public:
  using Instant = std::chrono::steady_clock::time_point;

  /// REQUIRES: most_bytes_per_second > 0.
  CongestionControl(double max_bytes_per_second, Instant now);

  /// Counts deltas that were sent, new ones or repeated ones.
  void on_deltas_sent(std::size_t bytes);
  /// Counts other messages. They take at most half of the rate away from deltas: they are never
  /// held back, so on a slow link they could otherwise stop the training forever.
  void on_control_sent(std::size_t bytes, Instant now);
  /// Whether new data may be sent now. All earlier data must be within the rate, and peers must
  /// lack no more `bytes` than they receive in `seconds`. Otherwise repair would never end.
  [[nodiscard]] bool can_send(Instant now, double unacked_bytes, double window_seconds);
  /// Bytes that may be sent again now. Repairs do not wait for new data, but the next new data wait
  /// for repairs.
  [[nodiscard]] std::size_t repair_budget(Instant now);
  /// Counts what was sent again, besides sent().
  void on_repair_sent(std::size_t bytes) { repairs_.bytes -= static_cast<double>(bytes); }

  enum class Change : std::uint8_t { kNone, kFaster, kSlower };
  /// Adapts the rate to what all peers received since the last change. kNone: too little is known
  /// yet. After kSlower, only data sent from now on count.
  [[nodiscard]] Change adapt(Instant now, DeliveryReceipt sample);

  [[nodiscard]] double bytes_per_second() const { return rate_; }

 private:
  [[nodiscard]] bool is_slow_start(Instant now) const;
  /// Bytes that may be sent at once; negative: sent beyond the rate.
  struct SendCredit {
    double burst_seconds;  ///< that were not used
    double bytes = 0;
    Instant refilled_at;
    void refill(double rate, Instant now);
  };

  double max_rate_;
  double rate_;
  SendCredit new_data_;
  SendCredit repairs_;
  SendCredit control_;           ///< what other messages may still take from news_
  double used_bytes_ = 0;       ///< since adapted_at_
  bool was_throttled_ = false;  ///< new data, since then
  Instant adapted_at_;
  std::optional<Instant> first_send_at_;
  double capacity_;         ///< what arrived when too much was sent the last time
  double background_loss_ = 0;  ///< share that is lost at any rate
  /// Slowed down the last time: how it was before.
  struct BackoffState {
    double rate;
    double capacity;
    double loss;
    int count;
  };
  std::optional<BackoffState> backoff_;
};

}  // namespace hogwild::daemon
