// Tests members that leave an unfinished run, on request or because they have failed.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <random>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(leaving)

namespace {

constexpr double kEndlessEpochs = 100'000;

/// Returns the largest number of updates in any model that a node has exported, or 0 for none.
std::uint64_t count_exported_updates(SimCluster& cluster) {
  std::uint64_t updates = 0;
  for (std::size_t index = 0; index < cluster.size(); ++index) {
    if (const auto& model = cluster.node(index).model) {
      updates = std::max(updates, model->sums->updates());
    }
  }
  return updates;
}

void require_all_gone(SimCluster& cluster, milliseconds timeout) {
  require_within(cluster, timeout, [&] { return cluster.up_nodes().empty(); });
  check_invariants(cluster);
}

}  // namespace

BOOST_AUTO_TEST_CASE(only_the_last_node_out_exports_the_model) {
  in_both_modes({.epochs = kEndlessEpochs, .expect = 3}, [](SimCluster& cluster) {
    for (const std::size_t node : {0U, 1U, 2U}) {
      cluster.run_for(1s);
      cluster.leave(node);
      require_within(cluster, 1s, [&] { return !cluster.is_up(node); });
      BOOST_TEST(cluster.node(node).model.has_value() == (node == 2));
    }
    BOOST_TEST(count_exported_updates(cluster) == cluster.total_trained_updates());
    BOOST_TEST(cluster.run(2).final_record()->stop.text() == "interrupted");
    BOOST_TEST(!cluster.checkpoint(2).state.stop.has_value());  // A restart continues the run.
  });
}

BOOST_AUTO_TEST_CASE(nodes_that_leave_together_export_the_same_model_with_all_their_work) {
  in_both_modes({.epochs = kEndlessEpochs, .expect = 4}, [](SimCluster& cluster) {
    cluster.run_for(1s);
    for (const std::size_t node : cluster.up_nodes()) cluster.leave(node);
    require_all_gone(cluster, 1s);
    BOOST_TEST(count_exported_updates(cluster) == cluster.total_trained_updates());
    for (const std::size_t node : {1U, 2U, 3U}) check_equal(cluster.node(node), cluster.node(0));
  });
}

BOOST_AUTO_TEST_CASE(a_node_exports_the_model_if_the_others_have_died_unnoticed) {
  in_both_modes({.epochs = kEndlessEpochs, .expect = 2}, [](SimCluster& cluster) {
    cluster.run_for(1s);
    cluster.partition(0b01);
    cluster.crash(1);
    cluster.leave(0);
    require_all_gone(cluster, 10s);
    BOOST_TEST(count_exported_updates(cluster) >= cluster.trained_updates(0));
  });
}

BOOST_AUTO_TEST_CASE(a_node_whose_worker_overflows_leaves_without_a_model_and_the_others_finish) {
  in_both_modes({.epochs = 20, .expect = 3}, [](SimCluster& cluster) {
    cluster.run_for(500ms);
    cluster.node(0).overflow();
    require_within(cluster, 2s, [&] { return !cluster.is_up(0); });
    BOOST_TEST((cluster.node(0).leave_cause == LeaveCause::kOverflow));
    BOOST_TEST(!cluster.node(0).model.has_value());
    require_consistent_result(cluster, 30s);
    BOOST_TEST(cluster.applied_updates(1) >= 400'000U);
  });
}

BOOST_AUTO_TEST_CASE(a_joiner_with_a_full_disk_leaves_and_the_others_finish) {
  in_both_modes({.epochs = 20, .expect = 2, .data_bytes = 3'000'000}, [](SimCluster& cluster) {
    cluster.run_for(500ms);
    const std::size_t joiner = cluster.start({0}, /*has_data=*/false);
    cluster.node(joiner).is_disk_full = true;
    require_within(cluster, 2s, [&] { return !cluster.is_up(joiner); });
    require_consistent_result(cluster, 30s);
    BOOST_TEST(cluster.run(0).confirmation().lost.empty());
  });
}

// Seed 5421: the coordinator left before its successor had received any delta.
BOOST_AUTO_TEST_CASE(every_seed_keeps_the_model_in_whatever_order_the_nodes_leave) {
  for (const std::uint64_t seed : seeds_to_run(100, {5421})) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      std::mt19937_64 random(seed);
      StartedCluster cluster({.seed = seed,
                              .drop = static_cast<double>(random() % 4) / 10,
                              .duplicate = 0.05,
                              .reorder = 0.1,
                              .rows = 5'000,
                              .epochs = random() % 2 == 0 ? 8 : kEndlessEpochs,
                              .updates_per_second = 5'000,
                              .expect = static_cast<std::uint32_t>(1 + random() % 5),
                              .is_sync = random() % 2 == 0,
                              .max_inline_bytes = random() % 2 == 0 ? 256U : 1U << 20U});
      require_within(cluster, 60s, [&] { return cluster.applied_updates(0) > 0; });
      cluster.run_for(milliseconds(random() % 2'000));
      if (random() % 3 == 0) cluster.start({0}, /*has_data=*/random() % 2 == 0);
      const std::uint64_t before = cluster.applied_updates(0);
      std::vector<std::size_t> nodes = cluster.up_nodes();
      const std::uint64_t max_gap_ms = std::array{1, 30, 1'000}[random() % 3];
      while (!nodes.empty()) {
        std::swap(nodes[random() % nodes.size()], nodes.back());
        cluster.leave(nodes.back());
        nodes.pop_back();
        cluster.run_for(milliseconds(random() % max_gap_ms));
      }
      require_all_gone(cluster, 30s);
      BOOST_TEST(count_exported_updates(cluster) >= before);
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
