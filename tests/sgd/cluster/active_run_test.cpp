#include "sgd/cluster/active_run.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(active_run)

using namespace std::chrono_literals;

/// An ActiveRun that has just started on a member without peers.
struct Started : ToyCluster {
  Started() { active.start(first.state, SnapshotSource::kNewRun, now, out); }

  StallDetector stalls{local, now};
  PreparedRun first = prepare_run(make_toy_snapshot(kRun, {.updates = 100}), kOrigin, 1 << 20);
  ActiveRun active{local, stalls, collector, first, SnapshotSource::kNewRun, now};
};

BOOST_FIXTURE_TEST_CASE(ticks_lead_from_the_update_limit_to_the_result, Started) {
  const auto tick = [&] {
    BOOST_CHECK(!active.tick(/*is_fetching=*/false, /*is_sending_rows=*/false, now, out));
  };
  BOOST_TEST(count_events<command::StartWorkers>(out.events) == 1U);
  active.on_delta(make_updates_delta({kRun, 30, 1}, 100), now, out);
  tick();
  BOOST_TEST_REQUIRE(count_events<command::StopWorkers>(out.events) == 1U);

  local.lifecycle().on_workers_stopped(now);
  tick();
  active.on_evaluated({.number = evaluation_number()}, now, out);
  tick();
  BOOST_CHECK(local.lifecycle().phase() == Phase::kDone);
  BOOST_TEST(local.lifecycle().final_record().value().updates == 100U);
}

BOOST_FIXTURE_TEST_CASE(a_stop_for_missing_data_reaches_peers_but_not_checkpoints, Started) {
  active.stop_rules().request_stop(StopReason::kDataMissing, now, out);
  BOOST_TEST(active.try_copy_snapshot(now).value().state.stop.has_value());
  BOOST_TEST(!active.try_copy_checkpoint(now).value().state.stop.has_value());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
