// --split: each node reads only its share, and no row is missed, whichever nodes come or go.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <random>

#include "tests/seeds.hpp"
#include "tests/sim/sim_checks.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(split)

namespace {

/// Runs `test` with four founders: in both modes, from a cache and from text.
void in_each_form(SimOptions options, const std::function<void(SimCluster&)>& test) {
  options.expect = 4;
  options.is_split = true;
  for (const std::uint32_t segments : {0U, 200U}) {
    options.text_segments = segments;
    BOOST_TEST_CONTEXT("segments " << segments) { in_both_modes(options, test); }
  }
}

}  // namespace

BOOST_AUTO_TEST_CASE(each_node_reads_its_share_and_each_row_counts_once_per_epoch_at_any_speed) {
  in_each_form({.drop = 0.05, .epochs = 3, .slow_nodes = 1}, [](SimCluster& cluster) {
    require_equal_end(cluster, 10s);
    BOOST_TEST(std::ranges::count(cluster.row_counts(), 3U) == 20'000);
    for (const std::size_t node : cluster.up()) BOOST_TEST(cluster.rows_read(node) < 5'300U);
  });
}

BOOST_AUTO_TEST_CASE(survivors_keep_their_shares_and_divide_that_of_a_dead_node) {
  in_each_form({.epochs = 3, .updates_per_second = 10'000}, [](SimCluster& cluster) {
    require_within(cluster, 10s, [&] { return cluster.trained(0) > 7'000U; });
    cluster.crash(0);
    require_equal_end(cluster, 20s);
    BOOST_TEST(std::ranges::min(cluster.row_counts()) == 3U);
    for (const std::size_t node : cluster.up()) BOOST_TEST(cluster.rows_read(node) < 8'000U);
  });
}

BOOST_AUTO_TEST_CASE(a_joiner_takes_its_share_within_the_epoch) {
  in_each_form({.epochs = 1, .updates_per_second = 2'000}, [](SimCluster& cluster) {
    require_within(cluster, 10s, [&] { return cluster.trained(0) > 500U; });
    const std::size_t late = cluster.start({1});
    require_equal_end(cluster, 10s);
    BOOST_TEST(cluster.rows_read(late) > 2'000U);
    BOOST_TEST(cluster.rows_read(late) < 4'300U);
    BOOST_TEST(std::ranges::min(cluster.row_counts()) == 1U);
  });
}

BOOST_AUTO_TEST_CASE(others_train_on_the_share_of_a_node_whose_workers_hang) {
  SimCluster cluster({.epochs = 1, .expect = 2, .is_split = true});
  cluster.start_all();
  cluster.hang_workers(1);
  require_equal_end(cluster, sgd::SplitPlan::kLongestStandstill + 5s);
  BOOST_TEST(cluster.rows_read(0) == 20'000U);
}

BOOST_AUTO_TEST_CASE(every_seed_ends_with_one_model_and_all_rows) {
  for (const std::uint64_t seed : seeds_to_run(50)) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      std::mt19937_64 draw(seed);
      SimCluster cluster({.seed = seed,
                          .drop = static_cast<double>(draw() % 3) / 10,
                          .duplicate = 0.05,
                          .reorder = 0.1,
                          .rows = 8'000,
                          .features = 50,
                          .epochs = 4,
                          .updates_per_second = 5'000,
                          .expect = static_cast<std::uint32_t>(3 + draw() % 3),
                          .is_sync = draw() % 2 == 0,
                          .is_split = true,
                          .text_segments = std::array{0U, 2U, 100U}[draw() % 3]});
      cluster.start_all();
      // Some faults come during the survey. A node that goes is replaced, as --expect needs it.
      for (int fault = 0; fault < 2; ++fault) {
        cluster.run_for(std::chrono::milliseconds(100 + draw() % 800));
        const std::vector<std::size_t> up = cluster.up();
        const std::size_t victim = up[draw() % up.size()];
        const std::uint64_t kind = draw() % 4;
        if (kind == 0) cluster.crash(victim);
        if (kind == 1) cluster.leave(victim);
        if (kind == 2) cluster.stall(victim, 1s);
        cluster.start(up);
      }
      require_equal_end(cluster, 120s);
      BOOST_TEST(std::ranges::min(cluster.row_counts()) >= 4U);
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
