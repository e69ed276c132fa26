#include "sgd/rows/training/standardization.hpp"

#include <algorithm>
#include <atomic>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <map>
#include <ranges>
#include <string>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "tests/sgd/rows/datasets.hpp"
#include "tests/sgd/rows/files.hpp"

namespace hogwild::sgd {
namespace {

/// Returns rows in which feature 1 is a year, feature 2 is about 1, feature 3 is about a million,
/// and feature 4 is a constant that every tenth row lacks.
RowBatch make_ill_scaled_rows() {
  std::string text;
  for (int row = 0; row < 1'000; ++row) {
    text += row % 2 == 0 ? "1" : "-1";
    text += " 1:" + std::to_string(1'990 + row % 37) + " 2:" + std::to_string((row % 7 - 3) / 2.0) +
            " 3:" + std::to_string((row % 11 - 5) * 200'000);
    text += row % 10 == 0 ? "\n" : " 4:50\n";
  }
  return parse_valid(text);
}

Standardization fit_to_rows(const TrainingSet& set, const StandardizationOptions& options) {
  return fit_standardization(set.columns, options);
}

double feature_mean(const TrainingRows& rows, std::uint32_t feature) {
  double sum = 0;
  for (std::uint64_t row = 0; row < rows.row_count(); ++row) {
    for (std::size_t i = 0; i < rows.features(row).size(); ++i) {
      if (rows.features(row)[i] == feature) sum += static_cast<double>(rows.values(row)[i]);
    }
  }
  return sum / static_cast<double>(rows.row_count());
}

BOOST_AUTO_TEST_SUITE(standardization)

BOOST_AUTO_TEST_CASE(text_features_are_not_standardized) {
  const TrainingSet set = prepare_training(to_batches(synthetic_rows(3'000)));
  BOOST_TEST(!fit_to_rows(set, {}).changes_rows());
}

BOOST_AUTO_TEST_CASE(a_few_frequent_words_are_not_centred) {
  std::string text;
  for (int row = 0; row < 3'000; ++row) {
    text += row % 2 == 0 ? "1" : "-1";
    if (row % 10 != 0) text += " 1:0.2";
    for (int word = 0; word < 24; ++word) {
      text += " " + std::to_string(2 + word * 100 + (row * (word + 7)) % 97) + ":0.2";
    }
    text += "\n";
  }
  BOOST_TEST(!fit_to_rows(make_training_set(text), {}).changes_rows());
}

BOOST_AUTO_TEST_CASE(columns_get_similar_scales) {
  const RowBatch table = make_ill_scaled_rows();
  BOOST_TEST(std::ranges::count(merge_all({summarize(table)}).value().feature_mean, 0.0F) == 4);
  const RunConstants constants = merge_all({summarize(table)}, {.bias = true}).value();
  for (const float root_mean_square : constants.preconditioner) {
    BOOST_TEST((root_mean_square > 0.04F && root_mean_square < 1.4F));
  }
  const TrainingRows rows = valid(encode_for_run(table, constants));
  for (const std::uint32_t feature : {0U, 3U}) {
    BOOST_TEST(std::abs(feature_mean(rows, feature)) < 1e-3);
  }
}

BOOST_AUTO_TEST_CASE(the_columns_of_a_table_are_divided_by_their_spread) {
  std::string text;
  for (int row = 0; row < 1'000; ++row) {
    text += (row % 2 == 0 ? "1 1:" : "-1 1:") + std::to_string(2 + 2 * (row % 4));
    text += row == 8 ? " 2:0.25\n" : "\n";
  }
  const TrainingSet set = make_training_set(text);
  const auto factor = [&](std::uint32_t feature, const StandardizationOptions& options) {
    const Standardization fitted = fit_to_rows(set, options);
    return fitted.factor.at(set.encoding.index.to_index(feature)) / fitted.common_factor;
  };
  const auto tolerance = boost::test_tools::tolerance(1e-6F);
  BOOST_TEST(factor(0, {}) == 1 / std::sqrt(5.0F), tolerance);
  BOOST_TEST(factor(0, {.has_intercept = false}) == 1 / std::sqrt(30.0F), tolerance);
  BOOST_TEST(factor(1, {}) == 4.0F, tolerance);
  BOOST_TEST(factor(1, {.numeric_ids = 1}) == 1.0F);
}

// This happens with word counts: a single value of a million would dominate its row.
BOOST_AUTO_TEST_CASE(a_rare_word_is_scaled_only_if_it_exceeds_the_typical_row_norm) {
  std::string text;
  for (int row = 0; row < 1'000; ++row) {
    text += row % 2 == 0 ? "1 " : "-1 ";
    text += row == 7 ? "2:1000000 " : row == 8 ? "3:0.001 " : "";
    text += std::to_string(5000 + row % 10) + ":" + std::to_string(1 + row % 3);
    for (int word = 0; word < 5; ++word) text += " " + std::to_string(6000 + 5 * row + word) + ":1";
    text += "\n";
  }
  const TrainingSet set = make_training_set(text);
  const Standardization standardization = fit_to_rows(set, {.has_intercept = false});
  BOOST_TEST_REQUIRE(standardization.changes_rows());
  const auto factor = [&](std::uint32_t feature) {
    return standardization.factor[set.encoding.index.to_index(feature)] /
           standardization.common_factor;
  };
  BOOST_TEST(factor(5000) == 1.0F);
  BOOST_TEST(factor(1) < 1e-5F);
  BOOST_TEST(factor(2) == 1.0F);
}

BOOST_AUTO_TEST_CASE(huge_values_are_found_outside_the_sample) {
  RowBatch rows = std::move(to_batches(synthetic_rows(30'000)).front());
  const std::size_t last = std::ranges::max(std::views::iota(0U, 30'000U), {}, row_key);
  std::ranges::fill(
      rows.rows.all_values().subspan(rows.rows.offset(last), rows.rows.values(last).size()), 1e6F);
  const TrainingSet set = prepare_training(to_batches(rows));
  BOOST_TEST_REQUIRE(set.columns.sampled_rows < rows.row_count());
  const Standardization standardization = fit_to_rows(set, {});
  BOOST_TEST_REQUIRE(standardization.changes_rows());
  const std::uint32_t rarest = std::ranges::max(set.rows.features(rows.row_count() - 1));
  BOOST_TEST(standardization.factor[rarest] < 1e-5F);
}

BOOST_AUTO_TEST_CASE(rows_count_as_text_only_if_they_are_sparse_and_wide) {
  // Five columns, one of them four times as large. Each occurs in every row, or in every 50th.
  const auto is_scaled = [](int rows_apart, int id_step, bool has_words = false) {
    std::string text;
    for (int row = 0; row < 5'000; ++row) {
      text += row % 2 == 0 ? "1" : "-1";
      for (int column = 1; column <= 5; ++column) {
        if ((row + column) % rows_apart != 0) continue;
        const double value = (row * column) % 7 - 3.5;
        text += " " + std::to_string(column * id_step) + ":" +
                std::to_string(column == 5 ? 4 * value : value);
      }
      if (has_words) text += " " + std::to_string(6000 + row) + ":1";
      text += "\n";
    }
    return fit_to_rows(make_training_set(text), {}).changes_rows();
  };
  BOOST_TEST(is_scaled(1, 1000));
  BOOST_TEST(is_scaled(50, 1));
  BOOST_TEST(is_scaled(50, 1000));
  BOOST_TEST(!is_scaled(50, 1000, /*has_words=*/true));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
