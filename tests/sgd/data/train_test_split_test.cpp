#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/features/table_loader.hpp"
#include "tests/sgd/data/datasets.hpp"
#include "tests/support/unit_test.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(train_test_split)

namespace {

/// Returns lines [first, last). Line i has labels i and -i and feature i; every third is a comment.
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

/// Splits `dataset`, feeding its batches from several threads and thus out of order.
SplitData hold_out(const Dataset& dataset, double test_fraction) {
  DatasetBuilder train;
  DatasetBuilder test;
  TrainTestSplitter splitter(test_fraction, train, test);
  feed_dataset(dataset, 3, splitter);
  return {.train = std::move(train).finish("f", 1), .test = std::move(test).finish("f", 1)};
}

}  // namespace

BOOST_AUTO_TEST_CASE(split_holds_out_the_fraction_and_preserves_order_labels_and_lines) {
  const Dataset dataset = parse_valid(rows(1, 15'000));
  const SplitData split = hold_out(dataset, 0.1);
  BOOST_TEST((split.test.row_count() > 900 && split.test.row_count() < 1100));
  std::vector<float> all;
  std::ranges::merge(split.train.label, split.test.label, std::back_inserter(all));
  BOOST_TEST((all == dataset.label));
  for (const Dataset* side : {&split.train, &split.test}) {
    std::string expected;
    for (std::size_t row = 0; row < side->row_count(); ++row) {
      expected += rows(side->lines.line_number(row), side->lines.line_number(row) + 1);
    }
    BOOST_TEST(side->fingerprint == parse_valid(expected).fingerprint);
    BOOST_TEST(side->feature_count == dataset.feature_count);
  }
}

BOOST_AUTO_TEST_CASE(split_of_a_row_does_not_depend_on_its_position) {
  const SplitData some = hold_out(parse_valid(rows(500, 1000)), 0.2);
  const SplitData moved = hold_out(parse_valid(rows(500, 1000) + rows(0, 500)), 0.2);
  BOOST_TEST_REQUIRE(some.test.row_count() > 0U);
  for (std::size_t row = 0; row < some.test.row_count(); ++row) {
    BOOST_TEST((entries(moved.test, row) == entries(some.test, row)));
  }
}

BOOST_FIXTURE_TEST_CASE(column_kinds_do_not_change_which_csv_rows_are_held_out, Files) {
  std::string text = "label,a,b\n";
  for (int i = 0; i < 500; ++i) {
    text +=
        std::to_string(i % 2) + "," + std::to_string(i * i) + "," + std::to_string(i % 7) + "\n";
  }
  const DataSource source = parse_data_source(write_file("f.csv", text)).value();
  const auto test_labels = [&source](const RecipeOptions& options) {
    RecipeContext context{.options = options};
    return valid(load_with_holdout(source, 0.2, 2, {.recipe_context = &context})).second.label;
  };
  const auto usual = test_labels({.format = InputFormat::kCsv});
  BOOST_TEST(usual.size() > 60U);
  BOOST_TEST(usual.size() < 140U);
  BOOST_TEST(test_labels({.format = InputFormat::kCsv, .columns = {{"a", ColumnKind::kIgnored}}}) ==
             usual);
  BOOST_TEST(test_labels({.format = InputFormat::kCsv,
                          .columns = {{"b", ColumnKind::kCategorical}}}) == usual);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
