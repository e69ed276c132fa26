// Tests the quality of the model when BlockSampler assigns the rows, using delayed information.
#include <boost/test/unit_test.hpp>
#include <vector>

#include "sgd/input/data_source.hpp"
#include "tests/sgd/job/sampling/sampler_cluster.hpp"
#include "tests/sgd/learn/lockstep_cluster.hpp"
#include "tests/support/labels.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(sampling)

namespace {

constexpr std::uint64_t kRows = 50'000;

/// Returns the objective after one epoch and after two epochs.
std::pair<double, double> objectives(const TrainingSet& set, LockstepOptions options,
                                     bool uses_sampler) {
  SamplerCluster samplers(kRows, options.rows_per_tick.size());
  std::vector<RowRange> rest(
      options.rows_per_tick.size());  // the rest of each node's current block
  if (uses_sampler) {
    options.next_rows = [&](std::size_t node, std::uint32_t max_rows) {
      while (rest[node].count == 0) rest[node] = samplers.train(node).value_or(RowRange{});
      const RowRange rows{rest[node].first, std::min(max_rows, rest[node].count)};
      rest[node] = {rows.first + rows.count, rest[node].count - rows.count};
      return rows;
    };
  }
  LockstepCluster cluster(set, options);
  std::vector<double> found;
  for (const std::uint64_t epochs : {1U, 2U}) {
    while (cluster.updates() < epochs * kRows) {
      cluster.tick();
      samplers.exchange_deltas();
    }
    found.push_back(cluster.compute_objective(0));
  }
  return {found[0], found[1]};
}

}  // namespace

// The baseline is an ideal cluster whose nodes take rows from one shared cursor.
BOOST_AUTO_TEST_CASE(slow_nodes_barely_worsen_the_objective, *expensive()) {
  const TrainingSet set = load_training("synth:rcv1?n=50000");
  for (const std::size_t slow : {0U, 2U, 4U, 7U}) {
    if (slow != 4 && !is_thorough()) continue;
    LockstepOptions options{.rows_per_tick = std::vector<std::uint32_t>(8, 48)};
    for (std::size_t i = 0; i < slow; ++i) options.rows_per_tick[i * 8 / slow] = 12;
    const auto [best_one, best_two] = objectives(set, options, false);
    const auto [one, two] = objectives(set, options, true);
    BOOST_TEST_MESSAGE(slow << " of 8 slow: " << one / best_one - 1 << ", " << two / best_two - 1);
    BOOST_TEST(one < 1.01 * best_one);
    BOOST_TEST(two < 1.005 * best_two);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
