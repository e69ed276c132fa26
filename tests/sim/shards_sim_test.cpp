// Tests that a run on private shards (--shard) counts each shard once, and reports what was
// missing.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <random>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(shards)

namespace {

constexpr std::uint64_t kShardRows = 10'000;

SimOptions three_shards(double epochs) {
  return {.rows = kShardRows,
          .epochs = epochs,
          .updates_per_second = 10'000,
          .expect = 3,
          .is_sharded = true};
}

/// Starts a node with the same shard as the node `holder`.
std::size_t start_with_shard_of(SimCluster& cluster, std::size_t holder,
                                std::vector<std::size_t> seeds) {
  cluster.options().shard = holder;
  const std::size_t node = cluster.start(std::move(seeds));
  cluster.options().shard.reset();
  return node;
}

/// Returns the result of the shard whose last holder was `holder`, as `node` reports it.
sgd::ShardResult find_result(SimCluster& cluster, std::size_t node, std::size_t holder) {
  const auto& shards = cluster.run(node).final_record()->shards;
  const auto found = std::ranges::find(shards, node_name(holder), &sgd::ShardResult::holder);
  BOOST_TEST_REQUIRE((found != shards.end()), "no shard of node " << holder);
  return *found;
}

}  // namespace

BOOST_AUTO_TEST_CASE(
    shards_of_any_size_and_speed_advance_together_and_train_each_row_once_per_epoch) {
  constexpr std::array<std::uint64_t, 3> kRows{8'000, 30'000, 5};
  for (const auto& [is_sync, round_updates] : {std::pair(false, 0U), {true, 0U}, {true, 50U}}) {
    SimOptions options = three_shards(3);
    options.is_sync = is_sync;
    options.round_updates = round_updates;
    SimCluster cluster(options);
    for (const std::uint64_t rows : kRows) {
      cluster.options().rows = rows;
      if (cluster.size() == 0) {
        cluster.start({});
      } else {
        cluster.start({0});
      }
    }
    const auto epochs = [&](std::size_t node) {
      return static_cast<double>(cluster.trained_updates(node)) / static_cast<double>(kRows[node]);
    };
    double max_gap = 0;
    require_within(cluster, 60s, [&] {
      max_gap = std::max(max_gap, std::abs(epochs(0) - epochs(1)));
      return cluster.all_done();
    });
    BOOST_TEST(max_gap < 0.06);
    for (const std::size_t node : cluster.up_nodes()) {
      BOOST_TEST(cluster.node(node).row_counts == std::vector<std::uint32_t>(kRows[node], 3));
      BOOST_TEST(find_result(cluster, 0, node).epochs == 3);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_shard_that_is_gone_pauses_the_run_and_is_missing_if_the_user_stops_it) {
  for (const bool is_graceful : {false, true}) {
    in_both_modes(three_shards(10), [&](SimCluster& cluster) {
      cluster.run_for(1s);
      if (is_graceful) {
        cluster.leave(2);
      } else {
        cluster.crash(2);
      }
      cluster.run_for(10s);
      const std::uint64_t updates = cluster.applied_updates(0);
      cluster.run_for(60s);
      BOOST_TEST(cluster.applied_updates(0) == updates);
      BOOST_TEST(std::get<std::uint64_t>(cluster.warnings("shard_lost").at(0).fields[1].second) ==
                 kShardRows);
      cluster.request_stop(0);
      require_consistent_result(cluster, 60s);
      BOOST_TEST(cluster.run(0).final_record()->rows_missing() == kShardRows);
      BOOST_TEST(find_result(cluster, 0, 2).is_missing);
      BOOST_TEST(!find_result(cluster, 0, 1).is_missing);
    });
  }
}

BOOST_AUTO_TEST_CASE(a_restarted_node_takes_over_its_shard) {
  for (const auto downtime : {0ms, 5000ms}) {
    in_both_modes(three_shards(20), [&](SimCluster& cluster) {
      cluster.run_for(1s);
      cluster.crash(2);
      cluster.run_for(downtime);
      const std::size_t successor = start_with_shard_of(cluster, 2, {0});
      require_consistent_result(cluster, 90s);
      const sgd::FinalRecord& record = *cluster.run(0).final_record();
      BOOST_TEST(record.shards.size() == 3U);
      BOOST_TEST(record.rows_missing() == 0U);
      BOOST_TEST(find_result(cluster, 0, successor).epochs == 20);
    });
  }
}

BOOST_AUTO_TEST_CASE(a_second_live_node_with_the_same_shard_is_refused) {
  for (const bool is_during_run : {false, true}) {
    SimOptions options = three_shards(10);
    options.allows_refusals = true;
    SimCluster cluster(options);
    cluster.start_all(is_during_run ? 3 : 2);
    cluster.run_for(1s);
    const std::size_t twin = start_with_shard_of(cluster, 1, {0});
    require_within(cluster, 2s, [&] { return !cluster.is_up(twin); });
    BOOST_TEST((cluster.node(twin).leave_cause == LeaveCause::kRefused));
    BOOST_TEST(cluster.trained_updates(twin) == 0U);
    if (!is_during_run) cluster.start({0});
    require_consistent_result(cluster, 60s);
    BOOST_TEST(cluster.run(0).spec()->constants.rows == 3 * kShardRows);
  }
}

BOOST_AUTO_TEST_CASE(expect_counts_empty_shards_but_not_nodes_without_training_data) {
  SimCluster cluster(three_shards(2));
  cluster.start({});
  cluster.start({0}, /*has_data=*/false);
  cluster.start({0}, /*has_data=*/false);
  cluster.options().is_shard_empty = true;
  cluster.start({0});
  cluster.run_for(20s);
  BOOST_TEST(cluster.count_entries(SnapshotSource::kNewRun) == 0U);
  BOOST_TEST(cluster.run(0).wait().value().text.contains("(2 of "));
  cluster.start({0});  // Two empty shards are not the same shard.
  require_consistent_result(cluster, 60s);
  BOOST_TEST(cluster.up_nodes().size() == 5U);
  BOOST_TEST(cluster.run(0).spec()->constants.rows == kShardRows);
}

BOOST_AUTO_TEST_CASE(the_result_covers_the_private_test_rows_of_all_shards) {
  SimOptions options = three_shards(2);
  options.has_private_test = true;
  options.drop = 0.1;
  in_both_modes(options, [](SimCluster& cluster) {
    require_consistent_result(cluster, 30s);
    double mean_loss = 0;
    for (const std::size_t node : cluster.up_nodes()) {
      mean_loss += cluster.evaluate(node).test_loss / 3;
    }
    BOOST_TEST(cluster.run(2).final_record()->result.test_loss == mean_loss,
               boost::test_tools::tolerance(1e-9));
  });
}

BOOST_AUTO_TEST_CASE(every_seed_accounts_for_every_shard) {
  for (const std::uint64_t seed : seeds_to_run(50)) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      std::mt19937_64 random(seed);
      StartedCluster cluster({.seed = seed,
                              .drop = static_cast<double>(random() % 3) / 10,
                              .duplicate = 0.05,
                              .reorder = 0.1,
                              .rows = 2'000,
                              .features = 50,
                              .epochs = 30,
                              .updates_per_second = 4'000,
                              .expect = static_cast<std::uint32_t>(2 + random() % 3),
                              .is_sync = random() % 2 == 0,
                              .is_sharded = true,
                              .has_private_test = random() % 2 == 0,
                              .max_inline_bytes = random() % 2 == 0 ? 256U : 1U << 20U});
      const std::size_t shards = cluster.size();
      require_within(cluster, 60s, [&] { return cluster.all_training(); });
      cluster.run_for(milliseconds(random() % 2'000));
      const std::size_t victim = random() % shards;
      if (random() % 2 == 0) {
        cluster.crash(victim);
      } else {
        cluster.leave(victim);
      }
      require_within(cluster, 20s, [&] { return !cluster.is_up(victim); });
      cluster.run_for(milliseconds(random() % 2'000));
      const bool is_restarted = random() % 2 == 0;
      if (is_restarted) {
        start_with_shard_of(cluster, victim, cluster.up_nodes());
      } else {
        cluster.run_for(30s);
        cluster.request_stop(cluster.up_nodes().front());
      }
      require_consistent_result(cluster, 180s);
      const sgd::FinalRecord& record = *cluster.run(cluster.up_nodes().front()).final_record();
      BOOST_TEST(record.shards.size() == shards);
      BOOST_TEST(record.rows_missing() == (is_restarted ? 0U : 2'000U));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_shard_that_is_loading_is_awaited_although_expect_is_met) {
  SimCluster cluster({.rows = 1'000, .is_sharded = true});
  for (const std::size_t node : {0U, 1U}) {
    SimProcess process = make_process(
        cluster.options(), node, /*seeds=*/std::vector<std::size_t>(node, 0), /*has_data=*/true);
    process.load_time = node == 0 ? 1s : 20s;
    cluster.start_process(std::move(process), std::nullopt);
  }
  require_consistent_result(cluster, 30s);
  BOOST_TEST(cluster.run(0).spec()->constants.rows == 2'000U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
