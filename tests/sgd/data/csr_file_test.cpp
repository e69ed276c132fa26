#include "sgd/data/csr_file.hpp"

#include <boost/test/unit_test.hpp>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>
#include <vector>

#include "sgd/data/source.hpp"
#include "tests/sgd/data/caches.hpp"
#include "tests/sgd/data/datasets.hpp"
#include "tests/sgd/data/files.hpp"

namespace hogwild::sgd {
namespace {

BOOST_FIXTURE_TEST_SUITE(csr_file, Files)

constexpr std::size_t kHeaderBytes = 32;

BOOST_AUTO_TEST_CASE(rows_and_fingerprint_are_those_of_the_text) {
  std::string text =
      "+1 1:0.5 3:2\n-1\n3:1 70000:0.25\n";  // a row without features, one without label
  for (int row = 0; row < 10'000; ++row) {
    text += std::to_string(row % 2) + " " + std::to_string(row % 50 + 1) + ":1e-3 99:7\n";
  }
  const Dataset from_text = parse_valid(text);
  for (const char* name : {"rows.csr", "unnamed"}) {
    const std::string path = write_file(name, csr_of(from_text));
    for (const unsigned threads : {1U, 3U}) {
      const auto dataset = load(path, threads);
      BOOST_TEST_REQUIRE(dataset.has_value());
      BOOST_TEST(equal_contents(*dataset, from_text));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_damaged_file_is_refused_with_the_reason) {
  const std::string whole = csr_of(parse_valid("1 1:1 2:2\n-1 2:3 4:5\n"));
  const auto refusal = [&](const std::string& file) {
    const std::string path = write_file("rows.csr", file);
    const auto dataset = load(path);
    return dataset ? "accepted" : dataset.error().message().substr(path.size() + 2);
  };
  const auto with = [&](std::size_t at, auto number) {
    std::string changed = whole;
    std::memcpy(changed.data() + at, &number, sizeof number);
    return refusal(changed);
  };
  constexpr std::size_t kFeatures = kHeaderBytes + 3 * 8;
  constexpr std::size_t kValues = kFeatures + 4 * 4;
  constexpr std::size_t kLabels = kValues + 4 * 4;
  constexpr float kNan = std::numeric_limits<float>::quiet_NaN();
  BOOST_TEST(refusal(whole) == "accepted");
  for (std::size_t size = 1; size < whole.size(); ++size) {
    BOOST_TEST(refusal(whole.substr(0, size)) != "accepted");
  }
  BOOST_TEST(refusal(whole + "x") == "has 97 bytes, which do not fit 2 rows of 4 values in all");
  BOOST_TEST(with(8, ~std::uint64_t{0})
                 .ends_with("do not fit 18446744073709551615 rows of 4 values in all"));
  BOOST_TEST(with(24, std::uint64_t{7}) ==
             "its fourth number is 7; expected 1 for rows with weights, else 0");
  BOOST_TEST(with(kHeaderBytes + 8, std::uint64_t{5}) ==
             "its row offsets do not ascend from 0 to 4");
  BOOST_TEST(with(kFeatures + 4, std::uint32_t{0}) ==
             "row 0, counted from 0: feature 0 after 0; expected ascending features, each once");
  BOOST_TEST(with(kFeatures + 12, std::uint32_t{0x7fffffff}) ==
             "row 1, counted from 0: feature 2147483647; expected less than 2147483647");
  BOOST_TEST(with(kValues + 8, kNan) ==
             "row 1, counted from 0: the value of feature 1 is nan; expected a finite number");
  BOOST_TEST(with(kLabels, std::numeric_limits<float>::infinity()) ==
             "row 0, counted from 0: label inf; expected a finite number, or NaN for none");
}

BOOST_AUTO_TEST_CASE(all_forms_have_the_same_weights) {
  const std::string text = "1 1:1\n-1 2:1\n1 2:0.5 3:1\n";
  const std::string path = write_file("rows.svm", text);
  const auto plain = load(path);
  write_file("rows.svm.weight", "0.5\n 2e0\r\n0");
  const auto weighted = load(path, 3);
  BOOST_TEST_REQUIRE(weighted.has_value());
  BOOST_TEST((weighted->weight == std::vector{0.5F, 2.0F, 0.0F}));
  BOOST_TEST(weighted->fingerprint != plain->fingerprint);
  BOOST_TEST(equal_contents(*load(write_file("rows.csr", csr_of(*weighted))), *weighted));
  BOOST_TEST(equal_contents(*load(write_file("rows.hwd", cache_of(*weighted))), *weighted));
  const std::string csv = "label,n,a\n1,0.5,3\n-1,2,4\n1,0,5\n";
  RawReading raw{.options = RecipeOptions{.columns = {{"n", ColumnKind::kWeight}}}};
  const auto table = load_data(*parse_data_source(write_file("rows.csv", csv)), 1, {.raw = &raw});
  BOOST_TEST((table.value().weight == weighted->weight));
  write_file("rows.svm.weight", "1\n1\n1\n");
  BOOST_TEST(equal_contents(*load(path), *plain));
}

BOOST_AUTO_TEST_CASE(a_file_without_rows_is_refused) {
  const std::string empty = csr_of(Dataset{.rows = SparseRows(0, 0)});
  BOOST_TEST(load(write_file("rows.csr", empty)).error().reason ==
             "no rows; expected at least one");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
