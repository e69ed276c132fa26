#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/evp.h>

#include <array>
#include <boost/test/unit_test.hpp>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/data_source.hpp"
#include "sgd/input/formats/svmlight.hpp"
#include "tests/sgd/input/table/tables.hpp"
#include "tests/sgd/rows/datasets.hpp"
#include "tests/sgd/rows/files.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::sgd {
namespace {

BOOST_FIXTURE_TEST_SUITE(loading, Files)

BOOST_AUTO_TEST_CASE(paths_and_standard_input_default_to_svmlight) {
  for (const char* path : {"-", "train.svm", "/data/a b?c=d", "./synth:rcv1", "synth"}) {
    const auto source = parse_data_source(path);
    BOOST_TEST((source->kind == DataSource::Kind::kSvmlight && source->path == path), path);
  }
}

BOOST_AUTO_TEST_CASE(file_extension_selects_the_format_unless_overridden) {
  const auto detect = [](std::string_view text, std::optional<InputFormat> format = {}) {
    return parse_data_source(text, format)->format;
  };
  for (const char* path :
       {"a.csv", "dir.x/a.tsv", "a.csv.gz", "a.tsv.bz2", "a.csv.xz", "a.csv.zst"}) {
    BOOST_TEST((detect(path) == InputFormat::kTable), path);
  }
  for (const char* path : {"-", "a.svm", "a.txt", "a.csv/b", "csv", "a.gz"}) {
    BOOST_TEST(!detect(path).has_value(), path);
  }
  BOOST_TEST((detect("a.svm", InputFormat::kTable) == InputFormat::kTable));
  BOOST_TEST((detect("a.csv", InputFormat::kText) == InputFormat::kText));
}

BOOST_AUTO_TEST_CASE(settings_are_optional_and_in_any_order) {
  const std::pair<const char*, const char*> names[] = {
      {"synth:rcv1", "synth:rcv1?n=23149&seed=1&part=test"},
      {"synth:rcv1?", "synth:rcv1?n=23149&seed=1&part=test"},
      {"synth:rcv1?part=train", "synth:rcv1?n=200000&seed=1&part=train"},
      {"synth:rcv1?seed=18446744073709551615&n=100000000",
       "synth:rcv1?n=100000000&seed=18446744073709551615&part=test"},
      {"lyrl2004:/data/rcv1", "lyrl2004:/data/rcv1?part=test"},
      {"lyrl2004:a?b/c?part=train&topic=CCAT", "lyrl2004:a?b/c?topic=CCAT&part=train"}};
  for (const auto& [text, name] : names) {
    BOOST_TEST(parse_data_source(text, {}, DataSplit::kTest).value().name() == name);
  }
  BOOST_TEST(parse_data_source(std::string_view("a\0b", 3)).error().ends_with("a zero byte"));
}

BOOST_AUTO_TEST_CASE(files_of_a_directory_or_glob_are_concatenated) {
  write_file("part-1", "+1 1:1\n# none\n-1 2:1\n# the last line\n");
  write_file("part-2", gzip("-1 3:1"));
  write_file("part-2.weight", "2\n");
  write_file("part-3", "");  // as Spark writes it
  write_file("part-4", "+1 9:1\n");
  write_file("_SUCCESS", "");
  write_file(".hidden", "?");
  const RowBatch expected = parse_valid("+1 1:1\n-1 2:1\n-1 3:1\n+1 9:1\n");
  for (const char* name : {".", "part-*"}) {
    const auto all = load(temp_path(name));
    BOOST_TEST_REQUIRE(all.has_value(), name);
    BOOST_TEST(equal_rows(all->rows, expected.rows), name);
    BOOST_TEST((all->weight == RowVector<float>{1, 1, 2, 1}), name);
  }
  BOOST_TEST(load(temp_path("no-*")).error().message().starts_with(temp_path("no-*")));
  BOOST_TEST(load(temp_path("part-3")).error().reason.starts_with("no rows"));

  // An error names the right file and line, whether it is found during or after parsing.
  write_file("part-5", "# none\n+1 9:x\n");
  BOOST_TEST(
      load(temp_path("part-?")).error().message().starts_with(temp_path("part-5") + ":2:6: "));
  write_file("part-5", "# none\n 9:1\n");
  const std::string place = temp_path("part-5") + ":2:1: the row has no label";
  BOOST_TEST(
      summarize_rows(RowSelection(valid(read_batches(temp_path("part-?")))), LabelKind::kClasses, 1)
          .error()
          .message()
          .starts_with(place));
}

BOOST_AUTO_TEST_CASE(concurrently_read_compressed_files_keep_row_order_and_first_error) {
  std::string all;
  for (int file = 0; file < 8; ++file) {
    std::string text;  // the first file takes longest
    for (int row = 0; row < (file == 0 ? 20'000 : file - 1); ++row) {
      text += std::to_string(file) + " 1:1\n";
    }
    write_file(std::to_string(file), gzip(text));
    all += text;
  }
  const auto load_with = [&](std::uint64_t memory) {
    return read_batches(temp_path("."), {4},
                        {.memory_bytes = memory, .create_file = create_anonymous_file});
  };
  for (const std::uint64_t memory : {0U, 1U << 30U}) {
    BOOST_TEST(compute_fingerprint(load_with(memory).value(), 2) == fingerprint(parse_valid(all)));
  }
  write_file("0", gzip(all + "x\n"));
  write_file("2", gzip("y\n"));
  BOOST_TEST(load_with(0).error().file.ends_with("/0"));
}

BOOST_AUTO_TEST_CASE(fingerprint_is_stable) {
  // Nodes compare the fingerprint, so changing it breaks compatibility.
  BOOST_TEST(fingerprint(parse_valid("+1 1:0.5 7:-2\n-1 2:1\n")) == 5733359089833367081U);
}

BOOST_AUTO_TEST_CASE(any_difference_changes_the_fingerprint) {
  std::set<std::uint64_t> seen;
  const char* const texts[] = {
      "+1 1:0.5 7:-2\n-1 2:1\n",  "-1 2:1\n+1 1:0.5 7:-2\n",          // order of rows
      "-1 1:0.5 7:-2\n-1 2:1\n",  "+1 1:0.5 8:-2\n-1 2:1\n",          // a label, an id
      "+1 1:0.5 7:-3\n-1 2:1\n",  "+1 1:0.5000001 7:-2\n-1 2:1\n",    // values
      "+1 1:0.5\n-1 2:1\n",       "+1 1:0.5 7:-2\n-1\n",              // fewer entries
      "+1 1:0.5 7:-2\n",          "+1 1:0.5 7:-2\n-1 2:1\n-1 2:1\n",  // other numbers of rows
      " 1:0.5 7:-2\n-1 2:1\n",    "0 1:0.5 7:-2\n-1 2:1\n",           // no label is not label 0
      "1,2 1:0.5 7:-2\n-1 2:1\n", "+1 1:-2 7:0.5\n-1 2:1\n",          // values swapped
      "+1\n-1 2:1 1:0.5 7:-2\n",                                      // entries in another row
  };
  for (const char* text : texts) {
    BOOST_TEST(seen.insert(fingerprint(parse_valid(text))).second, text);
  }
}

BOOST_AUTO_TEST_CASE(a_listed_zero_does_not_change_the_fingerprint) {
  // Dense rows cannot tell a listed zero from an absent feature.
  BOOST_TEST(fingerprint(parse_valid("+1 1:0.5 7:-2\n-1 2:1 3:0\n")) ==
             fingerprint(parse_valid("+1 1:0.5 7:-2\n-1 2:1\n")));
}

BOOST_AUTO_TEST_CASE(the_segments_of_divided_files_have_the_rows_weights_and_lines_of_the_whole) {
  std::string text;
  std::string weights;
  for (int row = 0; row < 100'000; ++row) {
    text += fmt::format("{} 1:{}\r\n{}", row % 2, row, row % 10 == 0 ? " # none\n\r\n" : "");
    weights += fmt::format("{}\n", row % 7);
  }
  const std::string path = write_file("rows.svm", text);
  write_file("rows.svm.weight", weights);
  const Batches whole = valid(read_batches(path));
  BOOST_TEST(whole.back().weight.back() == static_cast<float>(99'999 % 7));
  for (const std::string& name : {path, write_file("rows.hwd", to_row_file(whole))}) {
    const auto source = valid(open_source(*parse_data_source(name), {.is_divided = true}));
    BOOST_TEST(source->segment_bytes().size() > 10U);
    const Batches divided = valid(read_all_rows(*source, name, RowStore(), {3}));
    BOOST_TEST(compute_fingerprint(divided, 1) == compute_fingerprint(whole, 1));
    BOOST_TEST(divided.back().row_error(divided.back().row_count() - 1, "").error().line ==
               (name == path ? 120'000U : 100'000U));
  }
  write_file("rows.svm", text + "1 1:x\n" + text + "y\n");
  BOOST_TEST(load(path, 3).error().line == 120'001U);
}

BOOST_AUTO_TEST_CASE(all_formats_give_the_same_row_weights) {
  const std::string text = "1 1:1\n-1 2:1\n1 2:0.5 3:1\n";
  const std::string path = write_file("rows.svm", text);
  const auto plain = load(path);
  write_file("rows.svm.weight", "0.5\n 2e0\r\n0");
  const auto weighted = load(path, 3);
  BOOST_TEST_REQUIRE(weighted.has_value());
  BOOST_TEST((weighted->weight == RowVector<float>{0.5F, 2.0F, 0.0F}));
  BOOST_TEST(fingerprint(*weighted) != fingerprint(*plain));
  BOOST_TEST(
      equal_contents(*load(write_file("rows.hwd", to_row_file(to_batches(*weighted)))), *weighted));
  const std::string csv = "label,n,a\n1,0.5,3\n-1,2,4\n1,0,5\n";
  const auto table = load_table(
      write_file("rows.csv", csv),
      {.fitting = {.format = InputFormat::kTable, .columns = {{"n", ColumnKind::kWeight}}}});
  BOOST_TEST((table.value().dataset.weight == weighted->weight));
  write_file("rows.svm.weight", "1\n1\n1\n");
  BOOST_TEST(equal_contents(*load(path), *plain));
}

std::string sha256(std::string_view bytes) {
  std::array<unsigned char, 32> digest{};
  unsigned size = 0;
  EVP_Digest(bytes.data(), bytes.size(), digest.data(), &size, EVP_sha256(), nullptr);
  return fmt::format("{:02x}", fmt::join(digest, ""));
}

BOOST_AUTO_TEST_CASE(first_thousand_synthetic_rows_of_each_split_match_the_published_hashes) {
  BOOST_TEST(sha256(write_all(synthetic_rows(1000))) ==
             "d95985f75c478e9d161629b81d0a25ffc87d1d5ca3601ea54be1c177888d930f");
  BOOST_TEST(sha256(write_all(valid(load("synth:rcv1?n=1000&part=test")))) ==
             "e0ec334fef15f92232efd668a3c3905702cd38f644e26468f16c391391821c6c");
}

BOOST_AUTO_TEST_CASE(synthetic_rows_depend_only_on_seed_and_index_and_round_trip_as_text,
                     *expensive()) {
  const RowBatch one = valid(load("synth:rcv1?n=5000&seed=7", 1));
  BOOST_TEST(equal_contents(one, valid(load("synth:rcv1?n=5000&seed=7", 7))));
  const std::string text = write_all(one);
  BOOST_TEST(equal_contents(parse_valid(text), one));
  BOOST_TEST(text.starts_with(write_all(valid(load("synth:rcv1?n=300&seed=7")))));
  BOOST_TEST(!text.starts_with(write_all(synthetic_rows(1000))));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
