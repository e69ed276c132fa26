#include "sgd/data/text_segments.hpp"

#include <boost/test/unit_test.hpp>
#include <string>
#include <vector>

#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/lazy_rows.hpp"
#include "tests/sgd/data/files.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(segments_of_text)

std::vector<float> labels_in(const std::vector<TextSegment>& segments) {
  std::vector<float> labels;
  for (const TextSegment& segment : segments) {
    DatasetBuilder builder;
    BOOST_TEST_REQUIRE(feed_segment(segment, builder).has_value());
    const Dataset rows = std::move(builder).finish("f", 1);
    labels.insert(labels.end(), rows.label.begin(), rows.label.end());
  }
  return labels;
}

BOOST_AUTO_TEST_CASE(each_line_is_in_one_segment_wherever_the_text_is_cut) {
  const TemporaryDirectory directory;
  const std::string text = "11 1:1\r\n\n# 9\n22 2:1\n33";
  const std::string file = directory.write("t", text);
  for (std::size_t cut = 0; cut + 3 <= text.size(); ++cut) {
    BOOST_TEST(
        (labels_in({{file, 0, cut}, {file, cut, 3}, {file, cut + 3, text.size() - cut - 3}}) ==
         std::vector<float>{11, 22, 33}),
        cut);
  }
}

BOOST_AUTO_TEST_CASE(plain_files_are_cut_and_packed_ones_are_not) {
  const TemporaryDirectory directory;
  std::string line = "1";
  for (int id = 1; line.size() < 300'000; ++id) line += " " + std::to_string(id) + ":1";
  const auto segments = text_segments({directory.write("a", line + "\n2 1:1\n"),
                                       directory.write("b", ""), directory.write("c", gzip(line))});
  BOOST_TEST(segments.size() == 5U + 1U);
  BOOST_TEST(segments.back().bytes > segments.front().bytes);
  BOOST_TEST((labels_in(segments) == std::vector<float>{1, 2, 1}));
}

BOOST_AUTO_TEST_CASE(reading_that_is_cancelled_is_no_damage_and_can_be_done_again) {
  const TemporaryDirectory directory;
  const auto segments = text_segments({directory.write("t", "1 1:1\n")});
  const auto make = [&](std::size_t i,
                        const IsCancelled& is_cancelled) -> std::expected<TrainingRows, DataError> {
    DatasetBuilder builder;
    if (auto fed = feed_segment(segments[i], builder, is_cancelled); !fed)
      return std::unexpected(fed.error());
    return prepare_training(std::move(builder).finish("t", 1), 1)->rows;
  };
  const LazyRows rows(std::vector<std::uint64_t>{1}, 1, make, {});
  BOOST_TEST(!rows.load(0, [] { return true; }));
  BOOST_TEST(!rows.has(0));
  BOOST_TEST(rows.find(0).rows.nonzero_count() == 1U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
