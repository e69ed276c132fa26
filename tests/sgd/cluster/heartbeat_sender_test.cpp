#include "sgd/cluster/member/heartbeat_sender.hpp"

#include <boost/test/unit_test.hpp>
#include <set>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(heartbeat_sender)

using namespace std::chrono_literals;

BOOST_FIXTURE_TEST_CASE(changes_trigger_early_sweeps_until_the_budget_is_used_up, ToyCluster) {
  add_members({1, 2, 3, 4, 5, 6, 7, 8});
  HeartbeatSender sender(local);
  BOOST_TEST(sender.begin_sweep(1s, now).size() == 8U);
  BOOST_CHECK(sender.next_sweep_at(1s, now) == now + 1s);

  local.ticks().note_change();
  BOOST_CHECK(sender.next_sweep_at(1s, now) == now + kMinSweepInterval);

  for (int i = 0; i < 200; ++i) static_cast<void>(sender.begin_sweep(1s, now));
  local.ticks().note_change();
  BOOST_CHECK(sender.next_sweep_at(1s, now) == now + 1s);
}

BOOST_FIXTURE_TEST_CASE(steps_have_a_budget_of_their_own, ToyCluster) {
  add_members({1, 2, 3, 4, 5, 6, 7, 8});
  HeartbeatSender sender(local);
  const auto count_early_sweeps = [&](void (TickSchedule::*note)()) {
    for (int count = 0; count < 1000; ++count) {
      (local.ticks().*note)();
      if (sender.next_sweep_at(1s, now) == now + 1s) return count;
      static_cast<void>(sender.begin_sweep(1s, now));
    }
    return 1000;
  };

  static_cast<void>(sender.begin_sweep(1s, now));
  BOOST_TEST(count_early_sweeps(&TickSchedule::note_change) <= 125);
  BOOST_TEST(count_early_sweeps(&TickSchedule::note_step) == 20);
}

BOOST_FIXTURE_TEST_CASE(a_heartbeat_that_cannot_be_encoded_is_reported_once, ToyCluster) {
  add_members({1, 2});
  out = {};
  HeartbeatSender sender(local);
  Heartbeat heartbeat = make_heartbeat(kRun, kOrigin);
  heartbeat.rows = RowState{99};
  sender.send(heartbeat, sender.begin_sweep(1s, now), /*replica=*/nullptr, now, out);

  BOOST_TEST(out.datagrams.empty());
  BOOST_TEST_REQUIRE(out.events.size() == 1U);
  BOOST_TEST(last_event<notice::Warning>(out.events).name == "heartbeat_invalid");
  BOOST_TEST(last_event<notice::Warning>(out.events).is_error);
}

BOOST_FIXTURE_TEST_CASE(an_idle_member_slows_down_in_two_steps, ToyCluster) {
  HeartbeatSender sender(local);
  sender.reset_idle_period(now);
  BOOST_CHECK(sender.idle_period(now) == local.timeouts().heartbeat_interval());
  BOOST_CHECK(sender.idle_period(now + 4s) == 1s);
  BOOST_CHECK(sender.idle_period(now + 5s) == 15s);
}

BOOST_FIXTURE_TEST_CASE(successive_sweeps_cover_a_long_version_vector, ToyCluster) {
  add_members({3});
  for (std::uint64_t origin = 100; origin < 190; ++origin) train(OriginId(origin), 1, 1);

  HeartbeatSender sender(local);
  std::set<OriginId> seen;
  for (std::uint64_t number = 1; number <= 3; ++number) {
    sender.send(make_heartbeat(kRun, kOrigin), sender.begin_sweep(1s, now), &run.replica(), now,
                out);
    const Heartbeat sent = decode<Heartbeat>(out.datagrams.back().bytes).value();
    BOOST_TEST(sent.number == number);
    BOOST_TEST(sent.running->version_vector.size() < 40U);
    for (const auto& entry : sent.running->version_vector) seen.insert(entry.origin);
  }
  seen.erase(kOrigin);
  BOOST_TEST(seen.size() == 90U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
