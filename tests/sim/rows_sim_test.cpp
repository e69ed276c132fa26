// Tests that a short run on replicated rows trains on every row, whoever joins, leaves or lags.
// SimCluster checks the rows of each result; see row_check.hpp.
#include <algorithm>
#include <array>
#include <boost/test/unit_test.hpp>

#include "tests/sim/sim_checks.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(every_row)

namespace {

/// Returns a job of one epoch, for which a single node needs ten seconds.
SimOptions make_single_epoch(std::uint32_t nodes) {
  return {.epochs = 1, .updates_per_second = 2'000, .expect = nodes, .gradients_per_row = 0.01};
}

void train_for_a_second(SimCluster& cluster) {
  require_within(cluster, 10s, [&] { return cluster.applied_updates(0) > 0; });
  cluster.run_for(1s);
}

/// Requires a result within `timeout`, with every row and with few surplus updates.
void require_all_rows(SimCluster& cluster, milliseconds timeout) {
  require_consistent_result(cluster, timeout);
  BOOST_TEST(std::ranges::min(cluster.row_counts()) >= 1U);

  const std::size_t node = cluster.up_nodes().front();
  BOOST_TEST(static_cast<double>(cluster.applied_updates(node)) <
             1.05 * cluster.run(node).spec()->max_updates());
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_check_counts_lost_deltas_only_for_a_node_that_was_killed_or_cut_off) {
  WorkLog log;
  log.add({.run = 1, .rows = {.first = 0, .count = 10}, .origin = 7, .seq = 1});
  log.add({.run = 1, .rows = {.first = 5, .count = 10}, .origin = 7, .seq = 2});
  log.add({.run = 1, .rows = {.first = 20, .count = 10}, .origin = 7, .seq = 3});
  log.add({.run = 2, .rows = {.first = 40, .count = 10}, .origin = 8, .seq = 1});
  const std::array<const WorkLog*, 1> logs{&log};
  sgd::ReplicaSnapshot result;
  result.version_vector = {{.origin = 7, .cumulative_ack = 2, .selective_acks = {}}};

  BOOST_TEST(count_trained_rows(logs, 1, result) == 15U);
  log.excuse_lost_deltas();
  BOOST_TEST(count_trained_rows(logs, 1, result) == 25U);
}

BOOST_AUTO_TEST_CASE(equal_members_train_on_each_row_exactly_once) {
  for (const std::uint32_t nodes : {1U, 3U, 7U}) {
    in_both_modes(make_single_epoch(nodes), [](SimCluster& cluster) {
      require_consistent_result(cluster, 15s);
      BOOST_TEST(std::ranges::count(cluster.row_counts(), 1U) == 20'000);
    });
  }
}

BOOST_AUTO_TEST_CASE(joiners_help_with_the_rows_that_are_left) {
  for (const double epochs : {1.0, 1.5, 2.0}) {
    BOOST_TEST_INFO_SCOPE(epochs << " epochs");
    SimOptions options = make_single_epoch(1);
    options.epochs = epochs;
    in_both_modes(options, [&](SimCluster& cluster) {
      train_for_a_second(cluster);
      cluster.start({0});
      cluster.start({0});

      // Three nodes need 3.3 seconds per epoch.
      require_all_rows(cluster, milliseconds(static_cast<int>(4'500 * epochs)));
    });
  }
}

BOOST_AUTO_TEST_CASE(a_member_that_joins_during_a_sweep_repeats_hardly_any_rows) {
  in_both_modes(make_single_epoch(1), [](SimCluster& cluster) {
    for (int joiner = 0; joiner < 2; ++joiner) {
      train_for_a_second(cluster);
      cluster.start({0});
    }
    require_all_rows(cluster, 4s);
    BOOST_TEST(cluster.trained_updates(2) > 3'000U);
  });
}

BOOST_AUTO_TEST_CASE(the_others_train_on_the_share_of_a_member_that_leaves) {
  in_both_modes(make_single_epoch(3), [](SimCluster& cluster) {
    train_for_a_second(cluster);
    cluster.leave(1);
    require_all_rows(cluster, 5s);
  });
}

BOOST_AUTO_TEST_CASE(the_others_train_on_the_share_of_a_member_that_dies) {
  in_both_modes(make_single_epoch(3), [](SimCluster& cluster) {
    train_for_a_second(cluster);
    cluster.crash(1);
    require_all_rows(cluster, 10s);
  });
}

BOOST_AUTO_TEST_CASE(a_slow_or_hanging_member_does_not_set_the_pace) {
  for (const double speed : {0.25, 0.1, 0.0}) {
    BOOST_TEST_INFO_SCOPE("speed " << speed);
    in_both_modes(make_single_epoch(4), [&](SimCluster& cluster) {
      train_for_a_second(cluster);
      cluster.node(3).speed = speed;

      // At a quarter of the speed, the member would need six seconds for the rest of its share.
      require_within(cluster, 4s, [&] { return cluster.run(0).stop_order().has_value(); });
      require_all_rows(cluster, 5s);
    });
  }
}

BOOST_AUTO_TEST_CASE(a_run_that_resumes_with_fewer_members_trains_on_the_remaining_rows) {
  in_both_modes(make_single_epoch(3), [](SimCluster& cluster) {
    train_for_a_second(cluster);
    const sgd::Snapshot saved = cluster.checkpoint(0);
    for (const std::size_t node : cluster.up_nodes()) cluster.crash(node);

    cluster.options().expect = 1;
    cluster.start({}, /*has_data=*/true, saved);
    cluster.run_for(3s);
    cluster.start({3});
    require_all_rows(cluster, 30s);
  });
}

BOOST_AUTO_TEST_CASE(a_slow_member_does_not_change_who_trains_on_a_row_in_reproducible_rounds) {
  const auto list_rows_by_node = [](double speed) {
    SimOptions options = make_single_epoch(3);
    options.rows = 2'000;
    options.is_sync = true;
    options.round_updates = 50;
    StartedCluster cluster(options);
    cluster.node(2).speed = speed;
    require_all_rows(cluster, 60s);
    return std::array{cluster.node(0).row_counts, cluster.node(1).row_counts,
                      cluster.node(2).row_counts};
  };
  BOOST_CHECK(list_rows_by_node(1) == list_rows_by_node(0.05));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
