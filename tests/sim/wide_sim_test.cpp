// Tests SGD on models with rare weights, which the workers exchange in slices.
#include <algorithm>
#include <boost/test/unit_test.hpp>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(wide_models)

namespace {

/// Returns one epoch of SGD on three nodes, with about 300,000 features.
SimOptions make_wide_job() {
  return {.rows = 50'000,
          .features = 1 << 24,
          .epochs = 1,
          .expect = 3,
          .is_learning = true,
          .configure = [](sgd::JobOptions& job) { job.loss = sgd::Loss::kLogistic; }};
}

double train_to_test_loss(SimCluster& cluster) {
  require_consistent_result(cluster, 60s);
  const sgd::Run& run = cluster.run(cluster.up_nodes().front());
  BOOST_TEST_REQUIRE(run.spec()->layout().sum_count() > 200'000U);
  return run.final_record()->result.test_loss;
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_gradient_of_every_row_reaches_the_final_state) {
  SimOptions options = make_wide_job();
  options.task = SimTask::kOneFeaturePerRow;
  options.rows = options.features = 200'000;
  options.is_split = true;
  options.epochs = 5;  // The final decay would round some gradients to 0.
  options.configure = [](sgd::JobOptions& job) { job.bias = false; };
  in_both_modes(options, [&](SimCluster& cluster) {
    require_within(cluster, 60s, [&] { return cluster.applied_updates(0) > 100'000; });
    cluster.leave(2);
    cluster.run_for(200ms);
    cluster.request_stop(0);
    require_consistent_result(cluster, 60s);

    // The sums count the rows, because no row has had a second epoch.
    const std::vector<std::int32_t> sums = find_replica(cluster.run(0))->sums().snapshot().sums;
    const auto untouched = static_cast<std::uint64_t>(std::ranges::count(sums, 0));
    BOOST_TEST(sums.size() - untouched == cluster.applied_updates(0));
  });
}

BOOST_AUTO_TEST_CASE(reproducible_rounds_do_not_depend_on_the_network) {
  const auto find_digest = [](std::uint64_t seed, double drop) {
    SimOptions options = make_wide_job();
    options.seed = seed;
    options.drop = drop;
    options.is_sync = true;
    options.round_updates = 200;
    StartedCluster cluster(options);
    require_consistent_result(cluster, 60s);
    return find_replica(cluster.run(0))->digest();
  };
  BOOST_TEST(find_digest(1, 0.0) == find_digest(2, 0.05));
}

BOOST_AUTO_TEST_CASE(a_cluster_that_loses_a_node_learns_as_well_as_one_node) {
  SimOptions options = make_wide_job();
  options.expect = 1;
  StartedCluster alone(options);
  const double expected = train_to_test_loss(alone);

  options.expect = 3;
  for (const std::uint64_t seed : seeds_to_run(6)) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      options.seed = seed;
      options.is_sync = seed % 2 == 0;
      options.drop = seed % 5 == 0 ? 0.05 : 0.0;
      StartedCluster cluster(options);
      require_within(cluster, 60s, [&] { return cluster.applied_updates(0) > 5'000 * (seed % 7); });
      cluster.crash(seed % 3);
      BOOST_TEST(train_to_test_loss(cluster) < 1.03 * expected);
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
