#include "sgd/job/sampling/block_sampler.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <map>
#include <random>
#include <set>
#include <vector>

#include "tests/sgd/job/sampling/sampler_cluster.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(block_sampler)

namespace {

constexpr std::uint64_t kRows = 20'000;
constexpr std::uint64_t kSeed = 5;

}  // namespace

BOOST_AUTO_TEST_CASE(members_share_each_epoch_without_overlap) {
  const BlockSampler::Participants participants = {{101, {}}, {202, {}}, {303, {}}};
  std::vector<int> counts(kRows);
  for (const auto& [self, participant] : participants) {
    BlockSampler sampler(kRows, kSeed, self);
    sampler.start(0, participants);
    for (auto range = sampler.next(); sampler.epoch() == 0; range = sampler.next()) {
      static_cast<void>(sampler.take_finished(range->count));
      for (std::uint64_t i = 0; i < range->count; ++i) ++counts[range->first + i];
    }
  }
  for (const int count : counts) BOOST_TEST_REQUIRE(count == 1);
}

BOOST_AUTO_TEST_CASE(the_block_order_depends_on_the_seed_and_the_epoch) {
  BlockSampler a(kRows, kSeed, 1);
  BlockSampler b(kRows, kSeed, 1);
  BlockSampler c(kRows, kSeed + 1, 1);
  for (BlockSampler* sampler : {&a, &b, &c}) sampler->start(0, {});
  std::vector<std::uint64_t> first_a;
  std::vector<std::uint64_t> first_c;
  for (std::uint64_t i = 0; i < a.block_count(); ++i) {
    const auto range = a.next();
    BOOST_TEST((range == b.next()));
    first_a.push_back(range->first);
    first_c.push_back(c.next()->first);
  }
  std::vector<std::uint64_t> second_a;
  for (std::uint64_t i = 0; i < a.block_count(); ++i) second_a.push_back(a.next()->first);
  BOOST_TEST(first_a != second_a);
  BOOST_TEST(first_a != first_c);
  std::sort(first_a.begin(), first_a.end());
  std::sort(second_a.begin(), second_a.end());
  BOOST_TEST(first_a == second_a);
}

// Slow members skip blocks, and the others train on them later as leftovers.
BOOST_AUTO_TEST_CASE(each_block_is_trained_once_per_epoch_at_any_member_speeds) {
  for (const std::uint64_t seed : seeds_to_run(50)) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      std::mt19937_64 random(seed);
      const std::size_t members = 1 + random() % 8;
      std::vector<double> speeds;
      for (std::size_t i = 0; i < members; ++i) speeds.push_back(1 << random() % 5);
      std::discrete_distribution<std::uint64_t> next(speeds.begin(), speeds.end());
      SamplerCluster cluster(2'000 + random() % kRows, members);
      const std::uint64_t blocks = cluster.counts().blocks_per_epoch();
      for (std::uint64_t i = 0; i < 12 * blocks; ++i) {
        cluster.train(next(random));
        cluster.exchange_deltas();
      }
      BOOST_TEST(cluster.counts().closed_epochs() >= 3U);
      BOOST_TEST(cluster.counts().missed_blocks() == 0U);
      BOOST_TEST(cluster.counts().repeated_blocks() == 0U);
    }
  }
}

BOOST_AUTO_TEST_CASE(blocks_of_a_dead_member_are_trained_and_a_new_member_participates) {
  for (const std::uint64_t seed : seeds_to_run(50)) {
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      std::mt19937_64 random(seed);
      SamplerCluster cluster(kRows, 4);
      const std::uint64_t blocks = cluster.counts().blocks_per_epoch();
      const std::uint64_t victim = random() % 4;
      const std::uint64_t dies_at = random() % (6 * blocks);
      const std::uint64_t joins_at = random() % (6 * blocks);
      for (std::uint64_t i = 0; i < 12 * blocks; ++i) {
        if (i == dies_at) cluster.kill(victim);
        if (i == joins_at) cluster.join(4);
        cluster.exchange_deltas();
        if (const std::uint64_t key = random() % 5; cluster.contains(key)) cluster.train(key);
        cluster.exchange_deltas();
      }
      cluster.counts().close_before(cluster.counts().end_epoch() - 3);
      BOOST_TEST(cluster.counts().closed_epochs() >= 5U);
      // The victim may have claimed leftovers that it never trained on.
      BOOST_TEST(cluster.counts().missed_blocks() <= blocks / 4);
      BOOST_TEST(cluster.counts().repeated_blocks() == 0U);
    }
  }
}

BOOST_AUTO_TEST_CASE(requeued_blocks_are_returned_first) {
  BlockSampler sampler(100 * 64, kSeed, 1);
  sampler.start(0, {});
  std::vector<RowRange> taken;
  for (int i = 0; i < 6; ++i) taken.push_back(*sampler.next());
  sampler.requeue(std::span(taken).last(4));
  BOOST_TEST(sampler.take_finished(2 * 64).size() == 2U);
  for (int i = 2; i < 6; ++i) BOOST_TEST((sampler.next() == taken[static_cast<std::size_t>(i)]));
  BOOST_TEST(sampler.take_finished(3 * 64 + 10).size() == 3U);
  BOOST_TEST(sampler.take_finished(54).size() == 1U);
}

// The second of two workers has completed its share of a round, and the first has not.
BOOST_AUTO_TEST_CASE(a_block_with_untrained_rows_is_not_finished_by_the_rows_of_later_blocks) {
  BlockSampler sampler(100 * 64, kSeed, 1);
  sampler.start(0, {});
  const std::vector<RowRange> taken{*sampler.next(), *sampler.next(), *sampler.next()};
  const std::vector<RowRange> untrained{{.first = taken[1].first + 60, .count = 4}};
  BOOST_TEST(sampler.take_finished(3 * 64 - 4, untrained).size() == 1U);
  BOOST_TEST(sampler.take_finished(4).size() == 2U);
}

BOOST_AUTO_TEST_CASE(a_sweep_divides_the_blocks_of_a_silent_member_and_then_opens_the_next_epoch) {
  BlockCounts counts(BlockSampler::count_blocks(kRows));
  const auto train_until_held_back = [&](BlockSampler& sampler) {
    while (counts.never_trained_blocks() > 0) {
      const auto rows = sampler.next(counts);
      if (!rows) break;
      for (const auto& block : sampler.take_finished(rows->count)) {
        counts.add(block.index, block.increment);
      }
    }
  };
  std::vector<BlockSampler> samplers{{kRows, kSeed, 1}, {kRows, kSeed, 2}};
  for (BlockSampler& sampler : samplers) {
    sampler.require_every_row(1);
    sampler.start(0, {{1, {}}, {2, {}}, {3, {}}});
    train_until_held_back(sampler);
    BOOST_TEST(sampler.is_held_back(counts));
  }
  BOOST_TEST(counts.never_trained_blocks() == 105U);
  BOOST_TEST(decode<BlockCounts>(encode(counts)).value().never_trained_blocks() == 105U);

  for (BlockSampler& sampler : samplers) {
    sampler.set_participants({{1, {}}, {2, {}}});
    sampler.start_sweep(1);
    train_until_held_back(sampler);
  }
  BOOST_TEST(counts.never_trained_blocks() == 0U);
  BOOST_TEST(counts.visits().extra == 0U);
  BOOST_TEST(counts.end_epoch() == 1U);
  BOOST_TEST(samplers[0].next(counts).has_value());
}

BOOST_AUTO_TEST_CASE(an_epoch_ends_when_its_last_block_is_reported) {
  BlockSampler sampler(kRows, kSeed, 1);
  sampler.start(3, {});
  for (std::uint64_t i = 0; i < sampler.block_count(); ++i) static_cast<void>(sampler.next());
  BOOST_TEST(sampler.take_finished(kRows - 1).size() == sampler.block_count() - 1);
  BOOST_TEST(sampler.epoch() == 3U);
  BOOST_TEST(sampler.take_finished(1).size() == 1U);
  BOOST_TEST(sampler.epoch() == 4U);
}

BOOST_AUTO_TEST_CASE(members_take_turns_if_there_are_more_members_than_blocks) {
  BlockSampler::Participants participants;
  for (std::uint64_t key = 1; key <= 10; ++key) participants[key] = {};
  std::uint64_t got = 0;
  for (const auto& [self, participant] : participants) {
    BlockSampler sampler(64, kSeed, self);  // one block
    sampler.start(0, participants);
    for (int i = 0; i < 10 && sampler.epoch() < 10; ++i) {
      if (!sampler.next()) continue;
      if (sampler.epoch() < 10) ++got;
      static_cast<void>(sampler.take_finished(64));
    }
  }
  BOOST_TEST(got == 10U);
}

BOOST_AUTO_TEST_CASE(members_that_disagree_about_a_death_overlap_only_if_they_are_neighbours) {
  for (std::uint64_t epoch = 0; epoch < 20; ++epoch) {
    BlockSampler informed(20 * 64, kSeed, 1);
    informed.start(epoch, {{2, {}}, {3, {}}, {4, {}}});
    BlockSampler uninformed(20 * 64, kSeed, 3);
    uninformed.start(epoch, {{1, {}}, {2, {}}, {4, {}}, {5, {}}});
    std::set<std::uint64_t> blocks;
    for (int i = 0; i < 5; ++i) blocks.insert(informed.next()->first);
    for (int i = 0; i < 4; ++i) blocks.insert(uninformed.next()->first);
    BOOST_TEST(blocks.size() == 9U);
  }
}

BOOST_AUTO_TEST_CASE(a_block_between_two_requeued_blocks_is_not_returned_again) {
  BlockSampler sampler(10'000, 1, 1);
  sampler.start(0, {});
  const std::vector<RowRange> taken{*sampler.next(), *sampler.next(), *sampler.next()};
  sampler.requeue(std::vector{taken[0], taken[2]});
  BOOST_TEST(sampler.next()->first == taken[0].first);
  BOOST_TEST(sampler.next()->first == taken[2].first);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
