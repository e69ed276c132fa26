#include <fmt/format.h>

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cstddef>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "sgd/input/table/table_source.hpp"
#include "tests/sgd/rows/datasets.hpp"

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
  RowBatch train;
  RowBatch test;
};

SplitData hold_out(const RowBatch& dataset, Holdout holdout) {
  return {join_rows(RowSelection({&dataset, 1}, holdout)),
          join_rows(RowSelection({&dataset, 1}, holdout, DataSplit::kTest))};
}

}  // namespace

BOOST_AUTO_TEST_CASE(split_holds_out_the_fraction_and_preserves_order_labels_and_lines) {
  const RowBatch dataset = parse_valid(rows(1, 15'000));
  const SplitData split = hold_out(dataset, 0.1);
  BOOST_TEST(split.test.row_count() == 1000U);
  RowVector<double> all;
  std::ranges::merge(split.train.label, split.test.label, std::back_inserter(all));
  BOOST_TEST((all == dataset.label));
  for (const RowBatch* side : {&split.train, &split.test}) {
    std::string expected;
    for (std::size_t row = 0; row < side->row_count(); ++row) {
      expected += rows(side->line_number(row), side->line_number(row) + 1);
    }
    BOOST_TEST(fingerprint(*side) == fingerprint(parse_valid(expected)));
    BOOST_TEST(side->feature_count == dataset.feature_count);
  }
}

BOOST_AUTO_TEST_CASE(the_folds_hold_each_row_once) {
  const RowBatch dataset = parse_valid(rows(1, 15'000));
  RowVector<double> all;
  for (unsigned index = 0; index < 7; ++index) {
    const RowBatch fold = hold_out(dataset, Fold{index, 7}).test;
    BOOST_TEST((fold.row_count() == 1428U || fold.row_count() == 1429U));
    all.insert(all.end(), fold.label.begin(), fold.label.end());
  }
  std::ranges::sort(all);
  BOOST_TEST((all == dataset.label));
}

BOOST_AUTO_TEST_CASE(any_number_of_equal_rows_is_split_exactly_up_to_rounding) {
  std::string text;
  for (int count = 1; count <= 100; ++count) {
    const RowBatch dataset = parse_valid(text += "1 1:1\n");
    for (const int percent : {1, 20, 33, 50, 90}) {
      const auto held_out = static_cast<int>(hold_out(dataset, percent / 100.0).test.row_count());
      BOOST_TEST(std::abs(100 * held_out - percent * count) < 100);
    }
  }
}

BOOST_AUTO_TEST_CASE(each_phase_of_periodic_rows_is_held_out_equally_often) {
  constexpr int kPeriods = 5000;
  std::string text;
  for (int i = 0; i < 10 * kPeriods; ++i) text += fmt::format("{} 1:1\n", i % 10);
  const RowBatch dataset = parse_valid(text);
  for (const double fraction : {0.1, 0.3, 0.5, 0.8}) {
    const RowVector<double> labels = hold_out(dataset, fraction).test.label;
    for (int phase = 0; phase < 10; ++phase) {
      const auto count = std::ranges::count(labels, static_cast<float>(phase));
      BOOST_TEST(std::abs(static_cast<double>(count) / kPeriods - fraction) < 0.025);
    }
  }
}

BOOST_FIXTURE_TEST_CASE(csv_and_svmlight_hold_out_the_same_rows, Files) {
  std::string table = "label,a\n";
  std::string svmlight;
  for (int i = 0; i < 500; ++i) {
    table += fmt::format("{},{}\n", i % 11, i % 7);
    svmlight += fmt::format("{} 1:{}\n", i % 11, i % 7);
  }
  BOOST_TEST(hold_out(valid(load(write_file("f.csv", table))), 0.2).test.label ==
             hold_out(parse_valid(svmlight), 0.2).test.label);
}

BOOST_AUTO_TEST_CASE(a_selection_may_start_at_any_row) {
  for (const std::uint64_t first : {1U, 9'990U, 10'000U, 34'567U}) {
    HoldoutSelector whole(1.0 / 7);
    whole.count_next(first);
    HoldoutSelector part(1.0 / 7, first);
    for (int row = 0; row < 100; ++row) {
      BOOST_TEST_REQUIRE(part.select_next() == whole.select_next());
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
