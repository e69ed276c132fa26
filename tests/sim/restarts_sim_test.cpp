// Tests that a run survives any number of processes, because replicas retire old origins.

#include <boost/test/unit_test.hpp>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(restarts)

namespace {

/// Starts a process, and returns its index once node 0 has applied one of its deltas.
std::size_t start_and_train(SimCluster& cluster) {
  const std::size_t node = cluster.start({0});
  require_within(cluster, 20s, [&] {
    const sgd::Replica* replica = find_replica(cluster.run(node));
    return replica != nullptr && find_replica(cluster.run(0))->cumulative_ack(replica->self()) > 0;
  });
  return node;
}

/// Delivers to `nodes` one delta of each of `count` processes that have since ended. This is much
/// faster than simulating the processes.
void add_ended_origins(SimCluster& cluster, std::uint64_t count,
                       std::initializer_list<std::size_t> nodes) {
  const sgd::RunId run = cluster.run(0).spec()->id;
  for (std::uint64_t origin = 1; origin <= count; ++origin) {
    const Bytes delta = sgd::make_updates_delta({run, sgd::OriginId(origin), 1}, 1);
    for (const std::size_t node : nodes) cluster.inject_message(node, node == 0 ? 1 : 0, delta);
    if (origin % 250 == 0) cluster.run_for(100ms);
  }
}

/// Checks that a new process keeps training, and that all nodes then end with the same state.
void check_that_a_new_node_trains(SimCluster& cluster) {
  const std::size_t last = start_and_train(cluster);
  const std::uint64_t rows = cluster.options().rows;
  require_within(cluster, 20s, [&] { return cluster.trained_updates(last) > 2 * rows; });
  cluster.request_stop(0);
  require_consistent_result(cluster, 60s);
  BOOST_TEST(cluster.warnings("digest_mismatch").empty());
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_new_node_trains_after_five_thousand_origins) {
  in_both_modes({.rows = 4'000, .epochs = 1e6, .expect = 2}, [](SimCluster& cluster) {
    require_within(cluster, 5s, [&] { return cluster.all_training(); });
    add_ended_origins(cluster, 5'000, {0, 1});
    check_that_a_new_node_trains(cluster);
    for (const std::size_t node : cluster.up_nodes()) {
      BOOST_TEST(find_replica(cluster.run(node))->cumulative_ack(1) == 1U);
      BOOST_TEST(find_replica(cluster.run(node))->cumulative_ack(5'000) == 1U);
      BOOST_TEST(find_replica(cluster.run(node))->active_origin_count() <= 512U + 3);
    }
  });
}

// HOGWILD_SIM_RESTARTS sets the number of processes. 600 take about ten seconds per seed.
BOOST_AUTO_TEST_CASE(processes_that_crash_or_leave_on_a_lossy_network_are_retired) {
  const std::uint64_t restarts = read_env_integer("HOGWILD_SIM_RESTARTS", 12);
  for (const std::uint64_t seed : seeds_to_run(10)) {
    const SimOptions options{.seed = seed,
                             .drop = 0.05,
                             .duplicate = 0.05,
                             .reorder = 0.1,
                             .rows = 2'000,
                             .features = 20,
                             .epochs = 1e6,
                             .updates_per_second = 10'000,
                             .expect = 2,
                             .max_ended_origins = restarts / 8};
    in_both_modes(options, [&](SimCluster& cluster) {
      require_within(cluster, 20s, [&] { return cluster.all_training(); });
      std::mt19937_64 random(seed);
      for (std::uint64_t i = 0; i < restarts; ++i) {
        const std::size_t node = start_and_train(cluster);
        cluster.run_for(milliseconds(random() % 30));
        if (random() % 2 == 0) {
          cluster.crash(node);
        } else {
          cluster.leave(node);
        }
        require_within(cluster, 60s, [&] { return cluster.live_members(0) <= 4; });
      }
      require_within(cluster, 60s, [&] {
        return find_replica(cluster.run(0))->active_origin_count() <= 2 + options.max_ended_origins;
      });
      check_that_a_new_node_trains(cluster);
    });
  }
}

BOOST_AUTO_TEST_CASE(a_node_catches_up_with_an_origin_that_was_retired_while_it_was_cut_off) {
  StartedCluster cluster({.epochs = 1e6, .expect = 2, .max_ended_origins = 0});
  require_within(cluster, 5s, [&] { return cluster.all_training(); });
  cluster.partition(0b01);
  add_ended_origins(cluster, 1, {0});
  require_within(cluster, 1s, [&] { return !find_replica(cluster.run(0))->is_active(1); });
  cluster.heal();
  require_within(cluster, 10s,
                 [&] { return find_replica(cluster.run(1))->cumulative_ack(1) == 1; });
}

BOOST_AUTO_TEST_CASE(a_node_joins_instead_of_resuming_a_checkpoint_with_since_retired_origins) {
  StartedCluster cluster({.epochs = 1e6, .expect = 2, .max_ended_origins = 2});
  require_within(cluster, 5s, [&] { return cluster.all_training(); });
  const std::size_t first = start_and_train(cluster);
  sgd::Snapshot checkpoint = cluster.checkpoint(first);
  cluster.leave(first);
  for (int i = 0; i < 4; ++i) cluster.leave(start_and_train(cluster));
  cluster.run_for(1s);
  const std::size_t restarted = cluster.start({0}, /*has_data=*/true, std::move(checkpoint));
  require_within(cluster, 10s, [&] { return cluster.run(restarted).is_training(); });
  BOOST_TEST(cluster.count_entries(SnapshotSource::kCheckpoint) == 0U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
