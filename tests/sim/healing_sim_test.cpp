// Tests runs whose nodes trained apart for a while: the merged model is as good as the better side,
// and work that was done twice does not end the run early.
#include <algorithm>
#include <array>
#include <boost/test/unit_test.hpp>
#include <limits>
#include <vector>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/labels.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(healing)

namespace {

constexpr std::uint32_t kNodes = 4;
constexpr std::array kLosses{sgd::Loss::kHinge, sgd::Loss::kSquaredHinge, sgd::Loss::kLogistic,
                             sgd::Loss::kSquared, sgd::Loss::kHuber};

/// A partition that begins after 6 % of a run.
struct Outage {
  std::vector<std::uint64_t> sides;  ///< Each mask is passed to SimCluster::partition().
  double end;  ///< The fraction of the run that the fastest side trains alone.
};

/// Returns the options of a run that learns with `loss`, on `regression_task` if that applies.
SimOptions learning_options(sgd::Loss loss, SimTask regression_task) {
  return {.features = 200,
          .epochs = 5,
          .updates_per_second = 3'000,
          .expect = kNodes,
          .loss_interval = 100s,
          .is_learning = true,
          .task = sgd::is_regression(loss) ? regression_task : SimTask::kText,
          .configure = [loss](sgd::JobOptions& job) {
            job.loss = loss;
            job.bias = true;
            job.lambda = sgd::LambdaOption{5e-5};
          }};
}

/// Returns the options of a --split run of one epoch, whose sums show how often each row counted.
SimOptions row_counting_options() {
  return {.rows = 8'000,
          .features = 8'000,
          .epochs = 1,
          .updates_per_second = 200,
          .expect = kNodes,
          .is_split = true,
          .loss_interval = 100s,
          .is_learning = true,
          .task = SimTask::kOneFeaturePerRow,
          .configure = [](sgd::JobOptions& job) { job.lambda = sgd::LambdaOption{1}; }};
}

/// Returns the number of rows that have less weight in the model of `node` than one visit gives.
std::ptrdiff_t count_neglected_rows(SimCluster& cluster, std::size_t node) {
  constexpr auto kSumPerVisit = static_cast<std::int32_t>(double{SimFile::kValue} / sgd::kSumUnit);
  return std::ranges::count_if(find_replica(cluster.run(node))->sums().snapshot().sums,
                               [](std::int32_t sum) { return sum < kSumPerVisit; });
}

/// Runs until some node has `share` of the run's updates.
void train_until(SimCluster& cluster, double share) {
  const SimOptions& options = cluster.options();
  const double updates = share * options.epochs * static_cast<double>(options.rows);
  const auto has_updates = [&](std::size_t node) {
    return static_cast<double>(cluster.applied_updates(node)) >= updates;
  };
  require_within(cluster, 120s, [&] { return cluster.find(has_updates).has_value(); });
}

void train_apart(SimCluster& cluster, const Outage& outage) {
  train_until(cluster, 0.06);
  for (const std::uint64_t side : outage.sides) cluster.partition(side);
  train_until(cluster, outage.end);
}

/// Heals the network. The workers crawl until the members have found each other again, because
/// that takes seconds, in which a side could finish the run.
void reunite(SimCluster& cluster) {
  cluster.heal();
  for (const std::size_t node : cluster.up_nodes()) cluster.node(node).speed = 0.02;
  const auto is_apart = [&](std::size_t node) { return cluster.live_members(node) < kNodes; };
  require_within(cluster, 60s, [&] { return !cluster.find(is_apart); });
  for (const std::size_t node : cluster.up_nodes()) cluster.node(node).speed = 1;
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_healed_run_ends_as_well_as_an_undisturbed_run, *expensive()) {
  const std::vector<Outage> outages{
      {{0b0011}, 0.3}, {{0b0011}, 0.9}, {{0b0001}, 0.85}, {{0b0001, 0b0010, 0b0100}, 0.6}};
  for (const sgd::Loss loss : kLosses) {
    in_both_modes(learning_options(loss, SimTask::kPreciseRegression), [&](SimCluster& healthy) {
      require_consistent_result(healthy, 60s);
      for (const Outage& outage : outages) {
        StartedCluster cluster(healthy.options());
        train_apart(cluster, outage);
        reunite(cluster);
        require_consistent_result(cluster, 60s);
        BOOST_TEST_INFO(sgd::to_string(loss) << ", healed at " << outage.end);
        BOOST_TEST(cluster.evaluate(0).objective < 1.01 * healthy.evaluate(0).objective);
      }
    });
  }
}

// Such a run ends before its steps have decayed. The objective of a single run then depends on its
// last few rows by up to 4 %, so the claim is about the median.
BOOST_AUTO_TEST_CASE(a_run_that_stops_right_after_the_merge_is_as_good_as_its_better_side,
                     *expensive()) {
  const auto compare_with_better_side = [](const SimOptions& options) {
    StartedCluster cluster(options);
    train_apart(cluster, {{0b0011}, 0.9});
    const double better_side =
        std::min(cluster.evaluate(0).objective, cluster.evaluate(3).objective);
    const std::uint64_t merged_updates = cluster.total_trained_updates();
    reunite(cluster);
    require_within(cluster, 10s, [&] { return cluster.applied_updates(0) >= merged_updates; });
    cluster.request_stop(0);
    require_consistent_result(cluster, 60s);
    return cluster.evaluate(0).objective / better_side;
  };
  for (const sgd::Loss loss : kLosses) {
    for (const bool is_sync : {false, true}) {
      SimOptions options = learning_options(loss, SimTask::kNoisyRegression);
      options.is_sync = is_sync;
      std::vector<double> ratios;
      for (options.seed = 1; options.seed <= 9; ++options.seed) {
        ratios.push_back(compare_with_better_side(options));
      }
      std::ranges::sort(ratios);
      BOOST_TEST_INFO(sgd::to_string(loss) << (is_sync ? ", sync" : ", async"));
      BOOST_TEST(ratios[ratios.size() / 2] < 1.01);
    }
  }
}

// The larger side has long evicted the counts of the epochs that the single node trained.
BOOST_AUTO_TEST_CASE(the_work_of_a_side_that_is_many_epochs_behind_does_not_shorten_the_run) {
  constexpr double kLimit = 200 * 2'000;
  in_both_modes(
      {.rows = 2'000, .epochs = 200, .updates_per_second = 5'000, .expect = kNodes},
      [&](SimCluster& cluster) {
        train_apart(cluster, {{0b0001}, 0.8});
        const double repeated = static_cast<double>(cluster.applied_updates(0)) - 0.06 * kLimit;
        reunite(cluster);
        require_consistent_result(cluster, 60s);
        const auto updates = static_cast<double>(cluster.applied_updates(0));
        BOOST_TEST(updates - repeated == 1.2 * kLimit, boost::test_tools::tolerance(0.05));
      });
}

// The link is slow, so the retransmissions take seconds.
BOOST_AUTO_TEST_CASE(a_node_that_wakes_from_a_freeze_repeats_no_work) {
  for (const std::uint64_t seed : seeds_to_run(10)) {
    in_both_modes({.seed = seed,
                   .rows = 3'000,
                   .features = 2'400,
                   .epochs = 40,
                   .updates_per_second = 1'500,
                   .expect = 3,
                   .is_split = seed % 4 == 0,
                   .is_learning = true,
                   .limits = {.link_bytes_per_second = 150e3}},
                  [&](SimCluster& cluster) {
                    cluster.run_for(2s);
                    cluster.stall(seed % 3, 16s);
                    require_consistent_result(cluster, 120s);
                    BOOST_TEST(cluster.applied_updates(0) < 42 * 3'000U);
                  });
  }
}

BOOST_AUTO_TEST_CASE(with_split_rows_that_both_sides_trained_cancel_no_others) {
  for (const std::uint64_t seed : seeds_to_run(3)) {
    SimOptions options = row_counting_options();
    options.seed = seed;
    in_both_modes(options, [](SimCluster& cluster) {
      train_apart(cluster, {{0b0011}, 0.75});
      reunite(cluster);
      require_consistent_result(cluster, 120s);
      BOOST_TEST(count_neglected_rows(cluster, 0) == 0);
    });
  }
}

BOOST_AUTO_TEST_CASE(with_split_rows_that_an_older_checkpoint_repeats_cancel_no_others) {
  in_both_modes(row_counting_options(), [](SimCluster& cluster) {
    train_until(cluster, 0.1);
    const sgd::Snapshot older = cluster.checkpoint(0);
    train_until(cluster, 0.6);
    const sgd::Snapshot newer = cluster.checkpoint(1);
    for (const std::size_t node : cluster.up_nodes()) cluster.crash(node);
    const std::size_t first = cluster.start({}, true, older);
    train_until(cluster, 0.5);
    while (cluster.up_nodes().size() < kNodes) cluster.start({first}, true, newer);
    require_consistent_result(cluster, 120s);
    BOOST_TEST(count_neglected_rows(cluster, first) == 0);
  });
}

// The logs of deltas have wrapped, so only a snapshot could bring the other side's work.
BOOST_AUTO_TEST_CASE(a_finished_side_with_few_updates_does_not_replace_the_state_of_the_other) {
  in_both_modes({.epochs = 100'000, .expect = 3, .delta_log_bytes = 8'000},
                [](SimCluster& cluster) {
                  cluster.run_for(1s);
                  cluster.partition(0b100);
                  cluster.run_for(8s);
                  cluster.request_stop(2);
                  cluster.run_for(20s);
                  const std::uint64_t updates = cluster.applied_updates(0);
                  cluster.heal();
                  require_justified_results(cluster, 120s);
                  BOOST_TEST(cluster.applied_updates(0) >= updates);
                });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
