#include "sgd/cluster/state/election.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(election)

namespace {

using namespace std::chrono_literals;

constexpr Instant kDue{1h};
constexpr CoordinatorRank kLocalRank{.start_time = 100, .id = 1};

/// Returns the time until a member with `members_ahead` members before it takes over a task. One
/// member ahead is active until `work_before`, and one member behind is active until `work_after`.
std::chrono::nanoseconds time_until_takeover(std::uint64_t members_ahead, Instant work_before = {},
                                             Instant work_after = {}, bool is_capable = true) {
  TakeoverTimer timer;
  for (Instant now = kDue;; now += 100ms) {
    CoordinatorRanking ranking(kLocalRank);
    ranking.add({.start_time = 101}, std::min(now, work_after));
    for (std::uint64_t i = 0; i < members_ahead; ++i) {
      ranking.add({.start_time = i}, i == 0 ? std::min(now, work_before) : Instant{});
    }
    if (timer.try_take_task(ranking, is_capable, kMinCoordinatorTimeout, now)) return now - kDue;
  }
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_member_waits_one_timeout_for_each_member_ahead) {
  BOOST_CHECK(time_until_takeover(0) == 0s);
  BOOST_CHECK(time_until_takeover(1) == 1500ms);
  BOOST_CHECK(time_until_takeover(3) == 4500ms);
}

BOOST_AUTO_TEST_CASE(only_activity_of_members_ahead_delays_a_takeover) {
  BOOST_CHECK(time_until_takeover(1, kDue + 60s) == 60s + kMinCoordinatorTimeout);
  BOOST_CHECK(time_until_takeover(1, {}, kDue + 60s) == kMinCoordinatorTimeout);
}

BOOST_AUTO_TEST_CASE(a_task_that_never_ends_is_taken_over_after_the_task_timeout) {
  BOOST_CHECK(time_until_takeover(1, Instant::max()) == kTaskTimeout + kMinCoordinatorTimeout);
  BOOST_CHECK(time_until_takeover(2, Instant::max()) ==
              2 * (kTaskTimeout + kMinCoordinatorTimeout));
}

BOOST_AUTO_TEST_CASE(an_incapable_member_waits_as_if_the_members_ahead_were_active) {
  BOOST_CHECK(time_until_takeover(0, {}, {}, /*is_capable=*/false) == 0s);
  BOOST_CHECK(time_until_takeover(1, {}, {}, /*is_capable=*/false) ==
              kTaskTimeout + kMinCoordinatorTimeout);
}

BOOST_AUTO_TEST_CASE(the_timer_restarts_after_a_suspension_and_for_each_task) {
  CoordinatorRanking ranking(kLocalRank);
  ranking.add({}, {});
  TakeoverTimer timer;
  BOOST_TEST(!timer.try_take_task(ranking, true, kMinCoordinatorTimeout, kDue - 60s));
  for (Instant now = kDue; now < kDue + 2 * kMinCoordinatorTimeout; now += 100ms) {
    if (now == kDue + 1s) timer.restart(now);
    BOOST_TEST(timer.try_take_task(ranking, true, kMinCoordinatorTimeout, now) ==
               (now >= kDue + 1s + kMinCoordinatorTimeout));
  }
}

BOOST_AUTO_TEST_CASE(the_coordinator_is_chosen_by_its_data_and_then_by_its_start_time) {
  for (bool CoordinatorRank::* flag :
       {&CoordinatorRank::is_missing_test, &CoordinatorRank::is_missing_train}) {
    CoordinatorRank local = kLocalRank;
    local.*flag = true;
    CoordinatorRanking ranking(local);
    BOOST_TEST(ranking.has_equal_data());
    for (const std::uint64_t start : {300U, 200U, 400U}) {
      ranking.add({.start_time = start, .id = PeerId(start)}, {});
    }
    BOOST_TEST(ranking.coordinator().bits == 200U);
    BOOST_TEST(!ranking.has_equal_data());
  }
}

BOOST_FIXTURE_TEST_CASE(the_coordinator_is_the_oldest_member_with_data_and_state, ToyCluster) {
  add_members({3, 7, 12});
  BOOST_TEST(election.ranking().coordinator() == 3);
  BOOST_TEST(election.ranking().members_ahead() == 2);
  send_heartbeat(3, [](Heartbeat& heartbeat) { heartbeat.has_test = false; });
  BOOST_TEST(election.ranking().coordinator() == 7);
  send_heartbeat(7, [](Heartbeat& heartbeat) { set_phase(heartbeat, Phase::kJoining); });
  BOOST_TEST(election.ranking().coordinator() == kSelf);
  BOOST_TEST(election.ranking().members_ahead() == 0);
}

// Otherwise the election and the rounds would name different coordinators.
BOOST_AUTO_TEST_CASE(a_younger_incumbent_outranks_an_older_member) {
  ToyCluster cluster({.mode = Mode::kSync});
  cluster.add_members({3});
  BOOST_TEST_REQUIRE(cluster.rounds->is_coordinator());
  BOOST_TEST(cluster.election.ranking().coordinator() == ToyCluster::kSelf);
}

BOOST_FIXTURE_TEST_CASE(a_member_that_is_far_behind_does_not_lead_the_termination, ToyCluster) {
  add_members({3, 12});
  send_heartbeat(12, [](Heartbeat& heartbeat) { heartbeat.running->updates = 100'000; });
  BOOST_TEST(election.ranking().coordinator() == 3);
  stop_rules.request_stop(StopReason::kRequested, now, out);
  BOOST_TEST(election.ranking().coordinator() == 12);
}

BOOST_FIXTURE_TEST_CASE(the_next_member_is_elected_as_soon_as_the_coordinator_is_dead, ToyCluster) {
  add_members({3, 12});
  BOOST_TEST(!election.try_take_task(now, out));
  add_members({12});
  BOOST_TEST(election.try_take_task(now, out));
  BOOST_TEST(out.events.empty());
}

BOOST_FIXTURE_TEST_CASE(a_takeover_from_an_inactive_coordinator_is_reported_once, ToyCluster) {
  add_members({3});
  const auto poll = [&] { static_cast<void>(election.try_take_task(now, out)); };
  BOOST_CHECK(time_until<notice::Warning>(poll) == kMinCoordinatorTimeout);
  BOOST_TEST(election.has_bypassed(3));
  BOOST_CHECK(time_until<notice::Warning>(poll) == 1min);
}

BOOST_FIXTURE_TEST_CASE(a_slow_member_loses_its_rank, ToyCluster) {
  add_members({12});
  BOOST_TEST(election.ranking().coordinator() == kSelf);
  election.set_slow(true);
  BOOST_TEST(election.ranking().coordinator() == 12);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
