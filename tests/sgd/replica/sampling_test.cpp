// How good a model is when BlockPlan says who trains on what, by the news that nodes have.
#include <boost/test/unit_test.hpp>
#include <map>
#include <vector>

#include "sgd/data/source.hpp"
#include "sgd/replica/block_plan.hpp"
#include "tests/seeds.hpp"
#include "tests/sgd/learn/lockstep_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(sampling)

namespace {

constexpr std::uint64_t kRows = 50'000;
/// The plans of a cluster whose nodes hear of each other's blocks in the next tick.
class Plans {
 public:
  explicit Plans(std::size_t nodes) {
    for (std::uint64_t key = 0; key < nodes; ++key) sharers_[key] = {};
    for (std::uint64_t key = 0; key < nodes; ++key) {
      nodes_.push_back({BlockPlan(kRows, 1, key), BlockTally(BlockPlan::block_count_of(kRows))});
      nodes_.back().plan.start(0, sharers_);
    }
  }

  RowRange next_rows(std::size_t index, std::uint32_t most) {
    Node& node = nodes_[index];
    while (node.rest.count == 0) {
      if (const auto later = node.plan.epoch_to_skip_to(0)) node.plan.skip_to(*later);
      node.rest = node.plan.next(node.tally).value_or(RowRange{});
      for (const auto& block : node.plan.take_finished(0)) {
        const auto epoch = node.tally.add(block.index, block.times);
        if (block.times == BlockTally::kOwn) ++node.blocks[*epoch];
        fresh_.emplace_back(index, block);
      }
    }
    const RowRange rows{node.rest.first, std::min(most, node.rest.count)};
    node.rest.first += rows.count;
    node.rest.count -= rows.count;
    return rows;
  }

  void tick() {
    for (const auto& [from, block] : fresh_) {
      for (std::size_t to = 0; to < nodes_.size(); ++to) {
        if (to != from) nodes_[to].tally.add(block.index, block.times);
      }
    }
    fresh_.clear();
    for (std::uint64_t key = 0; key < nodes_.size(); ++key) {
      sharers_[key].epoch = nodes_[key].plan.epoch();
    }
    for (std::size_t self = 0; self < nodes_.size(); ++self) {
      nodes_[self].plan.set_sharers(sharers_);
      nodes_[self].plan.take_left_over(nodes_[self].tally, [&](std::uint64_t epoch) {
        BlockPlan::Share share{.count = nodes_[self].blocks[epoch]};
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
          share.first += i < self ? nodes_[i].blocks[epoch] : 0;
          share.all += nodes_[i].blocks[epoch];
        }
        return share;
      });
    }
  }

 private:
  struct Node {
    BlockPlan plan;
    BlockTally tally;
    RowRange rest{};
    std::map<std::uint64_t, std::uint64_t> blocks{};  ///< of its own that it did, by epoch
  };
  std::vector<Node> nodes_;
  std::vector<std::pair<std::size_t, BlockPlan::FinishedBlock>> fresh_;
  BlockPlan::Sharers sharers_;
};

/// The objective after one epoch, and after two.
std::pair<double, double> objectives(const TrainingSet& set, LockstepOptions options,
                                     bool has_plan) {
  Plans plans(options.rows_a_tick.size());
  if (has_plan) {
    options.next_rows = [&](std::size_t node, std::uint32_t most) {
      return plans.next_rows(node, most);
    };
  }
  LockstepCluster cluster(set, options);
  std::vector<double> found;
  for (const std::uint64_t epochs : {1U, 2U}) {
    while (cluster.updates() < epochs * kRows) {
      cluster.tick();
      plans.tick();
    }
    found.push_back(cluster.objective_of(0));
  }
  return {found[0], found[1]};
}

}  // namespace

// The best that there can be is a cluster whose nodes take each row in turn, as if they knew at
// once which ones are done.
BOOST_AUTO_TEST_CASE(slow_nodes_cost_little_of_the_model) {
  const TrainingSet set = *load_training(*parse_data_source("synth:rcv1?n=50000"), /*threads=*/2);
  for (const std::size_t slow : {0U, 2U, 4U, 7U}) {
    if (slow != 4 && !is_thorough()) continue;
    LockstepOptions options{.rows_a_tick = std::vector<std::uint32_t>(8, 48)};
    for (std::size_t i = 0; i < slow; ++i) options.rows_a_tick[i * 8 / slow] = 12;
    const auto [best_one, best_two] = objectives(set, options, false);
    const auto [one, two] = objectives(set, options, true);
    BOOST_TEST_MESSAGE(slow << " of 8 slow: " << one / best_one - 1 << ", " << two / best_two - 1);
    BOOST_TEST(one < 1.01 * best_one);
    BOOST_TEST(two < 1.005 * best_two);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
