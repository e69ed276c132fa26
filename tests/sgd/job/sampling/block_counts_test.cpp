#include "sgd/job/sampling/block_counts.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/sgd/cluster/replica/decoding.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(block_counts)

namespace {

constexpr std::uint64_t kBlocks = 10;

void add_epoch(BlockCounts& counts, std::uint64_t epoch, std::uint64_t without = kBlocks) {
  for (std::uint64_t i = 0; i < kBlocks; ++i) {
    if (i != without) counts.add(epoch * kBlocks + i, 1);
  }
}

}  // namespace

BOOST_AUTO_TEST_CASE(only_closed_epochs_count_as_missed_or_repeated) {
  BlockCounts counts(kBlocks);
  add_epoch(counts, 0, 3);
  counts.add(0 * kBlocks + 7, 1);
  counts.add(1 * kBlocks + 7, 2);
  BOOST_TEST(counts.missed_blocks() == 0U);
  BOOST_TEST(counts.repeated_blocks() == 0U);
  counts.close_before(1);
  BOOST_TEST(counts.closed_epochs() == 1U);
  BOOST_TEST(counts.missed_blocks() == 1U);
  BOOST_TEST(counts.repeated_blocks() == 1U);
  counts.close_before(2);
  BOOST_TEST(counts.missed_blocks() == 1U + 9U);
  BOOST_TEST(counts.repeated_blocks() == 2U);
  // If no block of an epoch was trained on, all of them count as missed.
  counts.close_before(3);
  BOOST_TEST(counts.missed_blocks() == 1U + 9U + 10U);
}

BOOST_AUTO_TEST_CASE(a_late_entry_corrects_a_closed_epoch) {
  BlockCounts counts(kBlocks);
  add_epoch(counts, 0, 3);
  counts.close_before(1);
  BOOST_TEST(counts.missed_blocks() == 1U);
  counts.add(3, 1);
  BOOST_TEST(counts.missed_blocks() == 0U);
  counts.add(3, 1);
  BOOST_TEST(counts.repeated_blocks() == 1U);
}

BOOST_AUTO_TEST_CASE(evicted_epochs_stay_in_the_totals) {
  BlockCounts counts(kBlocks);
  for (std::uint64_t epoch = 0; epoch < 1'000; ++epoch) {
    add_epoch(counts, epoch, epoch % 100 == 0 ? 5 : kBlocks);
    counts.close_before(epoch + 1);
  }
  BOOST_TEST(counts.closed_epochs() == 1'000U);
  BOOST_TEST(counts.missed_blocks() == 10U);
  // A member that is far ahead forces old epochs to close.
  add_epoch(counts, 2'500);
  BOOST_TEST(counts.closed_epochs() > 1'000U);
}

BOOST_AUTO_TEST_CASE(every_further_visit_of_a_block_is_extra_also_in_an_open_epoch) {
  BlockCounts counts(kBlocks);
  add_epoch(counts, 0, 3);
  BOOST_TEST(counts.visits().extra == 0U);
  for (int i = 0; i < 20; ++i) counts.add(7, BlockCounts::kAssigned);  // the counter saturates
  counts.add(3, BlockCounts::kAssigned + BlockCounts::kLeftover);
  BOOST_TEST(counts.visits().first == kBlocks);
  BOOST_TEST(counts.visits().extra == 21U);
}

// After a partition, the deltas of the other side may arrive long after their epochs were evicted.
BOOST_AUTO_TEST_CASE(visits_in_evicted_epochs_fill_the_missed_blocks_and_then_are_extra) {
  BlockCounts counts(kBlocks);
  for (std::uint64_t epoch = 0; epoch < 30; ++epoch) add_epoch(counts, epoch);
  add_epoch(counts, 99);
  counts.advance_to(99);
  BOOST_TEST_REQUIRE(!counts.has_epoch(50));
  for (std::uint64_t epoch = 0; epoch < 99; ++epoch) add_epoch(counts, epoch);
  for (const BlockCounts& each : {counts, checked_decode<BlockCounts>(encode(counts))}) {
    BOOST_TEST(each.visits().first == 100 * kBlocks);
    BOOST_TEST(each.visits().extra == 30 * kBlocks);
  }
}

BOOST_AUTO_TEST_CASE(unreachable_block_indices_are_ignored) {
  BlockCounts counts(kBlocks);
  counts.add(~std::uint64_t{0}, 1);
  counts.add(kBlocks * 1'000'000, 1);
  add_epoch(counts, 0);
  counts.close_before(1);
  BOOST_TEST(counts.closed_epochs() == 1U);
  BOOST_TEST(counts.missed_blocks() == 0U);
  BlockCounts none;
  none.add(5, 1);
  none.close_before(3);
  BOOST_TEST(none.closed_epochs() == 0U);
}

BOOST_AUTO_TEST_CASE(block_counts_round_trip_and_malformed_input_is_rejected) {
  BlockCounts counts(kBlocks);
  for (std::uint64_t epoch = 2; epoch < 30; ++epoch) {
    add_epoch(counts, epoch, epoch);
    counts.close_before(epoch);
  }
  counts.add(29 * kBlocks, 3);
  auto copy = checked_decode<BlockCounts>(encode(counts));
  for (BlockCounts* each : {&counts, &copy}) each->close_before(30);
  BOOST_TEST(copy.closed_epochs() == 30U);
  BOOST_TEST(copy.missed_blocks() == counts.missed_blocks());
  BOOST_TEST(copy.repeated_blocks() == counts.repeated_blocks());
  BOOST_TEST(copy.repeated_blocks() == 1U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
