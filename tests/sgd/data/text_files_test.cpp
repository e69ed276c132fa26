#include "sgd/data/text_files.hpp"

#include <boost/test/unit_test.hpp>
#include <cstddef>
#include <expected>
#include <utility>

#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/source.hpp"
#include "sgd/data/training_rows.hpp"
#include "tests/sgd/data/datasets.hpp"
#include "tests/sgd/data/files.hpp"

namespace hogwild::sgd {
namespace {

BOOST_FIXTURE_TEST_SUITE(text_files, Files)

BOOST_AUTO_TEST_CASE(damaged_packed_data_are_the_reason_and_not_the_bad_line_that_they_give) {
  const std::string text = write_all(synthetic_rows(30));
  for (const char* first : {"", "x\n"}) {  // with and without a line that is bad all the same
    std::string packed = gzip(first + text);
    BOOST_TEST(message_of(parse_in_blocks(*this, packed.substr(0, packed.size() - 9), 200, 3))
                   .starts_with("train.svm: the gzip data end early"));
    packed[packed.size() - 6] ^= 1;  // of the checksum
    BOOST_TEST(message_of(parse_in_blocks(*this, packed, 200, 3))
                   .starts_with("train.svm: the gzip data are corrupt"));
  }
}

BOOST_AUTO_TEST_CASE(text_without_rows_is_refused_in_every_form) {
  for (const char* text : {"", "\n\n", "# nothing\n"}) {
    for (const std::string& bytes : {std::string(text), gzip(text), bzip2(text), zstd(text)}) {
      BOOST_TEST(message_of(load(write_file("f", bytes)))
                     .ends_with("/f: no rows; expected svmlight text"));
    }
  }
}

BOOST_AUTO_TEST_CASE(files_of_every_form_are_the_same_data_set) {
  const std::string text = write_all(synthetic_rows(4000));  // several blocks of the usual size
  const Dataset expected = parse_valid(text);
  const std::size_t middle = text.find('\n', text.size() / 2) - 3;  // members end anywhere
  const std::string first = text.substr(0, middle);
  const std::string second = text.substr(middle);
  for (const std::string& path :
       {write_file("plain.svm", text), write_file("plain-called.gz", text),
        write_file("one.svm.gz", gzip(text)), write_file("one.svm.bz2", bzip2(text)),
        write_file("one.svm.zst", zstd(text)), write_file("name-says-nothing", gzip(text)),
        write_file("two.gz", gzip(first) + gzip(second)),
        write_file("two.bz2", bzip2(first) + bzip2(second)),
        write_file("two.zst", zstd(first) + zstd(second))}) {
    LoadProgress progress;
    const auto dataset = load_data(*parse_data_source(path), 2, {&progress});
    BOOST_TEST_REQUIRE(dataset.has_value(), path);
    BOOST_TEST(equal_contents(*dataset, expected), path);
    BOOST_TEST(dataset->name == path);
    BOOST_TEST(progress.rows == expected.row_count(), path);
    BOOST_TEST(progress.bytes == progress.total_bytes, path);
  }
}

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
  const std::string text = "11 1:1\r\n\n# 9\n22 2:1\n33";
  const std::string file = write_file("t", text);
  for (std::size_t cut = 0; cut + 3 <= text.size(); ++cut) {
    BOOST_TEST(
        (labels_in({{file, 0, cut}, {file, cut, 3}, {file, cut + 3, text.size() - cut - 3}}) ==
         std::vector<float>{11, 22, 33}),
        cut);
  }
}

BOOST_AUTO_TEST_CASE(plain_files_are_cut_and_packed_ones_are_not) {
  std::string line = "1";
  for (int id = 1; line.size() < 300'000; ++id) line += " " + std::to_string(id) + ":1";
  const auto segments = text_segments(
      {write_file("a", line + "\n2 1:1\n"), write_file("b", ""), write_file("c", gzip(line))});
  BOOST_TEST(segments.size() == 5U + 1U);
  BOOST_TEST(segments.back().bytes > segments.front().bytes);
  BOOST_TEST((labels_in(segments) == std::vector<float>{1, 2, 1}));
}

BOOST_AUTO_TEST_CASE(reading_that_is_cancelled_is_no_damage_and_can_be_done_again) {
  const auto segments = text_segments({write_file("t", "1 1:1\n")});
  const auto make = [&](std::size_t i, const IsCancelled& is_cancelled) -> Loaded<TrainingRows> {
    DatasetBuilder builder;
    if (auto fed = feed_segment(segments[i], builder, is_cancelled); !fed)
      return std::unexpected(fed.error());
    return prepare_training(std::move(builder).finish("t", 1), 1)->rows;
  };
  const TrainingRows rows({}, std::vector<std::uint64_t>{1}, 1, make, {});
  BOOST_TEST(!rows.load(0, [] { return true; }));
  BOOST_TEST(!rows.has_read(0));
  BOOST_TEST(rows.find(0).rows.nonzero_count() == 1U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
