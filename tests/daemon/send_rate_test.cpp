#include "daemon/net/send_rate.hpp"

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
using Instant = SendRate::Instant;
constexpr double kDatagram = 1200;

struct Path {
  double bytes_per_second = 1e9;
  double buffer_bytes = 60e3;
  double lost = 0;  ///< share, at random
  double flush_bytes = 40e3;
  double demand = 1e9;  ///< bytes a second that the node would like to send
  std::chrono::milliseconds delay{1};
};

/// What one node gets through a path to a peer that asks for what is lost, in steps of 1 ms.
class Sender {
 public:
  explicit Sender(const Path& to, double most = 125e6) : path(to), rate(most, Instant()) {
    arrivals_.heard({total_, got_});
  }

  void run(std::chrono::milliseconds time) {
    sent_ = arrived_ = overflown_ = 0;
    for (const Instant end = now_ + time; now_ < end; now_ += 1ms) step();
  }
  /// In the last run().
  [[nodiscard]] double arrived_bytes() const { return arrived_ * kDatagram; }
  [[nodiscard]] double overflown_share() const { return sent_ == 0 ? 0 : overflown_ / sent_; }

  Path path;
  SendRate rate;

 private:
  void step() {
    queue_ = std::max(0.0, queue_ - path.bytes_per_second / 1000);
    // The peer asks for some each 50 ms.
    if (ticks_ % 50 == 0) {
      auto room = static_cast<double>(rate.room_for_repairs(now_)) / 2;
      for (auto left = std::min<std::size_t>(missing_, 256); left > 0 && room >= kDatagram;
           --left) {
        room -= kDatagram;
        rate.repaired(static_cast<std::size_t>(kDatagram));
        --missing_;
        send();
      }
    }
    wanted_ = std::min(wanted_ + path.demand / 1000, path.demand);
    // All that is new at once, to each of the peers.
    if (ticks_ % 5 == 0 && rate.may_send(now_, static_cast<double>(missing_) * kDatagram, 0.25)) {
      for (double left = std::min(wanted_, path.flush_bytes); left >= kDatagram;
           left -= kDatagram) {
        wanted_ -= kDatagram;
        send();
      }
    }
    if (ticks_ % 100 == 0) receipts_.push_back({now_ + 2 * path.delay, {total_, got_}});
    while (!receipts_.empty() && receipts_.front().first <= now_) {
      arrivals_.heard(receipts_.front().second);
      receipts_.pop_front();
    }
    switch (rate.adapt(now_, arrivals_.counted())) {
      case SendRate::Change::kNone:
        break;
      case SendRate::Change::kFaster:
        arrivals_.restart();
        break;
      case SendRate::Change::kSlower:
        arrivals_.restart_after(total_);
        break;
    }
    ++ticks_;
  }
  void send() {
    rate.sent(static_cast<std::size_t>(kDatagram));
    ++total_;
    ++sent_;
    const bool overflows = queue_ + kDatagram > path.buffer_bytes;
    overflown_ += overflows ? 1 : 0;
    if (overflows) {
      ++missing_;
      return;
    }
    queue_ += kDatagram;
    if (std::bernoulli_distribution(path.lost)(random_)) {
      ++missing_;
      return;
    }
    ++got_;
    ++arrived_;
  }

  std::mt19937 random_{1};
  Instant now_;
  std::uint64_t ticks_ = 1;
  double queue_ = 0;
  double wanted_ = 0;
  std::size_t missing_ = 0;
  std::uint32_t total_ = 1;
  std::uint32_t got_ = 1;
  double sent_ = 0;
  double arrived_ = 0;
  double overflown_ = 0;
  Arrivals arrivals_;
  std::deque<std::pair<Instant, Receipt>> receipts_;
};

}  // namespace

BOOST_AUTO_TEST_SUITE(send_rate)

BOOST_AUTO_TEST_CASE(slow_paths_are_used_and_lose_little) {
  for (const double capacity : {125e3, 625e3, 2.5e6}) {
    Sender sender({.bytes_per_second = capacity});
    sender.run(2s);
    sender.run(10s);
    BOOST_TEST(sender.arrived_bytes() > 0.8 * 10 * capacity, capacity);
    BOOST_TEST(sender.overflown_share() < 0.2, capacity);
  }
}

BOOST_AUTO_TEST_CASE(fast_paths_are_used_after_three_seconds) {
  Sender sender({.bytes_per_second = 125e6, .buffer_bytes = 1e6, .flush_bytes = 400e3});
  sender.run(3s);
  sender.run(1s);
  BOOST_TEST(sender.arrived_bytes() > 60e6);
}

BOOST_AUTO_TEST_CASE(random_loss_slows_nobody_down) {
  for (const double lost : {0.1, 0.3}) {
    Sender sender({.bytes_per_second = 125e6, .buffer_bytes = 1e6, .lost = lost, .demand = 3e6});
    sender.run(2s);
    sender.run(10s);
    BOOST_TEST(sender.arrived_bytes() > 0.95 * 10 * 3e6, lost);
  }
}

BOOST_AUTO_TEST_CASE(a_path_that_changes_is_followed) {
  Sender sender({.bytes_per_second = 2.5e6});
  sender.run(3s);
  sender.path.bytes_per_second = 250e3;
  sender.run(3s);
  sender.run(5s);
  BOOST_TEST(sender.overflown_share() < 0.1);
  sender.path.bytes_per_second = 2.5e6;
  sender.run(8s);
  sender.run(5s);
  BOOST_TEST(sender.arrived_bytes() > 0.7 * 5 * 2.5e6);
}

BOOST_AUTO_TEST_CASE(the_ceiling_holds_where_more_would_arrive) {
  Sender sender({}, 1e6);
  sender.run(10s);
  BOOST_TEST(sender.arrived_bytes() < 1.05 * 10 * 1e6);
  BOOST_TEST(sender.arrived_bytes() > 0.8 * 10 * 1e6);
}

BOOST_AUTO_TEST_CASE(control_messages_leave_half_of_the_rate_to_deltas) {
  constexpr double kRate = 100e3;
  SendRate rate(kRate, Instant());
  double delta_bytes = 0;
  for (Instant now{}; now < Instant(10s); now += 1ms) {
    rate.sent_control(500, now);  // five times the rate
    if (!rate.may_send(now, 0, 1)) continue;
    rate.sent(1000);
    delta_bytes += 1000;
  }
  BOOST_TEST(delta_bytes / 10 == kRate / 2, boost::test_tools::tolerance(0.05));
}

BOOST_AUTO_TEST_CASE(receipts_count_from_the_reset_on_and_wrap_around) {
  Arrivals arrivals;
  arrivals.heard({100, 90});
  arrivals.heard({200, 180});
  BOOST_TEST(arrivals.counted().sent == 100U);
  BOOST_TEST(arrivals.counted().arrived == 90U);
  const std::uint32_t last = std::numeric_limits<std::uint32_t>::max() - 10;
  arrivals.restart_after(last);
  arrivals.heard({last - 1, 5});  // sent before
  BOOST_TEST(arrivals.counted().sent == 0U);
  arrivals.heard({last, 300});
  arrivals.heard({last + 50, 340});
  arrivals.heard({last + 20, 310});  // overtaken
  BOOST_TEST(arrivals.counted().sent == 50U);
  BOOST_TEST(arrivals.counted().arrived == 40U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
