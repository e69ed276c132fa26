#include "daemon/core/congestion.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <cstdint>
#include <deque>
#include <limits>
#include <random>

namespace hogwild::daemon {
namespace {

using namespace std::chrono_literals;
using Instant = CongestionControl::Instant;
constexpr double kDatagram = 1200;

/// A simulated bottleneck link, and the load that the node offers to it.
struct Path {
  double bytes_per_second = 1e9;
  double buffer_bytes = 60e3;
  double loss = 0;  ///< Fraction of datagrams that is lost at random.
  double flush_bytes = 40e3;
  double demand = 1e9;  ///< Bytes per second that the node would like to send.
  std::chrono::milliseconds delay{1};
};

/// Simulates a node that sends over a Path, in steps of 1 ms. The peer requests lost datagrams.
class Sender {
 public:
  explicit Sender(const Path& to, double max_rate = 125e6) : path(to), rate(max_rate, Instant()) {
    delivery_.on_sent(total_sent_, 0);
    delivery_.on_receipt({total_sent_, total_arrived_});
  }

  void run(std::chrono::milliseconds time) {
    sent_ = arrived_ = overflowed_ = 0;
    for (const Instant end = now_ + time; now_ < end; now_ += 1ms) step();
  }
  /// Returns the bytes that arrived during the last run().
  [[nodiscard]] double arrived_bytes() const { return arrived_ * kDatagram; }
  /// Returns the fraction of datagrams that overflowed the link's buffer during the last run().
  [[nodiscard]] double overflow_fraction() const { return sent_ == 0 ? 0 : overflowed_ / sent_; }

  Path path;
  CongestionControl rate;

 private:
  void step() {
    queue_ = std::max(0.0, queue_ - path.bytes_per_second / 1000);
    // The peer requests some of the missing datagrams every 50 ms.
    if (ticks_ % 50 == 0) {
      auto budget = static_cast<double>(rate.repair_budget(now_)) / 2;
      for (auto left = std::min<std::size_t>(missing_, 256); left > 0 && budget >= kDatagram;
           --left) {
        budget -= kDatagram;
        rate.on_repair_sent(static_cast<std::size_t>(kDatagram));
        --missing_;
        send();
      }
    }
    wanted_ = std::min(wanted_ + path.demand / 1000, path.demand);
    // Every 5 ms, the node flushes its new data in one burst.
    if (ticks_ % 5 == 0 && rate.can_send(now_, static_cast<double>(missing_) * kDatagram, 0.25)) {
      for (double left = std::min(wanted_, path.flush_bytes); left >= kDatagram;
           left -= kDatagram) {
        wanted_ -= kDatagram;
        send();
      }
    }
    if (ticks_ % 100 == 0) {
      receipts_.push_back({now_ + 2 * path.delay, {total_sent_, total_arrived_}});
    }
    while (!receipts_.empty() && receipts_.front().first <= now_) {
      rate.on_delivered(delivery_.on_receipt(receipts_.front().second));
      receipts_.pop_front();
    }
    switch (rate.adapt(now_, delivery_.sample())) {
      case CongestionControl::Change::kTooEarly:
        break;
      case CongestionControl::Change::kNoBackoff:
        delivery_.restart();
        break;
      case CongestionControl::Change::kBackoff:
        delivery_.restart_after(total_sent_);
        break;
    }
    ++ticks_;
  }
  void send() {
    rate.on_deltas_sent(static_cast<std::size_t>(kDatagram));
    delivery_.on_sent(1, static_cast<std::size_t>(kDatagram));
    ++total_sent_;
    ++sent_;
    const bool overflows = queue_ + kDatagram > path.buffer_bytes;
    overflowed_ += overflows ? 1 : 0;
    if (overflows) {
      ++missing_;
      return;
    }
    queue_ += kDatagram;
    if (std::bernoulli_distribution(path.loss)(random_)) {
      ++missing_;
      return;
    }
    ++total_arrived_;
    ++arrived_;
  }

  std::mt19937 random_{1};
  Instant now_;
  std::uint64_t ticks_ = 1;
  double queue_ = 0;
  double wanted_ = 0;
  std::size_t missing_ = 0;
  std::uint32_t total_sent_ = 1;
  std::uint32_t total_arrived_ = 1;
  double sent_ = 0;
  double arrived_ = 0;
  double overflowed_ = 0;
  DeliveryTracker delivery_;
  std::deque<std::pair<Instant, DeliveryReceipt>> receipts_;
};

}  // namespace

BOOST_AUTO_TEST_SUITE(congestion)

BOOST_AUTO_TEST_CASE(endless_retransmissions_leave_a_quarter_of_the_rate_to_new_updates) {
  constexpr double kRate = 500e3;
  CongestionControl control(kRate, Instant());
  double new_bytes = 0;
  for (Instant now; now < Instant(10s); now += 1ms) {
    control.on_control_sent(100, now);
    const std::size_t repair_bytes = control.repair_budget(now);
    control.on_repair_sent(repair_bytes);
    control.on_deltas_sent(repair_bytes);
    if (control.can_send(now, /*unacked_bytes=*/0, /*window_seconds=*/1)) {
      control.on_deltas_sent(static_cast<std::size_t>(kDatagram));
      new_bytes += kDatagram;
    }
  }
  BOOST_TEST(new_bytes / 10 == kRate / 4, boost::test_tools::tolerance(0.05));
}

BOOST_AUTO_TEST_CASE(slow_paths_are_saturated_with_little_loss) {
  for (const double capacity : {125e3, 625e3, 2.5e6}) {
    Sender sender({.bytes_per_second = capacity});
    sender.run(2s);
    sender.run(10s);
    BOOST_TEST(sender.arrived_bytes() > 0.8 * 10 * capacity, capacity);
    BOOST_TEST(sender.overflow_fraction() < 0.2, capacity);
  }
}

BOOST_AUTO_TEST_CASE(rate_ramps_up_on_a_fast_path_within_three_seconds) {
  Sender sender({.bytes_per_second = 125e6, .buffer_bytes = 1e6, .flush_bytes = 400e3});
  sender.run(3s);
  sender.run(1s);
  BOOST_TEST(sender.arrived_bytes() > 60e6);
}

BOOST_AUTO_TEST_CASE(random_loss_does_not_reduce_throughput) {
  for (const double loss : {0.1, 0.3}) {
    Sender sender({.bytes_per_second = 125e6, .buffer_bytes = 1e6, .loss = loss, .demand = 3e6});
    sender.run(2s);
    sender.run(10s);
    BOOST_TEST(sender.arrived_bytes() > 0.95 * 10 * 3e6, loss);
  }
}

BOOST_AUTO_TEST_CASE(rate_follows_changes_of_the_path_capacity) {
  Sender sender({.bytes_per_second = 2.5e6});
  sender.run(3s);
  sender.path.bytes_per_second = 250e3;
  sender.run(3s);
  sender.run(5s);
  BOOST_TEST(sender.overflow_fraction() < 0.1);
  sender.path.bytes_per_second = 2.5e6;
  sender.run(8s);
  sender.run(5s);
  BOOST_TEST(sender.arrived_bytes() > 0.7 * 5 * 2.5e6);
}

BOOST_AUTO_TEST_CASE(throughput_returns_within_a_second_of_a_brief_loss) {
  for (const double loss : {0.33, 0.9}) {
    for (const auto duration : {100ms, 300ms}) {
      Sender sender({.buffer_bytes = 1e6, .flush_bytes = 100e3}, 5e6);
      sender.run(3s);
      sender.path.loss = loss;
      sender.run(duration);
      sender.path.loss = 0;
      sender.run(1s);
      sender.run(1s);
      BOOST_TEST(sender.arrived_bytes() > 0.9 * 5e6, loss << " for " << duration.count() << " ms");
    }
  }
}

BOOST_AUTO_TEST_CASE(a_loss_at_the_start_does_not_prevent_the_ramp_up) {
  Sender sender({.buffer_bytes = 1e6, .loss = 0.33, .flush_bytes = 400e3});
  sender.run(100ms);
  sender.path.loss = 0;
  sender.run(2s);
  sender.run(1s);
  BOOST_TEST(sender.arrived_bytes() > 60e6);
}

BOOST_AUTO_TEST_CASE(a_backoff_after_a_burst_starts_from_the_delivered_rate) {
  CongestionControl rate(125e6, Instant());
  BOOST_TEST(rate.can_send(Instant(), 0, 0.25));

  // The burst is sent at 12 MB/s, far above the initial limit, and a quarter of it arrives.
  rate.on_deltas_sent(120'000);
  const auto change = rate.adapt(Instant(10ms), {.sent = 100, .arrived = 25});
  BOOST_TEST((change == CongestionControl::Change::kBackoff));
  BOOST_TEST(rate.bytes_per_second() == 0.7 * 3e6, boost::test_tools::tolerance(1e-6));
}

BOOST_AUTO_TEST_CASE(queued_bytes_do_not_count_as_delivered) {
  CongestionControl rate(125e6, Instant());
  BOOST_TEST(rate.can_send(Instant(), 0, 0.25));

  rate.on_deltas_sent(2'000'000);
  const auto change = rate.adapt(Instant(40ms), {.sent = 60, .arrived = 42});
  BOOST_TEST((change == CongestionControl::Change::kBackoff));
  BOOST_TEST(rate.bytes_per_second() < 1e6);
}

BOOST_AUTO_TEST_CASE(an_unused_limit_survives_a_brief_pause_but_not_a_long_one) {
  Sender sender({.buffer_bytes = 1e6, .flush_bytes = 400e3}, 20e6);
  sender.run(3s);
  sender.path.demand = 200e3;
  sender.run(500ms);
  BOOST_TEST(sender.rate.bytes_per_second() == 20e6);
  sender.run(10s);
  BOOST_TEST(sender.rate.bytes_per_second() < 2e6);
}

BOOST_AUTO_TEST_CASE(rate_stays_below_the_configured_maximum) {
  Sender sender({}, 1e6);
  sender.run(10s);
  BOOST_TEST(sender.arrived_bytes() < 1.05 * 10 * 1e6);
  BOOST_TEST(sender.arrived_bytes() > 0.8 * 10 * 1e6);
}

BOOST_AUTO_TEST_CASE(control_messages_leave_half_of_the_rate_to_deltas) {
  constexpr double kRate = 100e3;
  CongestionControl rate(kRate, Instant());
  double delta_bytes = 0;
  for (Instant now{}; now < Instant(10s); now += 1ms) {
    rate.on_control_sent(500, now);  // five times the rate
    if (!rate.can_send(now, 0, 1)) continue;
    rate.on_deltas_sent(1000);
    delta_bytes += 1000;
  }
  BOOST_TEST(delta_bytes / 10 == kRate / 2, boost::test_tools::tolerance(0.05));
}

BOOST_AUTO_TEST_CASE(delivery_sample_begins_at_the_restart_and_handles_wraparound) {
  DeliveryTracker delivery;
  delivery.on_receipt({100, 90});
  delivery.on_receipt({200, 180});
  BOOST_TEST(delivery.sample().sent == 100U);
  BOOST_TEST(delivery.sample().arrived == 90U);
  const std::uint32_t last = std::numeric_limits<std::uint32_t>::max() - 10;
  delivery.restart_after(last);
  delivery.on_receipt({last - 1, 5});  // From before the restart.
  BOOST_TEST(delivery.sample().sent == 0U);
  delivery.on_receipt({last, 300});
  delivery.on_receipt({last + 50, 340});
  delivery.on_receipt({last + 20, 310});  // Out of order.
  BOOST_TEST(delivery.sample().sent == 50U);
  BOOST_TEST(delivery.sample().arrived == 40U);
}

BOOST_AUTO_TEST_CASE(receipts_confirm_each_byte_once_and_only_if_it_was_sent) {
  DeliveryTracker delivery;
  delivery.on_sent(100, 120'000);
  delivery.restart_after(100);
  BOOST_TEST(delivery.on_receipt({50, 40}) == 40 * kDatagram);
  BOOST_TEST(delivery.on_receipt({50, 40}) == 0);
  BOOST_TEST(delivery.on_receipt({20, 20}) == 0);
  BOOST_TEST(delivery.on_receipt({101, 91}) == 0);
  BOOST_TEST(delivery.on_receipt({100, 500}) == 50 * kDatagram);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
