#include "sgd/data/text_files.hpp"

#include <boost/test/unit_test.hpp>
#include <random>
#include <string>
#include <vector>

#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/lazy_rows.hpp"
#include "sgd/data/source.hpp"
#include "tests/sgd/data/datasets.hpp"
#include "tests/sgd/data/files.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(text_files)

/// Rows of all kinds, among comments and empty lines.
std::string odd_text(unsigned seed, int lines) {
  std::mt19937 random(seed);
  std::string text;
  for (int i = 0; i < lines; ++i) {
    switch (random() % 12) {
      case 0:
        text += "\n";
        continue;
      case 1:
        text += "# comment 5:7\n";
        continue;
      case 2:
        text += "3,17 ";
        break;
      case 3:
        break;  // no label
      default:
        text += random() % 2 == 0 ? "+1 " : "-1 ";
    }
    std::uint32_t id = 0;
    for (auto k = random() % 30 + 1; k > 0; --k) {
      id += static_cast<std::uint32_t>(random() % 1000) + 1;
      text += std::to_string(id) + ":" + std::to_string(random() % 1000) + "e-3 ";
    }
    text += random() % 5 == 0 ? "# 1:1\r\n" : "\n";
  }
  return text;
}

BOOST_AUTO_TEST_CASE(text_in_blocks_is_the_same_data_set_as_the_whole) {
  const TemporaryDirectory directory;
  for (const unsigned seed : {1U, 2U, 3U}) {
    const std::string text = odd_text(seed, 400);
    const Dataset expected = parse_valid(text);
    for (const std::size_t block_bytes : {1U, 100U, 3000U, 1'000'000U}) {
      for (const unsigned threads : {1U, 2U, 5U}) {
        const auto dataset = parse_in_blocks(directory, text, block_bytes, threads);
        BOOST_TEST_REQUIRE(dataset.has_value());
        BOOST_TEST(equal_contents(*dataset, expected));
        for (std::size_t row = 0; row < expected.row_count(); ++row) {
          BOOST_TEST_REQUIRE(dataset->lines.line_of(row) == expected.lines.line_of(row));
        }
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(first_fault_is_the_same_in_blocks_as_in_the_whole) {
  const TemporaryDirectory directory;
  std::mt19937 random(9);
  for (int round = 0; round < 20; ++round) {
    std::string text = odd_text(40U + static_cast<unsigned>(round), 200);
    for (int faults = 0; faults < 3; ++faults) {
      text.insert(text.find('\n', random() % (text.size() - 100)) + 1, "+1 1:2 7:x\n");
    }
    const auto expected = parse(text);
    BOOST_TEST_REQUIRE(!expected.has_value());
    for (const std::size_t block_bytes : {1U, 500U, 1'000'000U}) {
      for (const unsigned threads : {1U, 4U}) {
        const auto dataset = parse_in_blocks(directory, gzip(text), block_bytes, threads);
        BOOST_TEST_REQUIRE(!dataset.has_value());
        BOOST_TEST(dataset.error().message() == expected.error().message());
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(damaged_packed_data_are_the_reason_and_not_the_bad_line_that_they_give) {
  const TemporaryDirectory directory;
  const std::string text = odd_text(7, 300);
  for (const char* first : {"", "x\n"}) {  // with and without a line that is bad all the same
    std::string packed = gzip(first + text);
    const auto cut = parse_in_blocks(directory, packed.substr(0, packed.size() - 9), 200, 3);
    BOOST_TEST_REQUIRE(!cut.has_value());
    BOOST_TEST(cut.error().message().starts_with("train.svm: the gzip data end early"));
    packed[packed.size() - 6] ^= 1;  // of the checksum
    const auto damaged = parse_in_blocks(directory, packed, 200, 3);
    BOOST_TEST_REQUIRE(!damaged.has_value());
    BOOST_TEST(damaged.error().message().starts_with("train.svm: the gzip data are corrupt"));
  }
}

BOOST_AUTO_TEST_CASE(text_without_rows_is_refused_in_every_form) {
  const TemporaryDirectory directory;
  for (const char* text : {"", "\n\n", "# nothing\n"}) {
    for (const std::string& bytes : {std::string(text), gzip(text), bzip2(text), zstd(text)}) {
      const auto dataset =
          load_data(*parse_data_source(directory.write("f", bytes)), DataPart::kTest, 2);
      BOOST_TEST_REQUIRE(!dataset.has_value());
      BOOST_TEST(dataset.error().reason == "no rows; expected svmlight text");
    }
  }
}

BOOST_AUTO_TEST_CASE(files_of_every_form_are_the_same_data_set) {
  const TemporaryDirectory directory;
  std::string text;
  for (int i = 0; i < 12; ++i) text += odd_text(11, 2000);  // several blocks of the usual size
  const Dataset expected = parse_valid(text);
  const std::size_t middle = text.find('\n', text.size() / 2) - 3;  // members end anywhere
  const std::string first = text.substr(0, middle);
  const std::string second = text.substr(middle);
  for (const std::string& path :
       {directory.write("plain.svm", text), directory.write("plain-called.gz", text),
        directory.write("one.svm.gz", gzip(text)), directory.write("one.svm.bz2", bzip2(text)),
        directory.write("one.svm.zst", zstd(text)),
        directory.write("name-says-nothing", gzip(text)),
        directory.write("two.gz", gzip(first) + gzip(second)),
        directory.write("two.bz2", bzip2(first) + bzip2(second)),
        directory.write("two.zst", zstd(first) + zstd(second))}) {
    LoadProgress progress;
    const auto dataset = load_data(*parse_data_source(path), DataPart::kTest, 2, &progress);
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
