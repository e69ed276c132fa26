#include "sgd/job/repeated_work.hpp"

#include <boost/test/unit_test.hpp>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(repeated_work)

namespace {

/// Adds a visit to each of the first `blocks` blocks of the run.
void visit_blocks(BlockCounts& counts, std::uint64_t blocks) {
  for (std::uint64_t index = 0; index < blocks; ++index) counts.add(index, BlockCounts::kAssigned);
}

}  // namespace

BOOST_AUTO_TEST_CASE(many_repeats_also_add_a_fifth_to_the_run) {
  RunSpec spec;
  spec.settings.epochs = 2;
  spec.constants.rows = 100 * 64;
  BlockCounts counts(spec.block_count());
  visit_blocks(counts, 150);
  visit_blocks(counts, 5);
  BOOST_TEST(estimate_repeated_updates(spec, counts, 155 * 64) == 5U * 64U);
  visit_blocks(counts, 120);
  BOOST_TEST(estimate_repeated_updates(spec, counts, 275 * 64) == (125U + 40U) * 64U);
}

BOOST_AUTO_TEST_CASE(with_uneven_blocks_an_epoch_is_complete_with_its_last_block) {
  RunSpec spec;
  spec.settings.epochs = 100;
  spec.settings.is_split = true;
  spec.constants.rows = 200;
  spec.constants.files_id = 1;
  spec.constants.segments = {{.rows = 64}, {.rows = 64}, {.rows = 64}, {.rows = 4}, {.rows = 4}};
  BlockCounts counts(spec.block_count());
  visit_blocks(counts, 3);
  BOOST_TEST(estimate_repeated_updates(spec, counts, 192) == 0U);
  visit_blocks(counts, 3);
  BOOST_TEST(estimate_repeated_updates(spec, counts, 2 * 192) == 192U);
  visit_blocks(counts, 5);
  counts.add(4, BlockCounts::kAssigned);
  BOOST_TEST(estimate_repeated_updates(spec, counts, 2 * 192 + 200 + 4) == 2U * 192U + 4U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
