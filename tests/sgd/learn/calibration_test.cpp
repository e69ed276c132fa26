#include "sgd/learn/metrics/calibration.hpp"

#include <cmath>
#include <memory>
#include <random>

#include "sgd/job/stages/row_sums.hpp"
#include "sgd/learn/metrics/metrics.hpp"
#include "tests/sgd/learn/toy_rows.hpp"
#include "tests/support/unit_test.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(calibration)

Sigmoid fit(const std::vector<double>& scores, const std::vector<int>& positive) {
  const auto is_positive = std::make_unique<bool[]>(scores.size());
  for (std::size_t i = 0; i < scores.size(); ++i) is_positive[i] = positive[i] != 0;
  return fit_sigmoid(scores, {is_positive.get(), scores.size()});
}

/// Returns the loss that fit_sigmoid() minimizes, computed directly from the definition.
double compute_loss(const Sigmoid& sigmoid, const std::vector<double>& scores,
                    const std::vector<int>& positive) {
  double n_positive = 0;
  for (const int p : positive) n_positive += p;
  const double n_negative = static_cast<double>(scores.size()) - n_positive;
  double loss = 0;
  for (std::size_t i = 0; i < scores.size(); ++i) {
    const double t = positive[i] != 0 ? (n_positive + 1) / (n_positive + 2) : 1 / (n_negative + 2);
    loss -= t * std::log(sigmoid(scores[i])) + (1 - t) * std::log(sigmoid.complement()(scores[i]));
  }
  return loss;
}

BOOST_AUTO_TEST_CASE(the_fit_recovers_the_sigmoid_that_generated_the_labels) {
  std::mt19937 engine(5);
  std::uniform_real_distribution<double> uniform(0.0, 1.0);
  const Sigmoid truth{.slope = -2.0, .offset = 0.5};
  std::vector<double> scores(50'000);
  std::vector<int> positive;
  for (double& score : scores) {
    score = 6 * uniform(engine) - 3;
    positive.push_back(uniform(engine) < truth(score) ? 1 : 0);
  }
  const Sigmoid found = fit(scores, positive);
  BOOST_TEST(found.slope == truth.slope, boost::test_tools::tolerance(0.03));
  BOOST_TEST(found.offset == truth.offset, boost::test_tools::tolerance(0.06));
}

BOOST_AUTO_TEST_CASE(the_fit_minimises_the_loss) {
  std::mt19937 engine(9);
  for (const double unit : {1e-3, 1.0, 1e3}) {  // scores of any size
    std::vector<double> scores(500);
    std::vector<int> positive;
    for (double& score : scores) {
      score = unit * (static_cast<double>(engine() % 2000) / 1000.0 - 1.0);
      positive.push_back(score + unit * static_cast<double>(engine() % 1000) / 1000.0 > unit / 2);
    }
    const Sigmoid found = fit(scores, positive);
    const double min_loss = compute_loss(found, scores, positive);
    BOOST_TEST(found.slope < 0.0);
    for (const double step : {-0.01, 0.01}) {
      const Sigmoid other_slope{found.slope * (1 + step), found.offset};
      const Sigmoid other_offset{found.slope, found.offset + step};
      BOOST_TEST(compute_loss(other_slope, scores, positive) > min_loss);
      BOOST_TEST(compute_loss(other_offset, scores, positive) > min_loss);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_single_class_or_separable_classes_give_a_finite_sigmoid) {
  const Sigmoid only_positive = fit({1.0, 2.0, 3.0}, {1, 1, 1});
  BOOST_TEST(std::isfinite(only_positive.slope));
  BOOST_TEST(only_positive(2.0) == 0.8, boost::test_tools::tolerance(0.01));  // (3+1)/(3+2)
  const Sigmoid partition_ticks = fit({-2.0, -1.0, 1.0, 2.0}, {0, 0, 1, 1});
  BOOST_TEST(std::isfinite(partition_ticks.slope));
  BOOST_TEST(partition_ticks(2.0) > 0.5);
  BOOST_TEST(partition_ticks(2.0) < 1.0);
  const Sigmoid equal = fit({1.0, 1.0, 1.0}, {1, 0, 1});  // slope and offset are not identifiable
  BOOST_TEST(equal(1.0) > 0.5);
  BOOST_TEST(equal(1.0) < 0.7);
}

BOOST_AUTO_TEST_CASE(probabilities_do_not_overflow) {
  const Sigmoid plain;
  BOOST_TEST(plain(1e308) == 1.0);
  BOOST_TEST(plain(-1e308) == 0.0);
  BOOST_TEST(plain.complement()(40.0) > 0.0);  // 1 - P would be 0
}

BOOST_AUTO_TEST_CASE(probabilities_of_labels_are_independent) {
  std::vector<double> labels{1.0, 1.0};
  to_probabilities(Sigmoids(2), true, labels);
  BOOST_TEST(labels[0] == 1 / (1 + std::exp(-1.0)), boost::test_tools::tolerance(1e-15));
}

BOOST_AUTO_TEST_CASE(probabilities_of_classes_are_a_softmax_of_their_log_odds) {
  std::vector<double> scores{1.0, -1.0, 0.0};
  to_probabilities({{-2.0, 0.5}, {-1.0, 0.0}, {-1.0, 0.0}}, false, scores);
  const double sum = std::exp(1.5) + std::exp(-1.0) + 1.0;
  BOOST_TEST(scores[0] == std::exp(1.5) / sum, boost::test_tools::tolerance(1e-15));
  BOOST_TEST(scores[1] == std::exp(-1.0) / sum, boost::test_tools::tolerance(1e-15));
  BOOST_TEST(scores[2] == 1.0 / sum, boost::test_tools::tolerance(1e-15));
}

BOOST_AUTO_TEST_CASE(large_scores_keep_their_order_as_probabilities) {
  for (std::vector<double> scores : {std::vector<double>{383.0, 579.0, -20.0},
                                     {-9'000.0, -8'000.0, -10'000.0},
                                     {40.0, 41.0, 39.0},
                                     {-1e308, 1e308, -1e308}}) {
    to_probabilities(Sigmoids(3), false, scores);
    BOOST_TEST(scores[1] > 0.6);
    BOOST_TEST(scores[1] > scores[0]);
    BOOST_TEST(scores[0] >= scores[2]);
  }
}

BOOST_AUTO_TEST_CASE(sigmoids_are_fitted_to_the_calibration_rows_only) {
  const TrainingRows rows = toy_rows(2000, 100, 0.1);
  const Weights weights = toy_weights(100);
  std::vector<double> scores;
  std::vector<int> positive;
  for (std::uint64_t row = 1500; row < 2000; ++row) {
    scores.push_back(naive_score(weights, rows, row));
    positive.push_back(rows.target(row) > 0 ? 1 : 0);
  }
  const Sigmoid tail =
      fit_sigmoids(score_rows(weights, rows, {1500, 2000}), {.labels = {-1, 1}})[0];
  BOOST_TEST(tail.slope == fit(scores, positive).slope, boost::test_tools::tolerance(1e-9));
  BOOST_TEST(tail.offset == fit(scores, positive).offset, boost::test_tools::tolerance(1e-9));
}

BOOST_AUTO_TEST_CASE(the_temperature_matches_the_smoothed_frequency_of_the_best_class) {
  // All rows score the first of three classes highest, and `correct` of the 98 rows have it.
  const auto fit_temperature = [](std::size_t correct, double margin) {
    std::vector<double> scores;
    for (int row = 0; row < 98; ++row)
      scores.insert(scores.end(), {margin + row, 0.0 + row, 0.0 + row});
    std::vector<std::uint32_t> classes(correct, 0);
    classes.resize(98, 2);
    return fit_inverse_temperature(scores, classes);
  };
  for (const std::size_t correct : {49U, 98U}) {
    const double probability = 0.99 * static_cast<double>(correct) / 98 + 0.01 / 3;
    for (const double margin : {0.1, 200.0}) {
      BOOST_TEST(fit_temperature(correct, margin) ==
                     std::log(2 * probability / (1 - probability)) / margin,
                 boost::test_tools::tolerance(0.002));
    }
  }
  BOOST_TEST(fit_temperature(0, 1.0) == 1e-3);  // The order of the classes is never reversed.
}

BOOST_AUTO_TEST_CASE(more_rows_hold_out_a_smaller_share) {
  BOOST_TEST(calibration_row_count(100) == 20U);
  BOOST_TEST(calibration_row_count(15'000) == 2'000U);
  BOOST_TEST(calibration_row_count(30'000) == 3'000U);
  BOOST_TEST(calibration_row_count(1'000'000) == 20'000U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
