#include "sgd/learn/metrics/evaluation_report.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <functional>
#include <vector>

#include "tests/sgd/learn/toy_rows.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(evaluation_report)

namespace {

using boost::test_tools::tolerance;

constexpr std::size_t kTestRows = 6000;

/// Returns the labels of the row with a given number and value of its only feature.
using LabelRule = std::function<std::vector<float>(std::size_t row, float x)>;

/// Returns the sums of a fixed model on the rows [first, last) of a generated test set.
/// The feature and the sample weight grow with the row number, so that the parts differ.
MetricSums evaluate_part(const LabelEncoding& encoding, const LabelRule& find_labels,
                         std::size_t first, std::size_t last) {
  RowBatch metadata;
  std::vector<Entries> entries;
  for (std::size_t row = first; row < last; ++row) {
    const float x =
        static_cast<float>(row) / kTestRows + static_cast<float>(mix64(row) % 1000) / 500 - 1.5F;
    const std::vector<float> labels = find_labels(row, x);
    metadata.label.push_back(labels.front());
    if (labels.size() > 1) metadata.extra_labels.push_back({row - first, labels.back()});
    metadata.weight.push_back(static_cast<float>(1 + row / 1000));
    entries.push_back({{0, x}});
  }
  metadata.rows = RowMatrix(entries.size(), 0);
  const TrainingRows rows =
      make_rows(entries,
                encode_labels(metadata, encoding,
                              list_unseen_labels(RowSelection({&metadata, 1}), encoding).value())
                    .value(),
                1);
  const Weights weights = rows.output_count() == 1
                              ? Weights{.w = {2.0}, .bias = {0.1}}
                              : Weights{.w = {-2.0, 0.0, 2.0}, .bias = {0.0, 0.5, 0.0}};
  const Loss loss = encoding.is_regression() ? Loss::kSquared : Loss::kLogistic;
  return sum_metrics(weights, rows, {0, rows.row_count()}, {.loss = loss, .is_detailed = true});
}

void check_close(double merged, double whole, double limit = 1e-9) {
  if (std::isnan(whole)) {
    BOOST_TEST(std::isnan(merged));
  } else {
    BOOST_TEST(merged == whole, tolerance(limit));
  }
}

/// Checks that the summarized sums of three parts add up to the results on all rows.
void check_merge(const LabelEncoding& encoding, const LabelRule& find_labels) {
  EvaluationReport whole;
  set_test_results(evaluate_part(encoding, find_labels, 0, kTestRows), whole);
  MetricSums total;
  for (MetricSums part : {evaluate_part(encoding, find_labels, 0, 40), MetricSums{},
                          evaluate_part(encoding, find_labels, 40, 4500),
                          evaluate_part(encoding, find_labels, 4500, kTestRows)}) {
    part.summarize();
    total += part;
  }
  EvaluationReport merged;
  set_test_results(total, merged);
  BOOST_TEST(merged.metrics.predictions.empty());
  for (const auto field : {&EvaluationReport::test_loss, &EvaluationReport::test_accuracy,
                           &EvaluationReport::test_rmse, &EvaluationReport::test_r2}) {
    check_close(merged.*field, whole.*field);
  }
  check_close(merged.metrics.micro_f1(), whole.metrics.micro_f1());
  check_close(merged.metrics.macro_f1(), whole.metrics.macro_f1());
  BOOST_TEST(merged.metrics.rows == kTestRows);
  BOOST_CHECK(merged.metrics.labels == whole.metrics.labels);
  BOOST_TEST(merged.metrics.unseen == whole.metrics.unseen);
  BOOST_TEST(merged.metrics.confusion == whole.metrics.confusion);
  check_close(merged.metrics.log_loss, whole.metrics.log_loss);
  check_close(merged.metrics.roc_auc, whole.metrics.roc_auc, 1e-3);
  check_close(merged.metrics.average_precision, whole.metrics.average_precision, 1e-3);
  BOOST_CHECK(std::ranges::equal(merged.metrics.probability_bins, whole.metrics.probability_bins,
                                 {}, &ProbabilityBin::rows, &ProbabilityBin::rows));
  check_close(merged.metrics.regression.mae, whole.metrics.regression.mae);
  check_close(merged.metrics.regression.null_rmse, whole.metrics.regression.null_rmse);
}

}  // namespace

BOOST_AUTO_TEST_CASE(binary_results_merge_even_if_a_part_has_one_class) {
  check_merge({}, [](std::size_t row, float x) {
    return std::vector{row >= 40 && (x > 0) != (row % 7 == 0) ? 1.0F : -1.0F};
  });
}

BOOST_AUTO_TEST_CASE(multiclass_results_merge_with_different_unseen_classes) {
  check_merge({.labels = {1, 2, 3}}, [](std::size_t row, float x) {
    if (row % 10 == 0) return std::vector{row < 4500 ? 9.0F : 8.0F};
    return std::vector{x < -0.3F ? 1.0F : x < 0.5F ? 2.0F : 3.0F};
  });
}

BOOST_AUTO_TEST_CASE(multilabel_results_merge) {
  check_merge({.labels = {1, 2, 3}, .is_multilabel = true}, [](std::size_t row, float x) {
    return std::vector{x < 0.2F ? 1.0F : 3.0F, row < 5000 ? 2.0F : 9.0F};
  });
}

BOOST_AUTO_TEST_CASE(regression_results_merge) {
  check_merge(LabelEncoding::regression(), [](std::size_t row, float x) {
    return std::vector{2 * x + static_cast<float>(row % 5) / 4};
  });
}

BOOST_AUTO_TEST_CASE(without_test_rows_the_results_stay_unknown) {
  EvaluationReport report;
  set_test_results({}, report);
  BOOST_TEST(std::isnan(report.test_loss));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
