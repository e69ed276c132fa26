// Tests how a run is evaluated, stopped and finished, including by members that crash or are slow.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <vector>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(termination)

// Near the limit, each member releases only its share of the remaining rows. At the higher speed,
// the run's creator could finish before it learns of the other initial members.
BOOST_AUTO_TEST_CASE(a_run_ends_close_to_its_update_limit) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    StartedCluster cluster(
        {.seed = seed, .epochs = 3, .updates_per_second = seed == 6 ? 4e5 : 1e7, .expect = 8});
    require_consistent_result(cluster, 20s);
    BOOST_TEST(cluster.applied_updates(0) >= 60'000U);
    BOOST_TEST(cluster.applied_updates(0) <= 66'000U);
  }
}

// The run exists for 5 s before its second shard is ready.
BOOST_AUTO_TEST_CASE(the_time_limit_counts_from_the_first_update) {
  in_both_modes({.rows = 2'000,
                 .epochs = 0,
                 .updates_per_second = 5'000,
                 .expect = 2,
                 .is_sharded = true,
                 .layout_time = 5s,
                 .configure = [](sgd::JobOptions& job) { job.max_time_s = 2; }},
                [](SimCluster& cluster) {
                  require_within(cluster, 10s, [&] { return cluster.applied_updates(0) > 0; });
                  cluster.run_for(1900ms);
                  BOOST_TEST(cluster.all_training());
                  require_consistent_result(cluster, 500ms);
                });
}

// Simulates a machine with too few cores: one node runs at a time, and the others receive nothing.
BOOST_AUTO_TEST_CASE(time_sliced_nodes_end_close_to_the_update_limit) {
  StartedCluster cluster({.seed = 13, .epochs = 4, .updates_per_second = 400'000, .expect = 8});
  require_within(cluster, 10s, [&] { return cluster.all_training(); });
  for (std::size_t turn = 0; turn < 200; ++turn) {
    for (std::size_t i = 0; i < 8; ++i) {
      if (i != turn % 8) cluster.stall(i, 20ms);
    }
    cluster.run_for(20ms);
  }
  require_consistent_result(cluster, 20s);
  const std::uint64_t updates = cluster.applied_updates(0);
  BOOST_TEST(updates >= 80'000U);
  BOOST_TEST(updates <= 88'000U);
}

BOOST_AUTO_TEST_CASE(a_run_ends_when_its_test_loss_is_low_enough) {
  StartedCluster cluster({.seed = 23,
                          .rows = 500,
                          .epochs = 1000,
                          .updates_per_second = 1'000,
                          .expect = 2,
                          .min_loss = 0.9,
                          .is_learning = true});
  require_consistent_result(cluster, 60s);
  const sgd::Run& run = cluster.run(0);
  BOOST_TEST(run.stop_order()->text() == "min_loss");
  BOOST_TEST(run.history().back().test_loss <= 0.9);
}

// Only epochs trigger evaluations here, not the clock. The coordinator crashes during an
// evaluation.
BOOST_AUTO_TEST_CASE(an_evaluation_is_repeated_if_the_coordinator_crashes_during_it) {
  StartedCluster cluster({.seed = 9,
                          .epochs = 1.9,
                          .updates_per_second = 1'000,
                          .expect = 3,
                          .loss_interval = 1h,
                          .evaluation_time = 500ms});
  require_within(cluster, 60s, [&] { return cluster.applied_updates(0) > 20'300; });
  cluster.crash(*cluster.coordinator());
  require_consistent_result(cluster, 60s);
  std::size_t rows = 0;  // The evaluations after the first full epoch.
  for (const sgd::HistoryPoint& point : cluster.run(cluster.up_nodes().front()).history()) {
    rows += point.updates >= 20'000 && point.updates < 36'000 ? 1 : 0;
  }
  BOOST_TEST(rows >= 1U);
}

// Each evaluation takes longer than the last of five members would wait for an idle coordinator.
BOOST_AUTO_TEST_CASE(slow_evaluations_leave_all_nodes_with_the_same_history) {
  StartedCluster cluster({.seed = 4,
                          .drop = 0.1,
                          .epochs = 15,
                          .updates_per_second = 2'000,
                          .expect = 5,
                          .evaluation_time = 8s,
                          .final_evaluation_time = 16s});
  require_consistent_result(cluster, 100s);
  BOOST_TEST(cluster.warnings("coordinator_skipped").empty());
}

// Only the first node has test data. Its final evaluation takes 25 s.
BOOST_AUTO_TEST_CASE(a_slow_final_evaluation_causes_no_coordinator_takeover) {
  in_both_modes({.seed = 12,
                 .epochs = 8,
                 .expect = 3,
                 .final_evaluation_time = 25s,
                 .nodes_with_test_data = 1},
                [](SimCluster& cluster) {
                  require_within(cluster, 60s,
                                 [&] { return cluster.run(0).stop_order().has_value(); });
                  require_consistent_result(cluster, 200s);
                  const sgd::FinalRecord& record = *cluster.run(1).final_record();
                  BOOST_TEST(record.result.test_loss > 0.0);
                  BOOST_TEST(record.coordinator == cluster.peer_id(0));
                  BOOST_TEST(cluster.warnings("coordinator_skipped").empty());
                });
}

BOOST_AUTO_TEST_CASE(a_member_that_wakes_up_during_the_final_evaluation_waits_for_it) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    StartedCluster cluster({.seed = seed, .epochs = 4, .expect = 4, .final_evaluation_time = 70s});
    const auto is_evaluating = [&](std::size_t i) {
      return cluster.run(i).spec() && find_replica(cluster.run(i))->is_frozen();
    };
    require_within(cluster, 60s, [&] { return cluster.find(is_evaluating).has_value(); });
    const std::size_t next = *cluster.find([&](std::size_t i) {
      return cluster.run(i).joined()->election().ranking().members_ahead() == 1;
    });
    // If this member took over on waking, it would finish before any heartbeat arrives.
    cluster.options().final_evaluation_time = 3ms;
    cluster.stall(next, 60s);
    require_consistent_result(cluster, 300s);
  }
}

BOOST_AUTO_TEST_CASE(the_coordinator_may_crash_in_any_phase_of_termination) {
  for (const sgd::Phase phase : {sgd::Phase::kStopped, sgd::Phase::kConfirmed, sgd::Phase::kDone}) {
    for (int delay_ms = 0; delay_ms < 60; delay_ms += 10) {
      BOOST_TEST_CONTEXT("phase " << static_cast<int>(phase) << ", " << delay_ms << " ms later") {
        StartedCluster cluster({.seed = 16, .drop = 0.1, .epochs = 2, .expect = 5});
        const auto is_coordinator_in_phase = [&](std::size_t i) {
          return cluster.run(i).phase() >= phase &&
                 find_elected(cluster.run(i)) == cluster.peer_id(i);
        };
        require_within(cluster, 20s,
                       [&] { return cluster.find(is_coordinator_in_phase).has_value(); });
        const std::size_t coordinator = *cluster.find(is_coordinator_in_phase);
        cluster.run_for(milliseconds(delay_ms));
        cluster.crash(coordinator);
        require_consistent_result(cluster, 60s);
      }
    }
  }
}

// The coordinator broadcasts the final record, and crashes before any member has the matching
// state.
BOOST_AUTO_TEST_CASE(a_final_record_is_recreated_if_its_state_is_lost_with_the_coordinator) {
  StartedCluster cluster({.seed = 16, .epochs = 2, .expect = 3});
  require_within(cluster, 20s, [&] {
    return cluster.run(0).phase() == sgd::Phase::kStopped &&
           find_replica(cluster.run(0))->is_frozen();
  });
  const Bytes stray = sgd::make_updates_delta({cluster.run(0).spec()->id, 1234, 1}, 1);
  for (const std::size_t to : {1, 2}) cluster.inject_message(to, 0, stray);
  require_within(cluster, 20s,
                 [&] { return cluster.run(1).final_record() && cluster.run(2).final_record(); });
  BOOST_TEST((cluster.run(1).phase() == sgd::Phase::kStopped));
  cluster.crash(0);
  require_consistent_result(cluster, 60s);
}

// Large packets to one member are lost, so it stays alive but never learns that the run has ended.
BOOST_AUTO_TEST_CASE(the_run_ends_without_a_member_that_cannot_confirm) {
  // At this speed and width, every delta is large. With all deltas, the member could finish alone.
  StartedCluster cluster(
      {.seed = 5, .features = 20'000, .epochs = 80, .updates_per_second = 160'000, .expect = 4});
  cluster.run_for(1s);
  const std::size_t unreachable = (*cluster.coordinator() + 1) % 4;
  cluster.intercept = [unreachable](std::size_t to, Bytes& message) {
    if (to == unreachable && message.size() > 200) message.clear();
  };
  const auto are_done = [&] {
    return std::ranges::all_of(cluster.up_nodes(), [&](std::size_t i) {
      return i == unreachable || cluster.run(i).phase() == sgd::Phase::kDone;
    });
  };
  require_within(cluster, 60s, are_done);
  for (const std::size_t i : cluster.up_nodes()) {
    if (i == unreachable) continue;
    BOOST_TEST(cluster.run(i).confirmation().confirmed == 3U);
    BOOST_TEST(cluster.run(i).confirmation().lost == std::vector{node_name(unreachable)});
  }
}

BOOST_AUTO_TEST_CASE(a_joiner_lists_a_member_that_was_lost_before_it_joined) {
  in_both_modes({.seed = 4, .epochs = 100, .expect = 2}, [](SimCluster& cluster) {
    cluster.run_for(1s);
    cluster.partition(0b10);
    require_within(cluster, 20s, [&] { return !cluster.run(0).local().peers().gone().empty(); });
    cluster.crash(1);
    const std::size_t joiner = cluster.start({0});
    require_consistent_result(cluster, 60s);
    BOOST_TEST(cluster.run(joiner).confirmation().lost == std::vector{node_name(1)});
  });
}

BOOST_AUTO_TEST_CASE(silent_members_are_lost_and_leave_the_result_complete, *expensive()) {
  for (const std::size_t silent : {1U, 2U}) {
    in_both_modes({.seed = 4, .epochs = 300, .expect = 4}, [&](SimCluster& cluster) {
      cluster.run_for(1s);
      cluster.partition((1U << silent) - 1);
      for (std::size_t node = 0; node < silent; ++node) cluster.crash(node);
      require_consistent_result(cluster, 120s);
      for (const std::size_t node : cluster.up_nodes()) {
        BOOST_TEST(cluster.run(node).confirmation().lost.size() == silent);
        BOOST_TEST(!cluster.run(node).outcome()->is_incomplete());
      }
    });
  }
}

BOOST_AUTO_TEST_CASE(a_freeze_counts_towards_the_reported_time_and_the_time_limit) {
  SimOptions options{.epochs = 1e5};
  options.configure = [](sgd::JobOptions& job) { job.max_time_s = 9; };
  in_both_modes(options, [](SimCluster& cluster) {
    cluster.run_for(1s);
    cluster.stall(0, 6s);
    require_consistent_result(cluster, 9s);
    BOOST_TEST(cluster.run(0).history().back().t_seconds == 9, boost::test_tools::tolerance(0.02));
  });
}

BOOST_AUTO_TEST_CASE(
    a_pause_for_a_frozen_shard_counts_towards_the_reported_time_but_not_the_limit) {
  SimOptions options{.rows = 2'000, .epochs = 1e5, .expect = 2, .is_sharded = true};
  options.configure = [](sgd::JobOptions& job) { job.max_time_s = 9; };
  in_both_modes(options, [](SimCluster& cluster) {
    cluster.run_for(1s);
    cluster.stall(1, 20s);
    require_consistent_result(cluster, 40s);
    BOOST_TEST(cluster.run(0).history().back().t_seconds > 25);
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
