#include "sgd/cluster/member/stall_detector.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(stall_detector)

using namespace std::chrono_literals;

/// A member that has just begun to wait for member 3, with a --join-timeout of one minute.
struct Waiting : ToyCluster {
  Waiting() : ToyCluster({}, {.join_timeout = 60s}) {
    add_members({3});
    stalls.record_wait(Wait{Wait::Reason::kPeers, "node3"}, kRun, now, out);
  }

  StallDetector stalls{local, now};
};

BOOST_FIXTURE_TEST_CASE(only_progress_in_the_same_run_extends_a_wait, Waiting) {
  Heartbeat heartbeat = make_heartbeat(kRun);
  heartbeat.progress = 1;
  stalls.note_heartbeat(*local.peers().find(3), heartbeat, kRun, now + 10s);
  heartbeat.run = 99;
  stalls.note_heartbeat(*local.peers().find(3), heartbeat, kRun, now + 20s);
  BOOST_TEST(!stalls.check_timeout(kRun, now + 69s));
  BOOST_TEST(stalls.check_timeout(kRun, now + 70s));
}

BOOST_FIXTURE_TEST_CASE(a_freeze_is_reported_once_and_causes_no_timeout, Waiting) {
  BOOST_CHECK(!stalls.detect_freeze(/*due=*/now, kRun, now + 1s));
  BOOST_CHECK(stalls.detect_freeze(/*due=*/now, kRun, now + 1h) == 1h);
  BOOST_CHECK(stalls.last_tick_at() == now + 1h);
  BOOST_CHECK(!stalls.detect_freeze(/*due=*/now, kRun, now + 1h));
  BOOST_TEST(!stalls.check_timeout(kRun, now + 1h));
}

BOOST_FIXTURE_TEST_CASE(a_run_without_updates_has_stalled_unless_its_rate_is_limited, Waiting) {
  const Instant later = now + 2 * kStallDelay;
  stalls.note_training(/*updates=*/5, /*is_paused=*/false, now);
  BOOST_CHECK(!stalls.find_wait_for_updates(now, now + 1s));
  stalls.note_training(/*updates=*/5, /*is_paused=*/false, later);
  BOOST_TEST(stalls.find_wait_for_updates(now, later).value().text == "updates from node3");

  send_heartbeat(3, [](Heartbeat& heartbeat) { heartbeat.running->rate_limit = 1; });
  BOOST_CHECK(!stalls.find_wait_for_updates(now, later));
}

BOOST_FIXTURE_TEST_CASE(an_update_or_a_pause_ends_a_stall, Waiting) {
  stalls.note_training(/*updates=*/5, /*is_paused=*/false, now + 1h);
  BOOST_CHECK(!stalls.find_wait_for_updates(now, now + 1h));
  stalls.note_training(/*updates=*/5, /*is_paused=*/true, now + 2h);
  BOOST_CHECK(!stalls.find_wait_for_updates(now, now + 2h));
}

BOOST_FIXTURE_TEST_CASE(a_new_pass_counts_only_for_a_member_of_a_run, Waiting) {
  send_heartbeat(3, [](Heartbeat& heartbeat) { set_phase(heartbeat, Phase::kStopped); });
  const Peer& peer = *local.peers().find(3);
  Heartbeat next = peer.heartbeat;
  ++next.ending->refinement_pass;
  BOOST_TEST(stalls.note_heartbeat(peer, next, kRun, now));
  BOOST_TEST(!stalls.note_heartbeat(peer, next, /*run=*/0, now));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
