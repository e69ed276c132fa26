#include "sgd/input/table/stats/row_evidence.hpp"

#include <array>
#include <boost/test/unit_test.hpp>
#include <memory>
#include <numeric>
#include <string>

#include "sgd/input/table/table_source.hpp"
#include "tests/sgd/input/table/tables.hpp"

namespace hogwild::sgd {

BOOST_FIXTURE_TEST_SUITE(row_evidence, Tables)

namespace {

/// Returns the statistics of one row with this `label`.
TableStats count_label(const std::string& label) {
  TableStats stats{.rows = 1};
  stats.labels[label].count = 1;
  return stats;
}

/// Reads all segments of `source`, and returns their evidence.
RowEvidence read_evidence(Source& source) {
  std::vector<std::uint32_t> segments(source.segment_bytes().size());
  std::iota(segments.begin(), segments.end(), 0U);
  RowStore store;
  BOOST_TEST_REQUIRE(read_segments(source, segments, store, {}).has_value());
  return *source.collect_evidence(segments);
}

}  // namespace

BOOST_AUTO_TEST_CASE(labels_keep_the_order_of_the_input_however_the_segments_are_divided) {
  SegmentEvidence segments;
  for (std::size_t index = 0; const char* label : {"ham", "Spam", "spam", "Spam"}) {
    segments.add(index++, count_label(label));
  }
  const auto collect = [&](std::array<std::uint32_t, 2> indices) {
    return std::make_shared<const RowEvidence>(segments.collect(indices));
  };

  const SharedEvidence all = merge_evidence({collect({1, 3}), nullptr, collect({0, 2})});
  const LabelOccurrences& labels = all->stats.labels;
  BOOST_TEST(all->stats.rows == 4U);
  BOOST_TEST(labels.at("Spam").count == 2U);
  BOOST_TEST(labels.at("ham").rank < labels.at("Spam").rank);
  BOOST_TEST(labels.at("Spam").rank < labels.at("spam").rank);
}

BOOST_AUTO_TEST_CASE(a_node_starts_over_if_the_rounds_do_not_continue_those_it_has_seen) {
  const std::string path = write_file("a.csv", "x,label\n1,no\n2,yes\n3,no\n4,yes\n");
  const auto source = valid(open_table(path, InputFormat::kTable, {.is_divided = true}));
  const RowEvidence own = read_evidence(*source);
  RowEvidence with_late_class = own;
  with_late_class.stats.merge(count_label("maybe"));

  const EvidenceRounds correcting = add_round({}, with_late_class);
  BOOST_TEST(!valid(source->review(correcting)));
  BOOST_TEST(source->findings().recipe->classes.size() == 3U);
  BOOST_TEST(valid(source->review(add_round(correcting, with_late_class))));
  BOOST_TEST(!source->findings().is_recipe_provisional);

  BOOST_TEST(!valid(source->review(add_round({}, own))));
  BOOST_TEST(source->findings().recipe->classes.size() == 2U);
  BOOST_TEST(!source->findings().is_recipe_provisional);

  BOOST_TEST(!valid(source->review({})));
  BOOST_TEST(source->findings().is_recipe_provisional);
}

BOOST_AUTO_TEST_CASE(evidence_of_other_columns_is_an_error) {
  const std::string path = write_file("a.csv", "x,label\n1,no\n2,yes\n3,no\n4,yes\n");
  const auto source = valid(open_table(path, InputFormat::kTable, {.is_divided = true}));
  BOOST_TEST(!source->review(add_round({}, {.stats = count_label("no")})).has_value());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
