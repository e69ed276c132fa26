#include <boost/test/unit_test.hpp>
#include <cmath>
#include <cstring>
#include <string>

#include "sgd/data/csr_file.hpp"
#include "sgd/data/dataset_builder.hpp"
#include "tests/fuzz.hpp"
#include "tests/sgd/data/datasets.hpp"
#include "tests/sgd/data/files.hpp"

namespace hogwild::sgd {
namespace {

BOOST_FIXTURE_TEST_SUITE(csr_fuzz, Files)

BOOST_AUTO_TEST_CASE(changed_files_are_refused_or_have_sound_rows) {
  fuzz(3000, [this](FuzzRandom& random) -> std::string {
    std::string text;
    for (auto rows = random.below(12) + 1; rows > 0; --rows) {
      text += random.one_of<const char*>({"1", "-1"});
      std::size_t id = 0;
      for (auto entries = random.below(5); entries > 0; --entries) {
        text += " " + std::to_string(id += random.below(4) + 1) + ":1";
      }
      text += "\n";
    }
    std::string file = csr_of(parse_valid(text));
    if (random.one_in(3)) {
      mutate(random, {"HWR", std::string_view("\0\0\0\0", 4)}, file);
    } else {
      // Numbers that lead astray, at places where numbers are.
      const std::uint64_t number = random.one_of<std::uint64_t>(
          {0, 1, 2, random.below(40), 0x7fffffff, 0xffffffff, 0x7f800000, ~std::uint64_t{0},
           1ULL << 61U, 1ULL << 62U, random.bits()});
      const std::size_t size = random.one_in(2) ? 8 : 4;
      std::memcpy(file.data() + 8 + 4 * random.below((file.size() - 12) / 4), &number, size);
    }
    DatasetBuilder builder;
    const auto fed = feed_csr_file(write_file("f.csr", file), 2, nullptr, builder);
    if (!fed) return fed.error().reason.empty() ? "no reason" : "";
    const Dataset dataset = std::move(builder).finish("f.csr", 1);
    for (std::size_t row = 0; row < dataset.row_count(); ++row) {
      const auto features = dataset.rows.features(row);
      for (std::size_t i = 0; i < features.size(); ++i) {
        if (features[i] >= dataset.feature_count) return "a feature beyond the largest";
        if (i > 0 && features[i] <= features[i - 1]) return "features that do not ascend";
        if (!std::isfinite(dataset.rows.values(row)[i])) return "a value that is not finite";
      }
    }
    return "";
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
