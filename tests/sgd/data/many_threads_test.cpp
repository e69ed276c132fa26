// The steps between reading and training divide their rows among threads only if there are many.
#include <boost/test/unit_test.hpp>
#include <numeric>

#include "sgd/data/training/rare_features.hpp"
#include "sgd/job/data_summary.hpp"
#include "tests/sgd/data/datasets.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(many_threads)

namespace {

/// Returns uneven batches that fill three tasks. Row n has the class n % 3, a sample
/// weight, a feature that all rows have, and one of `features` others.
Batches make_long_batches(std::uint32_t features) {
  Batches batches;
  std::uint32_t number = 0;
  for (const std::size_t rows : {50'001U, 0U, 3U, 70'000U, 60'000U}) {
    RowBatch batch{.rows = RowMatrix(rows, 2 * rows)};
    batch.feature_count = features + 1;
    for (std::size_t row = 0; row < rows; ++row, ++number) {
      batch.rows.all_features()[2 * row] = 0;
      batch.rows.all_features()[2 * row + 1] =
          1 + static_cast<std::uint32_t>(mix64(number) % features);
      batch.rows.all_values()[2 * row] = 0.1F;
      batch.rows.all_values()[2 * row + 1] = 0.3F * static_cast<float>(1 + number % 101);
      batch.rows.starts()[row + 1] = 2 * row + 2;
      batch.label.push_back(number % 3);
      batch.weight.push_back(0.1F * static_cast<float>(number % 7));
    }
    batches.push_back(std::move(batch));
  }
  return batches;
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_summary_of_the_rows_does_not_depend_on_the_threads) {
  // The totals of the first width are indexed by id, and those of the second are compact.
  for (const std::uint32_t features : {3000U, 100'000U}) {
    const Batches batches = make_long_batches(features);
    const auto summarize_on = [&](unsigned threads) {
      const RowSelection rows(batches, 0.1, DataSplit::kTrain, /*first_row=*/7, threads);
      return valid(summarize_rows(rows, LabelKind::kGuess, threads));
    };
    const DataSummary one = summarize_on(1);
    BOOST_TEST((summarize_on(16) == one));

    std::uint64_t last_class_rows = 0;
    HoldoutSelector selector(0.1, /*first_row=*/7);
    for (std::uint64_t row = 0; row < RowSelection(batches).row_count(); ++row) {
      last_class_rows += !selector.select_next() && row % 3 == 2 ? 1U : 0U;
    }
    BOOST_TEST(one.labels.classes.at(2).rows == last_class_rows);
  }
}

BOOST_AUTO_TEST_CASE(labels_and_weights_stay_with_their_rows) {
  const Batches batches = make_long_batches(10);
  const RowSelection rows(batches, 0.1, DataSplit::kTrain, /*first_row=*/0, /*threads=*/4);
  std::vector<std::size_t> backwards(rows.row_count());
  std::iota(backwards.rbegin(), backwards.rend(), 0);
  const RowLabels labels =
      valid(encode_labels(rows, {.labels = {0, 1, 2}}, 4)).select_rows(backwards, 4);

  std::uint64_t correct = 0;
  rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    const std::size_t at = backwards[number];
    correct +=
        labels.positives(at)[0] == batch.label[row] && labels.weights()[at] == batch.weight[row]
            ? 1U
            : 0U;
  });
  BOOST_TEST(correct == rows.row_count());

  const double total = std::accumulate(labels.weights().begin(), labels.weights().end(), 0.0);
  BOOST_TEST(labels.mean_weight() == total / static_cast<double>(rows.row_count()),
             boost::test_tools::tolerance(1e-12));
}

BOOST_AUTO_TEST_CASE(the_groups_of_all_ranges_are_listed_once) {
  std::vector<std::uint32_t> groups;
  for (std::uint32_t row = 0; row < 200'000; ++row) groups.push_back(9 - row / 50'000);
  RowLabels labels(std::vector<float>(groups.size()));
  labels.set_groups(groups);
  BOOST_TEST((labels.list_groups(/*threads=*/4) == std::vector<std::uint32_t>{6, 7, 8, 9}));
}

BOOST_AUTO_TEST_CASE(subtracting_the_held_out_rows_leaves_the_counts_of_the_training_rows) {
  const Batches batches = make_long_batches(10);
  const auto list_counts = [](const ColumnSummary& columns) {
    std::vector<std::uint32_t> counts(columns.features.size());
    for (const FeatureSize& feature : columns.features) counts.at(feature.id) = feature.count;
    return counts;
  };

  ColumnSummary columns = summarize_columns(RowSelection(batches), /*threads=*/1);
  const RowSelection held_out(batches, 0.1, DataSplit::kTest);
  subtract_counts({&held_out, 1}, /*threads=*/7, columns);
  BOOST_TEST(list_counts(columns) == list_counts(summarize_columns(RowSelection(batches, 0.1), 1)));
}

BOOST_AUTO_TEST_CASE(the_earliest_invalid_label_is_reported) {
  Batches batches = make_long_batches(10);
  batches[3].label.back() = 2e7;
  batches[4].label.back() = 3e7;
  const auto summary = summarize_rows(RowSelection(batches), LabelKind::kClasses, 4);
  BOOST_TEST(error_message(summary).contains("label 20000000;"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
