// Tests the convergence of many nodes, independently of CPU scheduling and of a real network.
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <numeric>

#include "sgd/input/data_source.hpp"
#include "tests/sgd/learn/lockstep_cluster.hpp"
#include "tests/sgd/learn/unbalanced_set.hpp"
#include "tests/support/labels.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(convergence)

namespace {

const TrainingSet& documents() {
  static const TrainingSet set = load_training("synth:rcv1?n=20000");
  return set;
}

/// Trains for `epochs`, checks that all nodes have the same sums, and returns the objective.
double objective_after(std::uint64_t epochs, LockstepOptions options) {
  LockstepCluster cluster(documents(), options);
  cluster.train_and_settle(epochs * 20'000U);
  for (std::size_t node = 1; node < options.rows_per_tick.size(); ++node) {
    BOOST_TEST_REQUIRE(cluster.sums(node).digest() == cluster.sums(0).digest());
  }
  return cluster.compute_objective(0);
}

/// Returns data in which 1 row in 32 is positive. All positive and 1 % of other rows have feature
/// 0.
const TrainingSet& rare_class() {
  static const TrainingSet set = [] {
    constexpr std::uint32_t kRows = 20'000;
    constexpr std::uint32_t kFeatures = 100;
    std::vector<Entries> rows(kRows);
    std::vector<float> targets(kRows, -1.0F);
    std::mt19937 random(7);
    for (std::uint32_t row = 0; row < kRows; ++row) {
      if (random() % 32 == 0) targets[row] = 1.0F;
      if (targets[row] > 0 || random() % 100 == 0) rows[row].emplace_back(0, 0.7F);
      rows[row].emplace_back(1 + random() % (kFeatures - 1), 0.7F);
    }
    return make_training_set(rows, std::move(targets), kFeatures);
  }();
  return set;
}

std::vector<std::uint32_t> nodes(std::size_t count, std::uint32_t rows_per_tick) {
  return std::vector<std::uint32_t>(count, rows_per_tick);
}

}  // namespace

// Sixteen nodes each train on 250 rows between exchanges. With the look-ahead they converge as well
// as one node. Without it, each node takes a full step, and the steps add up and overshoot.
BOOST_AUTO_TEST_CASE(many_nodes_with_long_windows_converge_only_with_the_lookahead, *expensive()) {
  const double alone = objective_after(2, {.rows_per_tick = nodes(1, 250)});
  const double together = objective_after(2, {.rows_per_tick = nodes(16, 250)});
  const double without = objective_after(2, {.rows_per_tick = nodes(16, 250), .lookahead = 1});
  BOOST_TEST(together < 1.05 * alone);
  BOOST_TEST(without - alone > 10 * (together - alone));
}

// All nodes start with rows of the frequent class, and move the intercept in the same direction
// before their first exchange. The overshoot must stay small enough for the run to recover.
BOOST_AUTO_TEST_CASE(many_nodes_find_the_intercept_of_a_rare_class_wherever_they_begin) {
  const auto objective_from = [](std::size_t count, std::uint64_t first_row) {
    LockstepCluster cluster(
        rare_class(),
        {.rows_per_tick = nodes(count, 100), .has_bias = true, .first_row = first_row});
    cluster.train_and_settle(rare_class().rows.row_count());
    return cluster.compute_objective(0);
  };
  double alone = 0;
  double together = 0;
  for (std::uint64_t first_row = 0; first_row < 20'000; first_row += 1'000) {
    alone = std::max(alone, objective_from(1, first_row));
    together = std::max(together, objective_from(16, first_row));
  }
  BOOST_TEST(together < 1.5 * alone);
}

// Each row has one of eight categories in each of 16 fields. Without a warm-up, the first rows have
// a mean loss near 10, and give a model that is worse than the best constant.
BOOST_AUTO_TEST_CASE(the_first_steps_of_a_hundred_nodes_do_not_overshoot) {
  constexpr std::uint32_t kRows = 25'600;
  constexpr double kConstantLoss = 0.63;  // A third of the rows are positive.
  std::vector<Entries> rows(kRows);
  std::vector<float> targets;
  std::mt19937 random(7);
  for (Entries& row : rows) {
    for (std::uint32_t field = 0; field < 16; ++field) {
      row.emplace_back(8 * field + random() % 8, 0.25F);
    }
    const bool is_positive = row[0].first % 2 + row[1].first % 2 + random() % 3 > 2;
    targets.push_back(is_positive ? 1.0F : -1.0F);
  }
  const TrainingSet set = make_training_set(rows, std::move(targets), 16 * 8);

  const auto train = [&](std::size_t count) {
    LockstepCluster cluster(set, {.rows_per_tick = nodes(count, 256),
                                  .loss = Loss::kLogistic,
                                  .has_bias = true,
                                  .epochs = 10});
    cluster.train_and_settle(kRows);
    const auto loss_units = cluster.sums(0).snapshot().scalars[SumsLayout::loss_cell(0)];
    BOOST_TEST(static_cast<double>(loss_units) * kLossUnit / kRows < 1.0);
    BOOST_TEST(cluster.compute_objective(0) < kConstantLoss);
    cluster.train_and_settle(10 * kRows);
    return cluster.compute_objective(0);
  };
  BOOST_TEST(train(100) < 1.01 * train(1));
}

// Each run starts at a different row.
BOOST_AUTO_TEST_CASE(the_worst_of_fifty_runs_of_four_nodes_is_near_the_median) {
  const std::uint64_t rows = unbalanced_set().rows.row_count();
  std::vector<double> objectives;
  for (std::uint64_t run = 0; run < 50; run += is_thorough() ? 1 : 10) {
    LockstepCluster cluster(unbalanced_set(), {.rows_per_tick = nodes(4, 500),
                                               .has_bias = true,
                                               .first_row = rows * run / 50,
                                               .epochs = 10});
    cluster.train_and_settle(10 * rows);
    objectives.push_back(cluster.compute_objective(0));
  }
  std::ranges::sort(objectives);
  BOOST_TEST(objectives.back() < 1.05 * objectives[objectives.size() / 2]);
}

// The features are uninformative, and 1 row in 4,000 is positive with the weight 400. The optimal
// intercept is therefore ln(400/3999). A negative row moves it by only 1/400 of a step.
BOOST_AUTO_TEST_CASE(the_intercept_of_a_rare_class_with_a_large_weight_is_found) {
  constexpr std::uint32_t kRows = 20'000;
  constexpr std::uint32_t kFeatures = 100;
  std::vector<Entries> rows;
  std::vector<float> targets;
  for (std::uint32_t row = 0; row < kRows; ++row) {
    rows.push_back({{row % kFeatures, 0.01F}});
    targets.push_back(row % 4'000 == 2'000 ? 1.0F : -1.0F);
  }
  const TrainingSet set = make_training_set(rows, std::move(targets), kFeatures);
  for (const std::size_t count : {1, 4}) {
    LockstepCluster cluster(set, {.rows_per_tick = nodes(count, 100),
                                  .loss = Loss::kLogistic,
                                  .positive_weight = 400.0F,
                                  .has_bias = true});
    cluster.train_and_settle(20 * kRows);
    BOOST_TEST(std::abs(cluster.compute_intercept(0) - std::log(400.0 / 3'999.0)) < 0.3);
  }
}

BOOST_AUTO_TEST_CASE(retransmitted_deltas_and_slow_nodes_barely_affect_the_objective) {
  std::vector<std::uint32_t> speeds = nodes(8, 100);
  const double undisturbed = objective_after(2, {.rows_per_tick = speeds});
  BOOST_TEST(objective_after(2, {.rows_per_tick = speeds, .loss_rate = 0.3}) < 1.005 * undisturbed);
  speeds[0] = speeds[1] = 25;
  BOOST_TEST(objective_after(2, {.rows_per_tick = speeds}) < 1.005 * undisturbed);
}

// After a network partition, the gradients of both halves are added. The merged model must not be
// worse than the model of one half.
BOOST_AUTO_TEST_CASE(the_halves_of_a_partition_merge_into_a_better_model) {
  constexpr std::uint64_t kTicksPerEpoch = 50;
  LockstepOptions options{.rows_per_tick = std::vector<std::uint32_t>(4, 100)};
  const double connected = objective_after(6, options);
  options.partition_ticks = {kTicksPerEpoch, 5 * kTicksPerEpoch};
  LockstepCluster cluster(documents(), options);
  while (cluster.updates() < 5 * 20'000) cluster.tick();
  const double half = cluster.compute_objective(0);
  cluster.tick();
  const double healed = cluster.compute_objective(0);
  cluster.train_and_settle(6 * 20'000);
  const double later = cluster.compute_objective(0);
  BOOST_TEST(healed < half);
  BOOST_TEST(later < 1.01 * connected);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
