// Checks that merged summaries give the same constants as a single data set with the same rows.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <random>
#include <string>
#include <vector>

#include "sgd/base/decimal.hpp"
#include "sgd/job/data_summary.hpp"
#include "tests/sgd/rows/datasets.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(summary_constants)

namespace {

using boost::test_tools::tolerance;

constexpr std::size_t kTableRows = 3000;
constexpr std::uint32_t kOutlierColumn = 5;

/// The svmlight lines of a data set, and optionally their sample weights.
struct SourceRows {
  std::vector<std::string> lines{};
  std::vector<float> weights{};
  LabelKind kind = LabelKind::kClasses;

  /// Returns the rows [first, last) as they are read from a file.
  [[nodiscard]] RowBatch read(std::size_t first, std::size_t last) const {
    std::string text;
    for (std::size_t row = first; row < last; ++row) text += lines[row] + "\n";
    RowBatch dataset = parse_valid(text);
    if (!weights.empty()) dataset.weight.assign(weights.data() + first, weights.data() + last);
    return dataset;
  }
  [[nodiscard]] RunConstants decide(std::size_t first = 0, std::size_t last = kTableRows) const {
    return merge_all({summarize(read(first, last), kind)}, {.bias = true}).value();
  }
  [[nodiscard]] RowBatch whole() const { return read(0, lines.size()); }
  /// Returns the constants of a run on three shards of very different sizes.
  [[nodiscard]] RunConstants merge(bool bias = true) const {
    std::vector<DataSummary> summaries;
    for (const auto& [first, last] :
         {std::pair<std::size_t, std::size_t>{0, 100}, {100, 2000}, {2000, lines.size()}}) {
      summaries.push_back(decode<DataSummary>(encode(summarize(read(first, last), kind))).value());
    }
    return merge_all(summaries, {.bias = bias}).value();
  }
};

/// Returns a number between −1 and 1. The standard distributions differ between libraries.
double draw_noise(std::mt19937& engine) { return static_cast<double>(engine() % 2001) / 1000 - 1; }

/// Returns a table that is sorted by its three classes, with one column of each kind that has a
/// rule.
SourceRows make_sorted_table() {
  std::mt19937 engine(5);
  SourceRows table;
  for (std::size_t row = 0; row < kTableRows; ++row) {
    std::string line = row < 100 ? "1" : row < 2500 ? "2" : "3";
    const auto add = [&](int id, double value) {
      line += " " + std::to_string(id) + ":" + format_number(static_cast<float>(value));
    };
    add(1, 1.7e9 + 1000 * static_cast<double>(row));  // a time, which differs between the shards
    add(2, 1e-3 * draw_noise(engine));
    add(3, row < 2000 ? 10 : 30);                         // two values, but constant in each shard
    if (row % 50 == 0) add(4, 100 * draw_noise(engine));  // nearly constant
    if (row >= 2000) add(5, 5 + draw_noise(engine));      // in one shard only
    add(kOutlierColumn + 1, row == 2500 ? 99'999 : 20 + 5 * draw_noise(engine));
    table.lines.push_back(line);
  }
  return table;
}

/// Returns the features whose outliers shorten their steps, without the possible placeholders.
std::vector<OutlierFeature> list_damped_features(const RunConstants& constants) {
  std::vector features = constants.outliers;
  std::erase_if(features, [](const OutlierFeature& feature) { return feature.ratio == 1.0F; });
  return features;
}

/// Checks that `merged` scales and centres each feature as a run on `whole` does.
void check_standardization(const RunConstants& merged, const RowBatch& whole, bool bias) {
  constexpr double kTolerance = 1e-3;
  const RunConstants expected = merge_all({summarize(whole)}, {.bias = bias}).value();
  BOOST_TEST_REQUIRE((expected.is_standardized() && merged.is_standardized()));
  const TrainingRows rows = valid(encode_for_run(whole, expected));
  const auto order = FeatureIndex::from_features(expected.feature_ids);
  BOOST_TEST(std::abs(merged.scale_exponent - expected.scale_exponent) <= 1);
  BOOST_TEST(merged.outliers.size() == expected.outliers.size());
  std::vector<double> squares(rows.feature_count());
  for (std::uint64_t row = 0; row < rows.row_count(); ++row) {
    rows.for_each_nonzero(row, [&](std::uint32_t index, double x) { squares[index] += x * x; });
  }
  for (std::uint32_t j = 0; j < merged.feature_ids.size(); ++j) {
    BOOST_TEST_INFO_SCOPE("feature " << merged.feature_ids[j] + 1);
    const std::uint32_t index = order.to_index(merged.feature_ids[j]);
    const auto factor = static_cast<double>(expected.feature_scale[index]);
    BOOST_TEST(static_cast<double>(merged.feature_scale[j]) == factor, tolerance(kTolerance));
    BOOST_TEST(std::abs(merged.subtracted_mean(j) - expected.subtracted_mean(index)) * factor <
               kTolerance);
    if (!rows.weights().empty()) continue;  // `squares` includes rows of weight 0.
    const double root = std::sqrt(squares[index] / kTableRows) / std::exp2(expected.scale_exponent);
    BOOST_TEST(
        std::ldexp(static_cast<double>(merged.preconditioner[j]), -merged.scale_exponent) == root,
        tolerance(kTolerance));
  }
}

}  // namespace

BOOST_AUTO_TEST_CASE(sorted_shards_get_the_column_scales_of_the_whole_table) {
  const SourceRows table = make_sorted_table();
  for (const bool bias : {true, false}) {
    check_standardization(table.merge(bias), table.whole(), bias);
  }
  BOOST_TEST(list_damped_features(table.merge()).size() == 1U);
}

BOOST_AUTO_TEST_CASE(outliers_in_all_columns_do_not_shrink_the_other_rows) {
  std::mt19937 engine(3);
  SourceRows table;
  for (std::size_t row = 0; row < kTableRows; ++row) {
    const double size = row % 1000 == 0 ? 1e4 : 1;
    std::string& line = table.lines.emplace_back(std::to_string(row % 2));
    for (const char* id : {" 1:", " 2:", " 3:"}) {
      line += id + format_number(static_cast<float>(size * draw_noise(engine)));
    }
  }
  const RunConstants merged = table.merge();
  BOOST_TEST(merged.outliers.size() == 3U);
  BOOST_TEST(merged.scale_exponent >= 2);  // The other values have a deviation of at most 1/8.
}

BOOST_AUTO_TEST_CASE(skewed_columns_get_the_scale_of_the_median_row) {
  // After standardization, the root mean square of the row norms is 3, and their median is below
  // 2.84, where the scale doubles.
  std::mt19937 engine(11);
  SourceRows table;
  for (std::size_t row = 0; row < kTableRows; ++row) {
    std::string& line = table.lines.emplace_back(std::to_string(row % 2));
    for (int id = 1; id <= 9; ++id) {
      const auto value = static_cast<float>(1000 + 10 * std::exp(4 * draw_noise(engine)));
      line += " " + std::to_string(id) + ":" + format_number(value);
    }
  }
  BOOST_TEST(table.decide().scale_exponent == -1);
  BOOST_TEST(table.merge().scale_exponent == -1);
}

BOOST_AUTO_TEST_CASE(sample_weights_count_in_scales_class_shares_and_the_mean_weight) {
  SourceRows table = make_sorted_table();
  for (std::size_t row = 0; row < kTableRows; ++row) {
    table.weights.push_back(row < 100 ? 1.0F : row < 2000 ? static_cast<float>(row % 3) : 8.0F);
  }
  const RunConstants merged = table.merge();
  check_standardization(merged, table.whole(), true);
  BOOST_TEST(merged.mean_weight == table.decide().mean_weight, tolerance(1e-12));
  const std::vector<double> shares{100 / 10'000.0, 5'900 / 10'000.0, 4'000 / 10'000.0};
  BOOST_TEST(merged.positive_shares == shares, tolerance(1e-12)
                                                   << boost::test_tools::per_element());
  // The first shard has no weights of its own, but its rows are lighter than the others.
  const TrainingRows first = encode_for_run(table.read(0, 100), merged).value();
  BOOST_TEST(first.labels().mean_weight() == merged.mean_weight);
  BOOST_TEST(std::ranges::count(first.weights(), 1.0F) == 100);
}

BOOST_AUTO_TEST_CASE(a_sample_that_misses_an_outlier_gives_nearly_the_same_scale) {
  const SourceRows table = make_sorted_table();
  const RunConstants merged =
      merge_all({summarize(table.whole(), table.kind, /*share=*/0.001)}, {.bias = true}).value();
  const RunConstants exact = table.merge();
  BOOST_TEST_REQUIRE(list_damped_features(merged).size() == 1U);
  const std::uint32_t index = list_damped_features(merged)[0].index;
  BOOST_TEST(merged.feature_ids[index] == kOutlierColumn);
  const auto exact_index = static_cast<std::size_t>(
      std::ranges::find(exact.feature_ids, kOutlierColumn) - exact.feature_ids.begin());
  BOOST_TEST(merged.feature_scale[index] == exact.feature_scale.at(exact_index), tolerance(0.1F));
}

BOOST_AUTO_TEST_CASE(text_keeps_its_columns_and_gets_the_scale_of_the_median_row) {
  std::mt19937 engine(7);
  SourceRows text;
  for (std::size_t row = 0; row < kTableRows; ++row) {
    std::string line = row % 4 == 0 ? "1" : "-1";
    for (std::uint32_t word = 0; word < 10; ++word) {
      line += " " + std::to_string(1 + 500 * word + engine() % 40) + (row < 100 ? ":4" : ":1");
    }
    for (const std::size_t rare : {5000 + row, 10'000 + row}) {
      line += " " + std::to_string(rare) + ":1";
    }
    text.lines.push_back(line);
  }
  const RunConstants merged = text.merge();
  BOOST_TEST(!merged.is_standardized());
  BOOST_TEST(merged.scale_exponent == text.decide().scale_exponent);
  BOOST_TEST(merged.positive_shares == std::vector{0.25});
  BOOST_TEST(encode_for_run(text.read(0, 100), merged).has_value());

  text.lines.back() += " 20000:1e6";  // a rare feature with a huge value
  check_standardization(text.merge(), text.whole(), true);
}

BOOST_AUTO_TEST_CASE(shards_of_skewed_targets_get_the_target_statistics_of_the_whole) {
  std::mt19937 engine(9);
  SourceRows table{.kind = LabelKind::kRegression};
  for (std::size_t row = 0; row < kTableRows; ++row) {
    const double x = std::exp(static_cast<double>(row) / 600);
    table.lines.push_back(format_number(static_cast<float>(1000 + 3 * x + 4 * draw_noise(engine))) +
                          " 1:" + format_number(static_cast<float>(x)));
  }
  const TargetStats merged = table.merge().target_stats;
  const RowBatch all = table.whole();
  ValueSketch targets;
  for (const double target : all.label) targets.push_back({target, 1.0});
  const TargetStats whole = compute_target_stats(targets);
  BOOST_TEST(merged.mean == whole.mean, tolerance(1e-9));
  BOOST_TEST(merged.stddev == whole.stddev, tolerance(1e-9));
  BOOST_TEST(std::abs(merged.median - whole.median) < 0.05 * whole.median_abs_deviation);
  BOOST_TEST(merged.median_abs_deviation == whole.median_abs_deviation, tolerance(0.05));
}

BOOST_AUTO_TEST_CASE(sorted_shards_of_large_targets_keep_all_digits_under_a_common_offset) {
  SourceRows table{.kind = LabelKind::kRegression};
  for (std::size_t row = 0; row < kTableRows; ++row) {
    table.lines.push_back(std::to_string(1'800'000'000 + row) + " 1:1");
  }
  const RunConstants merged = table.merge();
  BOOST_TEST(std::abs(merged.labels.offset + merged.target_stats.mean - 1'800'001'499.5) < 1e-3);
  const double target = encode_for_run(table.read(7, 8), merged).value().target(0);
  BOOST_TEST(std::abs(merged.labels.offset + target - 1'800'000'007) < 1e-3);
  BOOST_TEST(table.merge(/*bias=*/false).labels.offset == 0.0);
}

BOOST_AUTO_TEST_CASE(the_labels_of_all_shards_together_decide_the_task) {
  const auto make_table = [](std::size_t first_label, std::size_t labels) {
    SourceRows table{.kind = LabelKind::kGuess};
    for (std::size_t row = 0; row < kTableRows; ++row) {
      table.lines.push_back(std::to_string(first_label + row * labels / kTableRows) + " 1:1");
    }
    return table;
  };
  // No shard has enough of these years to take them for numbers.
  const SourceRows years = make_table(1990, 30);
  BOOST_TEST_REQUIRE(!years.decide(100, 2000).labels.is_regression());
  BOOST_TEST(years.merge().labels.is_regression());
  BOOST_TEST(encode_for_run(years.read(100, 101), years.merge()).value().target(0) == 1991.0F);
  // The last shard cannot see that these classes are numbered from 0.
  const SourceRows classes = make_table(0, 75);
  const RowBatch last = classes.read(2000, kTableRows);
  BOOST_TEST_REQUIRE(classes.decide(2000).labels.is_regression());
  BOOST_CHECK(classes.merge().labels == classes.decide().labels);
  BOOST_TEST(encode_for_run(last, classes.merge()).value().labels().counts().at(74) == 40U);
}

BOOST_AUTO_TEST_CASE(segments_get_the_column_scales_of_the_whole_table) {
  const SourceRows table = make_sorted_table();
  std::vector<DataSummary> summaries;
  for (const std::size_t member : {0U, 1U, 2U}) {
    Batches batches;
    for (std::size_t first = 250 * member; first < kTableRows; first += 750) {
      batches.push_back(table.read(first, first + 250));
    }
    summaries.push_back(
        valid(summarize_rows(RowSelection(batches), LabelKind::kGuess, 2, /*share=*/1.0 / 3)));
  }
  check_standardization(merge_all(summaries, {.bias = true}).value(), table.whole(), true);
}

BOOST_AUTO_TEST_CASE(a_class_that_occurs_only_in_held_out_rows_gets_an_output) {
  const SourceRows table = make_sorted_table();
  RowBatch rows = table.read(0, 200);
  const Fold fold{0, 2};
  rows.label[fold.contains(0) ? 0 : 1] = 3;
  const DataSummary summary = valid(summarize_rows(RowSelection({&rows, 1}, fold), table.kind, 1));
  const RunConstants merged = merge_all(std::vector{summary}).value();
  BOOST_TEST(merged.labels.labels == (std::vector<float>{1, 2, 3}));
  BOOST_TEST(merged.positive_shares == (std::vector{0.5, 0.5, 0.0}));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
