#include <fmt/format.h>

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cstddef>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/recipe.hpp"
#include "tests/sgd/data/datasets.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(held_out)

namespace {

/// Rows `first` to `last` - 1, each with two labels and a feature of its own; some are comments.
std::string rows(std::size_t first, std::size_t last) {
  std::string text;
  for (std::size_t i = first; i < last; ++i) {
    text += i % 3 == 0 ? "# none\n" : fmt::format("{},-{} {}:1\n", i, i, i);
  }
  return text;
}

struct SplitData {
  Dataset train;
  Dataset test;
};

/// The parts come in disorder, from several threads.
SplitData hold_out(const Dataset& dataset, double share) {
  DatasetBuilder train;
  DatasetBuilder test;
  HoldingOut sides(share, train, test);
  feed_dataset(dataset, 3, sides);
  return {.train = std::move(train).finish("f", 1), .test = std::move(test).finish("f", 1)};
}

}  // namespace

BOOST_AUTO_TEST_CASE(about_the_share_is_held_out_and_rows_keep_order_labels_and_lines) {
  const Dataset dataset = parse_valid(rows(1, 15'000));
  const SplitData split = hold_out(dataset, 0.1);
  BOOST_TEST((split.test.row_count() > 900 && split.test.row_count() < 1100));
  std::vector<float> all;
  std::ranges::merge(split.train.label, split.test.label, std::back_inserter(all));
  BOOST_TEST((all == dataset.label));
  for (const Dataset* part : {&split.train, &split.test}) {
    std::string expected;
    for (std::size_t row = 0; row < part->row_count(); ++row) {
      expected += rows(part->lines.line_of(row), part->lines.line_of(row) + 1);
    }
    BOOST_TEST(part->fingerprint == parse_valid(expected).fingerprint);
    BOOST_TEST(part->feature_count == dataset.feature_count);
  }
}

BOOST_AUTO_TEST_CASE(rows_keep_their_side_wherever_they_are) {
  const SplitData some = hold_out(parse_valid(rows(500, 1000)), 0.2);
  const SplitData moved = hold_out(parse_valid(rows(500, 1000) + rows(0, 500)), 0.2);
  BOOST_TEST_REQUIRE(some.test.row_count() > 0U);
  for (std::size_t row = 0; row < some.test.row_count(); ++row) {
    BOOST_TEST((entries(moved.test, row) == entries(some.test, row)));
  }
}

BOOST_AUTO_TEST_CASE(use_of_columns_does_not_change_which_raw_rows_are_held_out) {
  std::string text = "label,a,b\n";
  for (int i = 0; i < 500; ++i) {
    text +=
        std::to_string(i % 2) + "," + std::to_string(i * i) + "," + std::to_string(i % 7) + "\n";
  }
  const auto labels_of_test = [&text](const RecipeOptions& options) {
    std::vector<std::string> notes;
    const auto fitted = fit_recipe(options, Text::copy_of(text), "f", notes);
    DatasetBuilder train;
    DatasetBuilder test;
    HoldingOut sides(0.2, train, test);
    BOOST_TEST(feed_raw(*fitted, Text::copy_of(text), "f", 2, sides).has_value());
    return std::move(test).finish("f", 1).label;
  };
  const auto usual = labels_of_test({.form = RawForm::kCsv});
  BOOST_TEST(usual.size() > 60U);
  BOOST_TEST(usual.size() < 140U);
  BOOST_TEST(labels_of_test({.form = RawForm::kCsv, .columns = {{"a", ColumnKind::kIgnored}}}) ==
             usual);
  BOOST_TEST(labels_of_test(
                 {.form = RawForm::kCsv, .columns = {{"b", ColumnKind::kCategorical}}}) == usual);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
