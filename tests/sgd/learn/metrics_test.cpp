#include "sgd/learn/metrics/metrics.hpp"

#include <array>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <random>
#include <ranges>
#include <set>

#include "sgd/learn/metrics/evaluate.hpp"
#include "sgd/learn/metrics/ranking.hpp"
#include "tests/sgd/learn/objective.hpp"
#include "tests/sgd/learn/toy_rows.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(metrics)

/// Returns the ROC AUC by comparing all pairs.
double naive_auc(const std::vector<double>& positive, const std::vector<double>& negative) {
  double sum = 0.0;
  for (const double p : positive) {
    for (const double n : negative) sum += p > n ? 1.0 : p == n ? 0.5 : 0.0;
  }
  return sum / static_cast<double>(positive.size() * negative.size());
}

/// Returns rows in which row i has only the feature feature[i], with the value 1.
TrainingRows labelled_rows(const std::vector<std::uint32_t>& feature, RowLabels labels) {
  std::vector<Entries> rows;
  for (const std::uint32_t each : feature) rows.push_back({{each, 1.0F}});
  return make_rows(rows, std::move(labels), 8);
}

Metrics measure_two_classes(const std::vector<double>& positive,
                            const std::vector<double>& negative) {
  MetricSums sums = MetricSums::create(2, false);
  for (const std::uint32_t label : {0U, 1U}) {
    const ClassifiedRow row{.actual = {label}, .predicted = {0}};
    for (double score : label == 1 ? positive : negative) {
      sums.add_labels(row);
      sums.add_scores(row, {&score, 1}, /*has_probabilities=*/true);
    }
  }
  return compute_metrics(sums);
}

Metrics measure(const Weights& weights, const TrainingRows& rows, Loss loss, unsigned threads) {
  return compute_metrics(sum_metrics(weights, rows, {0, rows.row_count()},
                                     {.loss = loss, .threads = threads, .is_detailed = true}));
}

BOOST_AUTO_TEST_CASE(rows_with_equal_scores_share_one_precision) {
  BOOST_TEST(measure_two_classes({3, 1, 1}, {2, 1, 0}).average_precision == (1 + 0.6 + 0.6) / 3,
             boost::test_tools::tolerance(1e-14));
  BOOST_TEST(std::isnan(measure_two_classes({}, {1}).average_precision));
}

BOOST_AUTO_TEST_CASE(a_sample_of_predictions_is_small_and_covers_all_chunks) {
  MetricSums all;
  for (int chunk = 0; chunk < 20; ++chunk) {
    MetricSums part;
    for (int row = 0; row < 3000; ++row) {
      part.add_value(chunk, 0.0, 1.0);
      part.add_to_sample(chunk, 0.0, 1.0);
    }
    all += part;
  }
  const std::vector<PredictedValue> values = compute_metrics(all).predictions;
  BOOST_TEST(values.size() <= kMaxSampledPredictions);
  for (int chunk = 0; chunk < 20; ++chunk) {
    BOOST_TEST(std::ranges::count(values, PredictedValue{1.0 * chunk, 0.0}) >= 10);
  }
}

BOOST_AUTO_TEST_CASE(rounding_errors_do_not_change_the_sampled_rows) {
  const auto sample_labels = [](double factor) {
    MetricSums part;
    for (int row = 0; row < 3000; ++row) {
      part.add_value(row, factor * std::sqrt(row + 0.5), 1.0);
      part.add_to_sample(row, factor * std::sqrt(row + 0.5), 1.0);
    }
    MetricSums all;
    all += part;
    std::set<double> labels;
    const Metrics metrics = compute_metrics(all);
    for (const auto& [label, prediction] : metrics.predictions) labels.insert(label);
    return labels;
  };
  BOOST_TEST(sample_labels(1.0).size() == kMaxSampledPredictions);
  BOOST_TEST(sample_labels(1.0) == sample_labels(1.0 + 1e-13));
}

BOOST_AUTO_TEST_CASE(roc_auc_is_the_fraction_of_ordered_pairs_with_ties_counted_half) {
  std::mt19937 engine(11);
  for (int round = 0; round < 50; ++round) {
    std::vector<double> positive(1 + engine() % 30);
    std::vector<double> negative(1 + engine() % 30);
    for (double& score : positive) score = static_cast<double>(engine() % 9);  // many ties
    for (double& score : negative) score = static_cast<double>(engine() % 9) - 2.0;
    const double expected = naive_auc(positive, negative);
    BOOST_TEST(measure_two_classes(positive, negative).roc_auc == expected,
               boost::test_tools::tolerance(1e-14));
  }
  std::vector<double> some{1.0};
  std::vector<double> none;
  BOOST_TEST(std::isnan(measure_two_classes(some, none).roc_auc));
  BOOST_TEST(std::isnan(measure_two_classes(none, some).roc_auc));
}

BOOST_AUTO_TEST_CASE(binary_metrics_match_a_calculation_by_hand) {
  // Features 0 to 3 have the scores −1, 0, 1 and 2. A score of 0 predicts the negative class.
  const Weights weights{.w = {-1.0, 0.0, 1.0, 2.0, 0, 0, 0, 0}, .bias = {0.0}};
  const TrainingRows rows =
      labelled_rows({0, 1, 2, 3, 3, 0}, RowLabels(std::vector<float>{-1, 1, 1, 1, -1, -1}));
  const Metrics m = measure(weights, rows, Loss::kLogistic, 1);
  BOOST_TEST(m.rows == 6U);
  BOOST_TEST((m.confusion == std::vector<double>{2, 1, 1, 2}));
  BOOST_TEST(m.accuracy() == 4.0 / 6);
  BOOST_TEST(evaluate(weights, rows, Loss::kHinge, 1).accuracy() == 4.0 / 6);
  BOOST_TEST(m.majority_accuracy() == 0.5);
  BOOST_TEST(compute_precision(m.labels[1]) == 2.0 / 3);
  BOOST_TEST(compute_recall(m.labels[1]) == 2.0 / 3);
  BOOST_TEST(compute_f1(m.labels[1]) == 4.0 / 6);
  BOOST_TEST(m.balanced_accuracy() == 2.0 / 3, boost::test_tools::tolerance(1e-15));
  BOOST_TEST(m.roc_auc == naive_auc({0, 1, 2}, {-1, 2, -1}));
  const double loss = 2 * std::log1p(std::exp(-1.0)) + std::log(2.0) + std::log1p(std::exp(-1.0)) +
                      std::log1p(std::exp(-2.0)) + std::log1p(std::exp(2.0));
  BOOST_TEST(m.log_loss == loss / 6, boost::test_tools::tolerance(1e-7));
}

BOOST_AUTO_TEST_CASE(predicting_the_majority_class_scores_no_better_than_chance) {
  const Weights weights{.w = std::vector<double>(8), .bias = {-1.0}};
  std::vector<float> targets(100, -1.0F);
  targets[0] = targets[1] = targets[2] = 1.0F;
  const TrainingRows rows =
      labelled_rows(std::vector<std::uint32_t>(100), RowLabels(std::move(targets)));
  const Metrics m = measure(weights, rows, Loss::kHinge, 2);
  BOOST_TEST(m.accuracy() == 0.97);
  BOOST_TEST(m.majority_accuracy() == 0.97);
  BOOST_TEST(m.balanced_accuracy() == 0.5);
  BOOST_TEST(m.roc_auc == 0.5);
  BOOST_TEST(compute_f1(m.labels[1]) == 0.0);
  BOOST_TEST(std::isnan(m.log_loss));
}

// The expected values come from sklearn.metrics 1.9: accuracy_score, balanced_accuracy_score, and
// precision_score, recall_score and f1_score with average="macro" and zero_division=0.
BOOST_AUTO_TEST_CASE(unseen_classes_count_as_in_scikit_learn) {
  struct Case {
    std::vector<float> labels;  ///< The labels of the model.
    std::vector<float> actual;
    std::vector<float> predicted;
    double majority;
    std::array<double, 5> expected;
  };
  const Case cases[] = {
      {{1, 2, 3},
       {9, 9, 9, 9, 1, 1, 2, 3, 3, 5},
       {1, 2, 1, 3, 1, 2, 2, 3, 1, 3},
       0.4,
       {0.3, 0.4, 0.183333333333333, 0.4, 0.246666666666667}},
      {{-1, 1},
       {7, 7, -1, 1, -1, 1, -1},
       {1, -1, -1, 1, -1, -1, 1},
       3.0 / 7,
       {0.428571428571429, 0.388888888888889, 0.277777777777778, 0.388888888888889,
        0.323809523809524}},
      // A class of the model that is neither present nor predicted is omitted.
      {{1, 2, 3},
       {1, 1, 2, 9},
       {1, 2, 2, 2},
       0.5,
       {0.5, 0.5, 0.444444444444444, 0.5, 0.388888888888889}},
  };
  for (const Case& test_case : cases) {
    const LabelEncoding encoding{.labels = test_case.labels};
    MetricSums sums = MetricSums::create(test_case.labels.size(), false);
    for (std::size_t i = 0; i < test_case.actual.size(); ++i) {
      const std::uint32_t predicted = encoding.find_output(test_case.predicted[i]);
      const std::uint32_t actual = encoding.find_output(test_case.actual[i]);
      if (actual == LabelEncoding::kNoOutput) {
        sums.add_labels({.unseen = {test_case.actual[i]}, .predicted = {predicted}});
      } else {
        sums.add_labels({.actual = {actual}, .predicted = {predicted}});
      }
    }
    const Metrics m = compute_metrics(sums);
    const std::array<double, 5> found{m.accuracy(), m.balanced_accuracy(), m.macro_precision(),
                                      m.macro_recall(), m.macro_f1()};
    for (std::size_t i = 0; i < found.size(); ++i) {
      BOOST_TEST(found[i] == test_case.expected[i], boost::test_tools::tolerance(1e-13));
    }
    BOOST_TEST(m.majority_accuracy() == test_case.majority);
    BOOST_TEST(m.micro_f1() == m.accuracy(), boost::test_tools::tolerance(1e-13));
  }
}

BOOST_AUTO_TEST_CASE(many_scores_are_ranked_exactly_on_any_number_of_threads) {
  // The scores are whole numbers, so that counting the weight at each gives the expected metrics.
  for (const std::size_t levels : {1U, 7U, 50'000U}) {
    std::mt19937_64 random(1);
    std::array<ValueSketch, 2> scores;
    std::vector<std::array<double, 2>> weight_at(levels);
    for (int row = 0; row < 100'000; ++row) {
      const std::size_t level = random() % levels;
      const std::size_t label = random() % (2 * levels) <= level ? 1 : 0;
      scores[label].push_back({static_cast<double>(level), 0.1 + row % 3});
      weight_at[level][label] += scores[label].back().weight;
    }

    std::array<double, 2> above{};
    double pairs = 0.0;
    double precision = 0.0;
    for (const auto [negative, positive] : std::views::reverse(weight_at)) {
      pairs += negative * (above[1] + positive / 2);
      above = {above[0] + negative, above[1] + positive};
      if (positive > 0.0) precision += positive * above[1] / (above[0] + above[1]);
    }

    const RankingMetrics one = measure_ranking(scores[1], scores[0], false, 1);
    BOOST_TEST(std::abs(*one.roc_auc - pairs / (above[0] * above[1])) < 1e-10);
    BOOST_TEST(std::abs(*one.average_precision - precision / above[1]) < 1e-10);
    BOOST_TEST(*measure_ranking(scores[1], scores[0], false, 5).roc_auc == *one.roc_auc);

    reduce_many_scores(scores[0], 4000, 3);
    BOOST_TEST(scores[0].size() < 4010U);
    const RankingMetrics reduced = measure_ranking(scores[1], scores[0], false, 2);
    BOOST_TEST(std::abs(*reduced.roc_auc - *one.roc_auc) < 1e-4);
    BOOST_TEST(std::abs(*reduced.average_precision - *one.average_precision) < 1e-4);
  }
}

BOOST_AUTO_TEST_CASE(unseen_labels_of_multilabel_rows_count_as_false_negatives) {
  // True and predicted label sets: {3, 17} and {3, 17}; {3, 99} and {17}; {} and {4}; {99} and {}.
  // f1_score: 4/9 and 1/3; precision and recall, macro: 0.375.
  MetricSums sums = MetricSums::create(3, true);
  sums.add_labels({.actual = {0, 2}, .predicted = {0, 2}});
  sums.add_labels({.actual = {0}, .unseen = {99}, .predicted = {2}});
  sums.add_labels({.predicted = {1}});
  sums.add_labels({.unseen = {99}});
  const Metrics m = compute_metrics(sums);
  BOOST_TEST(m.micro_f1() == 4.0 / 9, boost::test_tools::tolerance(1e-15));
  BOOST_TEST(m.macro_f1() == 1.0 / 3, boost::test_tools::tolerance(1e-15));
  BOOST_TEST(m.macro_precision() == 0.375);
  BOOST_TEST(m.macro_recall() == 0.375);
}

BOOST_AUTO_TEST_CASE(the_confusion_matrix_counts_unseen_classes_as_errors) {
  // There are three outputs, and feature f favours output f.
  Weights weights{.w = std::vector<double>(24), .bias = {0, 0, 0}};
  for (std::size_t f = 0; f < 3; ++f) weights.w[f * 3 + f] = 1.0;
  const TrainingRows rows =
      labelled_rows({0, 1, 2, 2, 1}, RowLabels(3, false, {0, 1, 2, 3, 4, 5}, {0, 1, 2, 0, 3}, {7}));
  const Metrics m = measure(weights, rows, Loss::kHinge, 1);
  BOOST_TEST((m.confusion == std::vector<double>{1, 0, 1, 0, 0, 1, 0, 0, 0, 0, 1, 0, 0, 1, 0, 0}));
  BOOST_TEST((m.unseen == std::vector<float>{7}));
  BOOST_TEST(m.rows == 5U);
  BOOST_TEST(m.accuracy() == 0.6);
  BOOST_TEST(m.majority_accuracy() == 0.4);
  BOOST_TEST(m.labels[1].predicted == 2U);  // includes the row of the unseen class
  BOOST_TEST(m.labels[1].actual == 1U);
  BOOST_TEST(m.balanced_accuracy() == (0.5 + 1 + 1 + 0) / 4, boost::test_tools::tolerance(1e-15));
  BOOST_TEST(std::isnan(m.roc_auc));
}

BOOST_AUTO_TEST_CASE(an_unseen_class_has_the_loss_of_a_zero_score) {
  const Weights weights{.w = {1, 0, 0, 0, 2, 0, 0, 0, 3}, .bias = {0, 0, 0}};
  const auto compute_loss = [&](Loss loss, RowLabels labels) {
    return evaluate(weights, make_rows({{{1, 1.0F}}}, std::move(labels), 3), loss, 1).mean_loss;
  };
  // The scores are 0, 2 and 0. The row's unseen class also gets the score 0.
  const double rivals = std::exp(0.0) + std::exp(2.0) + std::exp(0.0);
  BOOST_TEST(compute_loss(Loss::kLogistic, RowLabels(3, false, {0, 1}, {3}, {9})) ==
                 std::log(1.0 + rivals),
             boost::test_tools::tolerance(1e-12));
  for (const Loss loss : {Loss::kHinge, Loss::kLogistic}) {
    BOOST_TEST(compute_loss(loss, RowLabels(3, false, {0, 1}, {3}, {9})) ==
               compute_loss(loss, RowLabels(3, false, {0, 0}, {})));
  }
}

BOOST_AUTO_TEST_CASE(metrics_match_the_evaluation_and_neither_depends_on_the_thread_count) {
  const TrainingRows rows = toy_rows(20'000, 64, 0.2);
  const Weights weights = toy_weights(64);
  const Metrics one = measure(weights, rows, Loss::kLogistic, 1);
  const Metrics evaluation = evaluate(weights, rows, Loss::kLogistic, 1);
  BOOST_TEST(one.accuracy() == evaluation.accuracy());
  BOOST_TEST(one.log_loss == evaluation.mean_loss, boost::test_tools::tolerance(1e-7));
  for (const unsigned threads : {2U, 3U, 7U}) {
    BOOST_TEST((measure(weights, rows, Loss::kLogistic, threads) == one));
    const Metrics many = evaluate(weights, rows, Loss::kLogistic, threads);
    BOOST_TEST(many.mean_loss == evaluation.mean_loss);
    BOOST_TEST(many.correct == evaluation.correct);
  }
}

BOOST_AUTO_TEST_CASE(zero_probability_for_the_true_label_gives_a_finite_log_loss) {
  BOOST_TEST(measure_two_classes({-1000}, {}).log_loss == 52 * std::log(2.0),
             boost::test_tools::tolerance(1e-7));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
