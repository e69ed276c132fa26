// Tests that nothing from outside a run changes or ends it: other runs, and nodes with other
// options.

#include "tests/sim/sim_checks.hpp"
#include "tests/support/unit_test.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(isolation)

namespace {

/// Starts a node with `--epochs`, after all earlier nodes.
std::size_t start_with_epochs(SimCluster& cluster, int epochs, std::vector<std::size_t> seeds,
                              bool has_data = true) {
  cluster.run_for(1ms);
  cluster.options().epochs = epochs;
  cluster.options().explicit_settings["epochs"] = std::to_string(epochs);
  return cluster.start(std::move(seeds), has_data);
}

}  // namespace

// This happens when a later job reuses the port of a member that has died.
BOOST_AUTO_TEST_CASE(two_runs_that_meet_both_finish_unless_they_are_the_same_job) {
  for (const bool has_other_data : {false, true}) {
    for (const auto head_start : {100ms, 3000ms}) {
      in_both_modes({.epochs = 20, .expect = 2}, [&](SimCluster& cluster) {
        cluster.run_for(head_start);
        cluster.options().data_variant = has_other_data ? 1 : 0;
        cluster.options().epochs = has_other_data ? 20 : 30;
        cluster.start_all();
        cluster.run_for(500ms);
        const sgd::RunId first = cluster.run(0).spec()->id;
        const sgd::RunId second = cluster.run(2).spec()->id;
        cluster.join(2, 0);
        require_consistent_result(cluster, 60s, /*allows_partitions=*/true);
        BOOST_TEST(cluster.up_nodes().size() == 4U);
        for (const std::size_t node : cluster.up_nodes()) {
          BOOST_TEST(cluster.run(node).spec()->id == (node < 2 ? first : second));
          BOOST_TEST(cluster.run(node).confirmation().confirmed == 2U);
          BOOST_TEST(!cluster.run(node).confirmation().is_partial());
        }
        BOOST_TEST(cluster.events<notice::RunIgnored>().size() == 4U);
      });
    }
  }
}

BOOST_AUTO_TEST_CASE(two_runs_of_the_same_job_become_one) {
  in_both_modes({.epochs = 40, .expect = 2}, [](SimCluster& cluster) {
    cluster.run_for(3s);
    const sgd::RunId first = cluster.run(0).spec()->id;
    cluster.start_all();
    cluster.run_for(500ms);
    cluster.join(2, 0);
    require_consistent_result(cluster, 60s);
    BOOST_TEST(cluster.run(3).spec()->id == first);
  });
}

BOOST_AUTO_TEST_CASE(the_options_of_a_refused_node_do_not_apply) {
  for (const auto load_time : {0ms, 3000ms}) {
    SimCluster cluster({.expect = 2, .load_time = load_time, .allows_refusals = true});
    start_with_epochs(cluster, 4, {});
    cluster.options().load_time = 0s;
    cluster.options().explicit_settings["lambda"] = "0.5";
    cluster.options().configure = [](sgd::RunSettings& settings) { settings.lambda = 0.5; };
    const std::size_t refused = start_with_epochs(cluster, 5, {0});
    require_within(cluster, 10s, [&] { return !cluster.is_up(refused); });
    BOOST_TEST((cluster.node(refused).leave_cause == LeaveCause::kRefused));
    BOOST_TEST(cluster.count_entries(SnapshotSource::kNewRun) == 0U);  // It did not count, either.
    cluster.options().configure = nullptr;
    cluster.options().explicit_settings.clear();
    cluster.start({0});
    require_consistent_result(cluster, 60s);
    BOOST_TEST(cluster.run(0).spec()->settings.epochs == 4.0);
    BOOST_TEST(cluster.run(0).spec()->settings.lambda != 0.5);
  }
}

BOOST_AUTO_TEST_CASE(a_node_that_forgets_the_shard_option_is_refused) {
  SimCluster cluster({.expect = 2, .is_sharded = true, .allows_refusals = true});
  cluster.start({});
  cluster.run_for(1ms);
  cluster.options().is_sharded = false;
  cluster.start({0});
  require_within(cluster, 2s, [&] { return !cluster.is_up(1); });
  cluster.options().is_sharded = true;
  cluster.start({0});
  require_consistent_result(cluster, 60s);
  BOOST_TEST(cluster.run(0).final_record()->shards.size() == 2U);
}

BOOST_AUTO_TEST_CASE(a_joiner_with_other_options_or_data_is_refused_and_leaves_no_trace) {
  for (const bool has_other_data : {false, true}) {
    in_both_modes({.epochs = 20, .expect = 2, .allows_refusals = true}, [&](SimCluster& cluster) {
      cluster.run_for(500ms);
      cluster.options().data_variant = has_other_data ? 1 : 0;
      const std::size_t joiner = start_with_epochs(cluster, has_other_data ? 20 : 1, {0});
      require_within(cluster, 2s, [&] { return !cluster.is_up(joiner); });
      BOOST_TEST((cluster.node(joiner).leave_cause == LeaveCause::kRefused));
      require_consistent_result(cluster, 60s);
      BOOST_TEST(cluster.applied_updates(0) >= 400'000U);
      BOOST_TEST(cluster.run(0).confirmation().lost.empty());
    });
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
