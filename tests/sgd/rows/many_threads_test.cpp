// The steps between reading and training divide their rows among threads only if there are many.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <numeric>

#include "sgd/job/data_summary.hpp"
#include "sgd/rows/training/rare_features.hpp"
#include "tests/sgd/rows/datasets.hpp"
#include "tests/sgd/rows/files.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(many_threads)

namespace {

/// Returns uneven batches that fill three tasks. Row n has the class n % 3, a sample weight, a
/// feature that all rows have, and one of `features` others.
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

BOOST_AUTO_TEST_CASE(spilled_rows_have_the_same_summary) {
  Batches batches = make_long_batches(3000);
  const auto summarize = [&] {
    return valid(summarize_rows(RowSelection(batches, 0.1), LabelKind::kGuess, 4, /*share=*/0.1));
  };
  const DataSummary resident = summarize();

  RowStore store({.memory_bytes = 0, .create_file = create_anonymous_file});
  for (RowBatch& batch : batches) store.keep(batch);
  BOOST_TEST((summarize() == resident));
}

BOOST_AUTO_TEST_CASE(training_rows_are_sorted_by_key_and_test_rows_keep_their_order) {
  // A group that is the row's number identifies the row after the shuffle.
  const auto make_numbered = [] {
    Batches batches = make_long_batches(10);
    RowSelection(batches).for_each_row(
        [&](const RowBatch& batch, std::size_t, std::uint64_t number) {
          batches[static_cast<std::size_t>(&batch - batches.data())].group.push_back(
              static_cast<std::uint32_t>(number));
        });
    return batches;
  };
  const auto has_own_fields = [](const TrainingRows& rows) {
    for (std::uint64_t row = 0; row < rows.row_count(); ++row) {
      const std::uint32_t number = rows.labels().groups()[row];
      if (rows.positives(row)[0] != number % 3 ||
          rows.weights()[row] != 0.1F * static_cast<float>(number % 7)) {
        return false;
      }
      if (rows.features(row)[1] != 1 + mix64(number) % 10 ||
          rows.values(row)[1] != 0.3F * static_cast<float>(1 + number % 101)) {
        return false;
      }
    }
    return true;
  };

  const Batches batches = make_numbered();
  std::vector<std::uint64_t> keys(RowSelection(batches).row_count());
  const RowSelection training(batches, 0.3);
  training.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    keys[batch.group[row]] = row_key(number);
  });

  const Encoding encoding{
      .index = FeatureIndex::from_features(make_consecutive_features(11).span()),
      .labels = {{0, 1, 2}}};
  for (const std::uint64_t memory_bytes : {4U << 20U, 1U << 30U}) {
    RowStore store({.memory_bytes = memory_bytes, .create_file = create_anonymous_file});
    const EncodedRows encoded =
        valid(encode_rows(make_numbered(), encoding, store, {.holdout = 0.3, .threads = 4}));
    BOOST_TEST(encoded.rows.row_count() == training.row_count());
    BOOST_TEST(encoded.held_out.row_count() == keys.size() - training.row_count());
    BOOST_TEST((has_own_fields(encoded.rows) && has_own_fields(encoded.held_out)));

    const auto shuffled = encoded.rows.labels().groups();
    const auto held_out = encoded.held_out.labels().groups();
    const auto to_key = [&](std::uint32_t number) { return keys[number]; };
    BOOST_TEST(
        (std::ranges::adjacent_find(shuffled, std::greater_equal(), to_key) == shuffled.end()));
    BOOST_TEST((std::ranges::adjacent_find(held_out, std::greater_equal()) == held_out.end()));

    const auto weights = encoded.held_out.weights();
    BOOST_TEST(encoded.held_out.labels().mean_weight() ==
                   std::accumulate(weights.begin(), weights.end(), 0.0) /
                       static_cast<double>(weights.size()),
               boost::test_tools::tolerance(1e-12));
  }
}

BOOST_AUTO_TEST_CASE(folds_divide_any_number_of_groups_evenly) {
  for (const std::uint32_t count : {12U, 600'000U}) {
    std::vector<std::uint32_t> groups(600'000);
    for (std::uint32_t row = 0; row < groups.size(); ++row) groups[row] = row % count;
    RowLabels labels(std::vector<float>(groups.size()));
    labels.set_groups(groups);
    const std::vector<std::uint32_t> listed = labels.list_groups();
    BOOST_TEST(listed.size() <= std::min<std::size_t>(count, RowLabels::kMaxListedGroups));

    std::uint32_t next_group = 0;
    for (unsigned index = 0; index < 3; ++index) {
      const Fold fold = Fold::create(index, 3, listed);
      BOOST_TEST(fold.first_group == next_group);
      next_group = std::min(fold.last_group, count - 1) + 1;
      BOOST_TEST(3.0 * (next_group - fold.first_group) == 1.0 * count,
                 boost::test_tools::tolerance(0.02));
    }
    BOOST_TEST(next_group == count);
  }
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
  BOOST_TEST(error_message(summary).contains("label 20000000 is out of range;"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
