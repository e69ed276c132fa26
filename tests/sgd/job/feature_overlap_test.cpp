#include "sgd/job/feature_overlap.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <memory>
#include <string>

#include "tests/sgd/rows/datasets.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(feature_overlap)

namespace {

/// A run on a shard of two rows, which `data` describes, and on another shard of four rows.
struct TwoShards {
  TwoShards() {
    const DataSummary own = summarize(parse_valid("1 1:3 2:3 3:3 4:3\n-1 1:3 3:3\n"));
    const DataSummary other =
        summarize(parse_valid("1 1:3 3:3 4:3\n-1 1:3 4:3\n1 1:3 4:3\n-1 1:3 5:3\n"));
    spec.settings.is_sharded = true;
    spec.settings.bias = false;
    spec.constants = merge_all({own, other}, spec.settings).value();
    data.summary = std::make_shared<const DataSummary>(own);
  }

  /// Returns the overlap of the feature with the 1-based `number`.
  [[nodiscard]] float measure(std::uint32_t number) const {
    const std::vector<std::uint32_t>& ids = spec.constants.feature_ids;
    const auto index = static_cast<std::size_t>(std::ranges::find(ids, number - 1) - ids.begin());
    return measure_feature_overlap(spec, data).at(index);
  }

  RunSpec spec;
  LocalData data;
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(the_overlap_compares_the_other_rows_with_the_own_rows, TwoShards,
                        *boost::unit_test::tolerance(1e-5F)) {
  BOOST_TEST(measure(1) == 1.0F);   // equally common
  BOOST_TEST(measure(2) == 0.0F);   // only here
  BOOST_TEST(measure(3) == 0.25F);  // in all rows here, and in a quarter of the others
  BOOST_TEST(measure(4) == 1.0F);   // more common elsewhere
  BOOST_TEST(measure(5) == 1.0F);   // only elsewhere
}

BOOST_FIXTURE_TEST_CASE(held_out_rows_of_segments_do_not_change_the_overlap, TwoShards) {
  const float before = measure(3);
  spec.constants.rows = 4;
  spec.constants.segments = {{.rows = 1, .test_rows = 1}, {.rows = 3, .test_rows = 1}};
  BOOST_TEST(measure(3) == before);
}

BOOST_FIXTURE_TEST_CASE(heavy_rows_do_not_hide_that_other_nodes_have_a_feature, TwoShards) {
  const float unweighted = measure(3);
  spec.constants.mean_weight = 0.5;  // The own rows have the weight 1.
  BOOST_TEST(measure(3) == unweighted);
}

BOOST_FIXTURE_TEST_CASE(a_joiner_without_a_summary_keeps_the_full_lookahead, TwoShards) {
  data.summary = nullptr;
  BOOST_TEST(measure_feature_overlap(spec, data).empty());
}

BOOST_FIXTURE_TEST_CASE(a_run_with_an_l1_penalty_keeps_the_full_lookahead, TwoShards) {
  spec.settings.l1 = 1e-3;
  BOOST_TEST(measure_feature_overlap(spec, data).empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
