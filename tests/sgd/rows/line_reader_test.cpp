#include "sgd/rows/io/line_reader.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/test/unit_test.hpp>
#include <cstddef>
#include <expected>
#include <random>
#include <thread>
#include <utility>

#include "sgd/input/data_source.hpp"
#include "sgd/input/formats/svmlight_source.hpp"
#include "sgd/rows/training/training_rows.hpp"
#include "tests/sgd/rows/datasets.hpp"
#include "tests/sgd/rows/files.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::sgd {
namespace {

BOOST_FIXTURE_TEST_SUITE(line_reader, Files)

constexpr std::size_t kMagicBytes = 4;

struct Compressor {
  const char* kind;
  std::function<std::string(std::string_view)> compress;
  std::size_t header;  ///< leading bytes that no checksum covers
};

const std::array<Compressor, 4> kCompressors = {
    Compressor{"gzip", gzip, 10}, Compressor{"bzip2", bzip2, 0}, Compressor{"xz", xz, 0},
    Compressor{"zstd", zstd, 0}};

/// Writes `bytes` to a file and returns all chunks that LineReader reads from it.
Result<std::vector<TextBuffer>> read_chunks(std::string_view bytes, std::size_t chunk_bytes) {
  const Files files;
  LineReader stream({files.write_file("f", bytes), 0, bytes.size()}, chunk_bytes);
  std::vector<TextBuffer> chunks;
  while (auto chunk = stream.next()) chunks.push_back(std::move(*chunk));
  if (!stream.status()) return file_error("f", stream.status().error().reason);
  return chunks;
}

Result<std::string> read_text(std::string_view bytes) {
  auto chunks = read_chunks(bytes, LineReader::kChunkBytes);
  if (!chunks) return std::unexpected(chunks.error());
  std::string text;
  for (const TextBuffer& chunk : *chunks) text += chunk.view();
  return text;
}

BOOST_AUTO_TEST_CASE(chunks_are_whole_lines_and_concatenate_to_the_text) {
  std::mt19937 random(3);
  for (int round = 0; round < 60; ++round) {
    std::string text;
    for (auto lines = random() % 40; lines > 0; --lines) {
      text += std::string(random() % (lines % 7 == 0 ? 300 : 20), 'x') + "\n";
    }
    if (round % 3 == 0) text += "no line end";
    for (const std::size_t chunk_bytes : {1U, 5U, 64U, 5000U}) {
      for (const std::string& bytes : {text, gzip(text), bzip2(text), xz(text), zstd(text)}) {
        const auto chunks = read_chunks(bytes, chunk_bytes);
        BOOST_TEST_REQUIRE(chunks.has_value());
        std::string joined;
        for (const TextBuffer& chunk : *chunks) {
          BOOST_TEST_REQUIRE((joined.empty() || joined.ends_with('\n')));
          BOOST_TEST_REQUIRE(!chunk.view().empty());
          const char* const end = chunk.view().data() + chunk.size();
          BOOST_TEST_REQUIRE(std::string(end, kTextPadding) == std::string(kTextPadding, '\0'));
          joined += chunk.view();
        }
        BOOST_TEST_REQUIRE((joined == text));
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(the_limit_applies_to_each_line_and_not_to_a_file_of_carriage_returns) {
  const std::string longest(LineReader::kMaxLineBytes, 'x');
  BOOST_TEST(read_text("a\n" + longest + "\nb\n").has_value());
  BOOST_TEST(read_text("a\r" + longest.substr(1) + "\rb\r").has_value());
  BOOST_TEST(read_text("a\n" + longest + "x\nb\n").error().reason.contains("limit of 64 MiB"));
}

BOOST_AUTO_TEST_CASE(only_a_leading_byte_order_mark_is_dropped) {
  const std::string mark = "\xef\xbb\xbf";
  for (const std::size_t chunk_bytes : {1U, 4U, 1000U}) {
    const auto chunks = read_chunks(mark + "a\n" + mark + "b\n", chunk_bytes);
    std::string joined;
    for (const TextBuffer& chunk : *chunks) joined += chunk.view();
    BOOST_TEST(joined == "a\n" + mark + "b\n");
  }
  BOOST_TEST(*read_text(mark) == "");
  BOOST_TEST(*read_text("\xef\xbb") == "\xef\xbb");
}

BOOST_AUTO_TEST_CASE(concatenated_members_form_one_text) {
  const std::string big(3'000'000, 'b');
  for (const Compressor& compressor : kCompressors) {
    const auto text = read_text(compressor.compress("one\ntw") + compressor.compress("") +
                                compressor.compress(big) + compressor.compress("o\n"));
    BOOST_TEST_REQUIRE(text.has_value(), compressor.kind);
    BOOST_TEST((*text == "one\ntw" + big + "o\n"), compressor.kind);
  }
}

BOOST_AUTO_TEST_CASE(skippable_frames_of_zstd_hold_no_text) {
  const std::string skippable("\x53\x2a\x4d\x18\x03\0\0\0abc", 11);
  BOOST_TEST(*read_text(skippable + zstd("x\n") + skippable + zstd("y\n")) == "x\ny\n");
}

BOOST_AUTO_TEST_CASE(xz_stream_that_needs_too_much_memory_is_refused) {
  // The headers that `xz --lzma2=dict=1GiB` writes.
  const std::string headers(
      "\xfd\x37\x7a\x58\x5a\x00\x00\x04\xe6\xd6\xb4\x46\x02\x00\x21\x01\x24\x00\x00\x00\x5e\x1f\xc7"
      "\xf9",
      24);
  BOOST_TEST(read_text(headers).error().reason ==
             "the xz data needs 1025 MiB of memory, but the limit is 256 MiB; decompress it first: "
             "xz -dk FILE");
}

BOOST_AUTO_TEST_CASE(only_zero_padding_may_follow_the_last_member) {
  for (const Compressor& compressor : kCompressors) {
    const std::string compressed = compressor.compress("x\n");
    for (const std::size_t zeros : {1U, 3U, 700U, 600'000U}) {
      BOOST_TEST((read_text(compressed + std::string(zeros, '\0')) == "x\n"), compressor.kind);
    }
    const std::string place = "f: byte " + std::to_string(compressed.size() + 1) +
                              " is the start of unexpected data after the last";
    for (const std::string rest : {"garbage", "+1 1:1\n", "x"}) {
      const auto text = read_text(compressed + rest);
      BOOST_TEST_REQUIRE(!text.has_value(), compressor.kind);
      BOOST_TEST(text.error().message().starts_with(place), text.error().message());
    }
    for (const std::size_t zeros : {3U, 4U, 300'000U}) {
      const bool is_valid = compressor.kind == std::string_view("xz") && zeros % 4 == 0;
      BOOST_TEST(
          read_text(compressed + std::string(zeros, '\0') + compressed).has_value() == is_valid,
          compressor.kind);
      BOOST_TEST(!read_text(compressed + std::string(zeros, '\0') + "x"), compressor.kind);
    }
  }
}

BOOST_AUTO_TEST_CASE(truncated_compressed_data_is_reported) {
  for (const Compressor& compressor : kCompressors) {
    const std::string first = compressor.compress("+1 1:0.5 2:0.25\n");
    const std::string compressed = first + compressor.compress("-1 3:1\n");
    for (std::size_t size = kMagicBytes; size < compressed.size(); ++size) {
      const auto text = read_text(std::string_view(compressed).substr(0, size));
      // A cut exactly between the two members leaves a valid file.
      BOOST_TEST(text.has_value() == (size == first.size()), compressor.kind << " " << size);
      if (text || (size > first.size() && size < first.size() + kMagicBytes)) continue;
      const std::string expected =
          "f: the " + std::string(compressor.kind) + " data is truncated after ";
      BOOST_TEST(text.error().message().starts_with(expected), text.error().message());
    }
  }
}

BOOST_AUTO_TEST_CASE(corrupt_compressed_data_never_gives_different_text) {
  std::string contents;
  for (int i = 0; i < 60; ++i) contents += "+1 " + std::to_string(i * i + 1) + ":0.25\n";
  std::mt19937 random(5);
  for (const Compressor& compressor : kCompressors) {
    const std::string compressed = compressor.compress(contents);
    std::size_t rejected = 0;
    for (std::size_t at = std::max(compressor.header, kMagicBytes); at < compressed.size(); ++at) {
      std::string corrupted = compressed;
      corrupted[at] = static_cast<char>(corrupted[at] ^ static_cast<char>(1U << (random() % 8)));
      const auto text = read_text(corrupted);
      // Flipping a padding bit at the end of a compressed block is harmless.
      if (text) BOOST_TEST((*text == contents), compressor.kind << " " << at);
      rejected += text ? 0U : 1U;
    }
    BOOST_TEST(rejected >= compressed.size() - 20, compressor.kind);
  }
}

BOOST_AUTO_TEST_CASE(pipe_that_gives_a_byte_at_a_time_is_read_to_its_end) {
  const std::string text = "+1 1:0.5\n-1 2:0.25\n+1 3:1\n";
  for (const std::string& bytes : {text, gzip(text), bzip2(text), xz(text), zstd(text)}) {
    const std::string path = temp_path("pipe");
    BOOST_TEST_REQUIRE(mkfifo(path.c_str(), 0600) == 0);
    const std::jthread writer([&] {
      const int descriptor = open(path.c_str(), O_WRONLY);
      for (const char byte : bytes) {
        if (write(descriptor, &byte, 1) != 1) break;
      }
      close(descriptor);
    });
    BOOST_TEST(read_decompressed(path).value().view() == text);
    unlink(path.c_str());
  }
}

BOOST_AUTO_TEST_CASE(file_truncated_during_reading_is_an_error) {
  const std::string path = write_file("f", std::string(3 * InputFile::kBufferBytes, '\n'));
  LineReader reader({path, 0, regular_file_size(path)}, 1000);
  BOOST_TEST_REQUIRE(reader.next().has_value());
  BOOST_TEST_REQUIRE(truncate(path.c_str(), InputFile::kBufferBytes) == 0);
  while (reader.next()) continue;
  BOOST_TEST((reader.status() == file_error(path, "was truncated while it was being read")));
}

BOOST_AUTO_TEST_CASE(decompression_error_takes_precedence_over_a_parse_error) {
  const std::string text = write_all(synthetic_rows(1000));
  for (const char* first : {"", "x\n"}) {  // with and without a real syntax error
    std::string compressed = gzip(first + text);
    BOOST_TEST(error_message(parse_file(*this, compressed.substr(0, compressed.size() - 9), 3))
                   .starts_with("train.svm: the gzip data is truncated"));
    compressed[compressed.size() - 6] ^= 1;  // corrupts the checksum
    BOOST_TEST(error_message(parse_file(*this, compressed, 3))
                   .starts_with("train.svm: the gzip data is corrupt"));
  }
}

BOOST_AUTO_TEST_CASE(plain_and_compressed_files_give_the_same_dataset, *expensive()) {
  const std::string text = write_all(synthetic_rows(4000));  // several chunks of the default size
  const RowBatch expected = parse_valid(text);
  for (const std::string& path :
       {write_file("plain.gz", text), write_file("a", gzip(text)), write_file("b", bzip2(text)),
        write_file("c", zstd(text)), write_file("d", xz(text))}) {
    ProgressMeter progress;
    const auto dataset = load(path, 2, &progress);
    BOOST_TEST_REQUIRE(dataset.has_value(), path);
    BOOST_TEST(equal_contents(*dataset, expected), path);
    BOOST_TEST(dataset->name == path);
    BOOST_TEST(progress.read().rows == expected.row_count(), path);
    BOOST_TEST(progress.read().done == progress.read().total, path);
  }
}

std::vector<double> read_labels(const std::vector<TextSegment>& segments) {
  std::vector<double> labels;
  for (const TextSegment& segment : segments) {
    for (LineReader reader(segment); const auto text = reader.next();) {
      std::ranges::copy(valid(parse_svmlight_lines(*text, "f")).label, std::back_inserter(labels));
    }
  }
  return labels;
}

BOOST_AUTO_TEST_CASE(each_line_is_in_one_segment_wherever_the_text_is_cut) {
  const std::string text = "11 1:1\r\n\n# 9\n22 2:1\n33";
  const std::string file = write_file("t", text);
  for (std::size_t cut = 0; cut + 3 <= text.size(); ++cut) {
    BOOST_TEST(
        (read_labels({{file, 0, cut}, {file, cut, 3}, {file, cut + 3, text.size() - cut - 3}}) ==
         std::vector<double>{11, 22, 33}),
        cut);
  }
}

BOOST_AUTO_TEST_CASE(only_uncompressed_files_are_split_into_segments) {
  std::string line = "1";
  for (int id = 1; line.size() < 300'000; ++id) line += " " + std::to_string(id) + ":1";
  const auto segments = list_text_segments(
      {write_file("a", line + "\n2 1:1\n"), write_file("b", ""), write_file("c", gzip(line))},
      /*is_divided=*/true);
  BOOST_TEST(segments.size() == 5U + 2U);
  BOOST_TEST(segments.back().bytes > segments.front().bytes);
  BOOST_TEST((read_labels(segments) == std::vector<double>{1, 2, 1}));
}

BOOST_AUTO_TEST_CASE(cancelled_load_is_not_corruption_and_can_be_retried) {
  const auto make = [&](std::size_t, const CancelCheck& is_cancelled) -> Result<TrainingRows> {
    auto batches = read_batches(write_file("t", "1 1:1\n"), {.is_cancelled = is_cancelled});
    if (!batches) return std::unexpected(batches.error());
    return prepare_training(std::move(*batches)).rows;
  };
  const TrainingRows rows({}, std::vector<std::uint64_t>{1}, 1, make, {});
  BOOST_TEST(!rows.load(0, [] { return true; }));
  BOOST_TEST(!rows.is_loaded(0));
  BOOST_TEST(rows.load(0, {})->rows->nonzero_count() == 1U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
