#include <boost/test/unit_test.hpp>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/data/training_rows.hpp"
#include "tests/sgd/data/datasets.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(held_out)

namespace {

/// Rows of one feature each, from `first` on.
std::string rows(std::size_t first, std::size_t last) {
  std::string text;
  for (std::size_t i = first; i < last; ++i) {
    text += (i % 3 == 0 ? "1 " : "-1 ") + std::to_string(i + 1) + ":1\n";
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

BOOST_AUTO_TEST_CASE(about_the_share_is_held_out_and_no_row_is_lost) {
  const Dataset dataset = parse_valid(rows(0, 10'000));
  const SplitData split = hold_out(dataset, 0.1);
  BOOST_TEST(split.test.row_count() > 900U);
  BOOST_TEST(split.test.row_count() < 1100U);
  BOOST_TEST(split.train.row_count() + split.test.row_count() == 10'000U);
  // Each row has a feature of its own: both parts have the rows in order, and none in common.
  std::size_t next_train = 0;
  std::size_t next_test = 0;
  for (std::size_t row = 0; row < dataset.row_count(); ++row) {
    const bool is_test = next_test < split.test.row_count() &&
                         entries(split.test, next_test) == entries(dataset, row);
    const Dataset& part = is_test ? split.test : split.train;
    const std::size_t at = is_test ? next_test++ : next_train++;
    BOOST_TEST_REQUIRE((entries(part, at) == entries(dataset, row)));
    BOOST_TEST_REQUIRE(part.label[at] == dataset.label[row]);
  }
  BOOST_TEST(split.train.fingerprint == parse_valid(write_all(split.train)).fingerprint);
  BOOST_TEST(split.test.feature_count == dataset.feature_count);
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

BOOST_AUTO_TEST_CASE(rows_keep_the_lines_that_they_have_in_the_source) {
  std::string text;
  for (int i = 0; i < 5000; ++i)
    text += i % 3 == 0 ? "# none\n" : "1 " + std::to_string(i) + ":1\n";
  const SplitData split = hold_out(parse_valid(text), 0.3);
  for (const Dataset* part : {&split.train, &split.test}) {
    for (std::size_t row = 0; row < part->row_count(); ++row) {
      BOOST_TEST_REQUIRE(part->lines.line_of(row) == part->rows.features(row)[0] + 2U);
    }
  }
}

BOOST_AUTO_TEST_CASE(rows_keep_all_their_labels) {
  std::string text;
  for (int i = 1; i <= 200; ++i) text += "1,2," + std::to_string(i + 2) + " 1:1\n";
  const SplitData split = hold_out(parse_valid(text), 0.5);
  for (const Dataset* part : {&split.train, &split.test}) {
    BOOST_TEST_REQUIRE(part->row_count() > 0U);
    BOOST_TEST_REQUIRE(part->further_label.size() == 2 * part->row_count());
    for (std::size_t i = 0; i < part->further_label.size(); ++i) {
      BOOST_TEST(part->further_label[i].row == i / 2);
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
