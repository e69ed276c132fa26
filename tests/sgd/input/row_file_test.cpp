#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/stat.h>

#include <boost/test/unit_test.hpp>
#include <cstdint>
#include <cstring>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/block_hash.hpp"
#include "tests/sgd/rows/datasets.hpp"

namespace hogwild::sgd {

BOOST_FIXTURE_TEST_SUITE(row_file, Files)

namespace {

const char* const kTexts[] = {
    "+1 1:0.5 7:0.25\n-1 2:0.125\n-1\n+1 7:-0.5\n",
    "0 3:0\n1 3:1e-44 4:-7\n1 9:1e30\n",
    "1700000001.25 1:1\n0.1 2:3\n",
    "3,17 1:1\n17 2:1\n 4:0.5\n9,3 1:0.5 2147483647:1\n",
};

std::string convert(std::string_view text, const HashedNames& names = {}) {
  return to_row_file(to_batches(parse_valid(text)), names);
}

/// Returns the error from reading a row file with these bytes, or "accepted".
std::string load_error(const std::string& bytes) {
  const auto rows = load(Files().write_file("f.hwd", bytes));
  return rows ? "accepted" : rows.error().reason;
}

}  // namespace

BOOST_AUTO_TEST_CASE(rows_labels_and_names_round_trip_bit_for_bit) {
  std::vector<std::string> texts(std::begin(kTexts), std::end(kTexts));
  texts.push_back(write_all(synthetic_rows(1000)));
  const HashedNames names{{3, 9}, {0, 2}, {"age\0note:good\0", 14}};
  for (const std::string& text : texts) {
    const std::string path = write_file("known by its first bytes", convert(text, names));
    BOOST_TEST(equal_contents(valid(load(path, 3)), parse_valid(text)));
    BOOST_TEST(valid(load(path)).label.front() == parse_valid(text).label.front());
    BOOST_TEST((to_row_file(valid(read_batches(path)),
                            valid(open_row_file(path))->findings().names) == convert(text, names)));
  }
}

BOOST_AUTO_TEST_CASE(an_image_returns_any_byte_range) {
  const Batches batches = to_batches(synthetic_rows(1000));
  const std::string file = to_row_file(batches);
  const RowFileImage image(batches, {});
  BOOST_TEST(image.file_bytes() == file.size());
  std::mt19937_64 random(5);
  for (int round = 0; round < 100; ++round) {
    const std::size_t offset = random() % (file.size() + 1);
    std::string chunk(random() % (file.size() - offset + 1), '?');
    image.read(offset, std::as_writable_bytes(std::span(chunk)));
    BOOST_TEST_REQUIRE((chunk == file.substr(offset, chunk.size())));
  }
}

BOOST_AUTO_TEST_CASE(encoded_rows_arrive_unchanged_and_serve_only_their_run) {
  for (const std::string& text :
       {std::string(kTexts[0]), std::string(kTexts[3]), write_all(synthetic_rows(1000))}) {
    const TrainingSet set = make_training_set(text);
    std::string bytes;
    RowFileImage(set.rows, set.encoding.labels, 7).write(1, make_string_sink(bytes)).value();
    BOOST_TEST(load_error(bytes).starts_with("has rows that were encoded for another run"));
    const auto source = valid(open_row_file(write_file("f", bytes), false, 7));
    const Encoding identity{
        FeatureIndex::from_features(make_consecutive_features(set.rows.feature_count()).span()),
        set.encoding.labels};
    const TrainingRows rows =
        valid(encode_batches(valid(read_all_rows(*source, "f", RowStore(), {2})), identity,
                             {.is_shuffled = true, .threads = 2}));
    BOOST_TEST((equal_rows(rows.matrix(), set.rows.matrix()) &&
                equal_labels(rows.labels(), set.rows.labels())));
  }
}

BOOST_AUTO_TEST_CASE(every_truncation_and_every_flipped_bit_is_detected) {
  const std::string original =
      convert(kTexts[3], {.features = {3}, .terms = {0}, .joined = {"a\0", 2}});
  BOOST_TEST(load_error(original) == "accepted");
  BOOST_TEST(load_error(original + "x").starts_with("has "));
  for (std::size_t at = 0; at < original.size(); ++at) {
    BOOST_TEST(load_error(original.substr(0, at)) != "accepted", at);
    for (int bit = 0; bit < 8; ++bit) {
      std::string changed = original;
      changed[at] = static_cast<char>(changed[at] ^ (1 << bit));
      BOOST_TEST(load_error(changed) != "accepted", at);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_file_that_is_cut_while_it_is_read_is_an_error) {
  const std::string bytes = to_row_file(to_batches(synthetic_rows(1000)));
  const std::string path = write_file("f.hwd", bytes);
  const auto done =
      valid(open_row_file(path))->read(0, {}, [&](const RowBatch&, const OrderedTicket&) {
        write_file("f.hwd", bytes.substr(0, 70));
        return Result<void>();
      });
  BOOST_TEST(error_message(done).ends_with("truncated"));
}

BOOST_AUTO_TEST_CASE(invalid_contents_are_rejected_even_without_checksums) {
  const std::string original = to_unchecked_row_file(parse_valid("1 1:1 2:2\n-1,3 2:3 4:5\n"));
  const auto with = [&](std::size_t at, auto number) {
    std::string changed = original;
    std::memcpy(changed.data() + at, &number, sizeof number);
    return load_error(changed);
  };
  constexpr std::size_t kLengths = sizeof(RowFileHeader) + sizeof(RowBlockSize) + 8;
  constexpr std::size_t kFeatures = kLengths + 2 * 4;
  constexpr std::size_t kValues = kFeatures + 4 * 4;
  constexpr std::size_t kLabels = kValues + 4 * 4;
  constexpr std::size_t kExtras = kLabels + 2 * 8;
  BOOST_TEST(load_error(original) == "accepted");
  BOOST_TEST(with(8, 8U).starts_with("the row file has version 8; expected version 13; recreate"));
  BOOST_TEST(with(8, 15U).contains("newer version of hogwild; upgrade"));
  BOOST_TEST(with(kLengths, 3U).contains("inconsistent"));
  BOOST_TEST(with(kExtras, 2U).contains("inconsistent"));
  BOOST_TEST(with(kFeatures + 4, 0U) ==
             "row 0, counted from 0: the ids are not strictly ascending");
  BOOST_TEST(with(kFeatures + 12, 0x7fffffffU)
                 .ends_with("feature 2147483647; expected less than 2147483647"));
  BOOST_TEST(with(kValues + 8, NAN) == "row 1, counted from 0: a value is not finite");
  BOOST_TEST(with(kLabels, 1e300).ends_with("the label is infinite"));
  BOOST_TEST(with(kExtras + 4, -1.0F).ends_with("the labels are not distinct numbers"));
}

BOOST_AUTO_TEST_CASE(detection_does_not_open_a_pipe) {
  const std::string path = temp_path("pipe.hwd");
  BOOST_TEST_REQUIRE(mkfifo(path.c_str(), 0600) == 0);
  const int writer = open(path.c_str(), O_RDWR);  // With data, a reader cannot block.
  const std::string bytes = convert(kTexts[3]);
  BOOST_TEST_REQUIRE(::write(writer, bytes.data(), bytes.size()) == std::ssize(bytes));
  const int watcher = inotify_init1(IN_NONBLOCK);
  BOOST_TEST_REQUIRE(inotify_add_watch(watcher, path.c_str(), IN_OPEN) >= 0);
  BOOST_TEST((parse_data_source(path)->kind == DataSource::Kind::kSvmlight));
  char event[sizeof(inotify_event)];
  BOOST_TEST((::read(watcher, event, sizeof event) == -1 && errno == EAGAIN));
  close(watcher);
  close(writer);
}

BOOST_AUTO_TEST_CASE(hashes_are_stable) {
  BOOST_TEST(hash_chunk("hogwild") == 9025019986370365045U);  // a change needs a new file version
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
