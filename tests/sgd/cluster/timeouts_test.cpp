#include "sgd/cluster/member/timeouts.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(timeouts)

namespace {

using namespace std::chrono_literals;

Timeouts for_members(std::size_t count) {
  Timeouts timeouts;
  timeouts.set_member_count(count);
  return timeouts;
}

void measure(Timeouts& timeouts, int times, Timeouts::Duration round_trip,
             Timeouts::Duration best = 200us) {
  for (int i = 0; i < times; ++i) timeouts.add_round_trip(round_trip, best);
}

void check_all_at_minimum(const Timeouts& timeouts) {
  BOOST_CHECK(timeouts.heartbeat_interval() == 100ms);
  BOOST_CHECK(timeouts.tick_interval() == 5ms);
  BOOST_CHECK(timeouts.broadcast_interval(5ms) == 5ms);
  BOOST_CHECK(timeouts.coordinator_timeout() == 1500ms);
  BOOST_CHECK(timeouts.extended(10s) == 10s);
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_member_sends_at_most_100_heartbeats_per_second_in_any_cluster) {
  for (const std::size_t members : {2U, 10U, 32U, 100U, 1000U}) {
    const Timeouts timeouts = for_members(members);
    const std::chrono::duration<double> interval = timeouts.coordinator_heartbeat_interval();
    BOOST_TEST(static_cast<double>(members - 1) / interval.count() <= 100.0);
    BOOST_CHECK(timeouts.coordinator_timeout() >= 6 * timeouts.heartbeat_interval());
  }
}

BOOST_AUTO_TEST_CASE(timers_grow_under_overload_and_shrink_after_it) {
  Timeouts timeouts = for_members(4);
  measure(timeouts, 20, 300us);
  check_all_at_minimum(timeouts);
  measure(timeouts, 8, 1s + 200us);
  BOOST_CHECK(timeouts.heartbeat_interval() == 2s);
  BOOST_CHECK(timeouts.broadcast_interval(5ms) == 2s);
  BOOST_CHECK(timeouts.retry_interval() > 2s);
  BOOST_CHECK(timeouts.coordinator_timeout() > 12s);
  BOOST_CHECK(timeouts.coordinator_heartbeat_interval() == 100ms);
  measure(timeouts, 8, 300us);
  check_all_at_minimum(timeouts);
}

BOOST_AUTO_TEST_CASE(an_overloaded_member_sends_five_heartbeats_per_queueing_delay) {
  for (const int members : {10, 40, 100}) {
    Timeouts timeouts = for_members(static_cast<std::size_t>(members));
    measure(timeouts, 8, 500ms + 200us);
    BOOST_CHECK(timeouts.heartbeat_interval() == members * 100ms);
    BOOST_CHECK(timeouts.fast_heartbeat_interval(10ms) == members * 100ms);
    measure(timeouts, 8, 1000h);
    BOOST_CHECK(timeouts.heartbeat_interval() == 20s);
  }
}

BOOST_AUTO_TEST_CASE(one_slow_member_of_three_changes_no_timer) {
  Timeouts timeouts = for_members(4);
  for (int i = 0; i < 20; ++i) {
    measure(timeouts, 2, 300us);
    measure(timeouts, 1, 5s);
    check_all_at_minimum(timeouts);
  }
}

BOOST_AUTO_TEST_CASE(distance_without_queues_delays_only_retries) {
  Timeouts timeouts = for_members(4);
  measure(timeouts, 20, 201ms, /*best=*/200ms);
  check_all_at_minimum(timeouts);
  BOOST_CHECK(timeouts.retry_interval() == 402ms);
}

BOOST_AUTO_TEST_CASE(forged_round_trips_cannot_stop_the_timers) {
  Timeouts timeouts = for_members(4);
  measure(timeouts, 20, 1000h);
  BOOST_CHECK(timeouts.heartbeat_interval() == 20s);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
