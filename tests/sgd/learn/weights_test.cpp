#include "sgd/learn/rule/weights.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <limits>
#include <random>
#include <vector>

#include "sgd/learn/metrics/evaluate.hpp"
#include "sgd/learn/rule/update_rule.hpp"
#include "tests/sgd/learn/objective.hpp"
#include "tests/sgd/learn/toy_rows.hpp"
#include "tests/sgd/rows/training_set.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(weights)

BOOST_AUTO_TEST_CASE(weights_follow_from_the_sums_by_the_update_rule) {
  const UpdateRule rule{.has_bias = true, .lambda = 0.5, .preconditioner = {0.25F, 2.0F}};
  SharedSums sums({2, 1});
  sums.add({SumsLayout::kUpdatesCell, 100});
  sums.add({SumsLayout::kDiscountCell, 4 * 256});
  sums.add({SumsLayout::gradient_norm_cell(0), 2 << 24});
  sums.add({SumsLayout::bias_cell(0), 3 << 19});
  sums.add({sums.layout().scalar_count() + 1, -640});
  const Weights weights = compute_weights(sums.snapshot(), rule);
  BOOST_TEST(weights.w[0] == 0.0);
  BOOST_TEST(weights.w[1] == -10.0 / (1.0 + 0.5 * 96 + 2.0 * 3.0));
  BOOST_TEST((weights.bias == std::vector{0.5}));
}

// Xiao 2010: regularized dual averaging keeps a weight at 0 while its sum is within t·λ₁.
BOOST_AUTO_TEST_CASE(with_l1_sums_within_the_threshold_give_zero_weights) {
  UpdateRule rule{.lambda = 0.5, .preconditioner = {1.0F, 1.0F, 1.0F}, .l1 = 0.05};
  SharedSums sums({3, 1});
  sums.add({SumsLayout::kUpdatesCell, 100});
  const std::uint32_t first = sums.layout().scalar_count();
  sums.add({first, 5 * 64});       // exactly t·λ₁
  sums.add({first + 1, 8 * 64});   // 3 more
  sums.add({first + 2, -6 * 64});  // 1 more
  const Weights weights = compute_weights(sums.snapshot(), rule);
  const double denominator = 1.0 + 0.5 * 100 + 1.0;
  BOOST_TEST(weights.w[0] == 0.0);
  BOOST_TEST(weights.w[1] == 3.0 / denominator);
  BOOST_TEST(weights.w[2] == -1.0 / denominator);
  BOOST_TEST(objective(weights, rule, 2.0) ==
                 0.25 * (9.0 + 1.0) / (denominator * denominator) + 0.05 * 4.0 / denominator + 2.0,
             boost::test_tools::tolerance(1e-12));
}

BOOST_AUTO_TEST_CASE(the_mean_loss_uses_sample_weights) {
  TrainingRows rows = toy_rows(100, 64, 0.1);
  const Weights weights = toy_weights(64);
  const auto compute_loss = [&](std::uint64_t first, std::uint64_t last) {
    return compute_metrics(sum_metrics(weights, rows, {first, last}, {Loss::kHinge})).mean_loss;
  };
  const double first = compute_loss(0, 50);
  const double second = compute_loss(50, 100);
  std::vector<float> sample_weights(100, 3.0F);
  std::fill(sample_weights.begin() + 50, sample_weights.end(), 0.5F);
  RowLabels labels = rows.labels();
  labels.set_weights(sample_weights);
  rows = reshape(rows, std::move(labels), 64);
  BOOST_TEST(compute_loss(0, 100) == (3.0 * first + 0.5 * second) / 3.5,
             boost::test_tools::tolerance(1e-12));
}

BOOST_AUTO_TEST_CASE(the_loss_of_the_zero_model_follows_from_the_labels) {
  const auto check = [](const TrainingRows& rows, const UpdateRule& rule) {
    const Weights zero{.w = std::vector<double>(rows.feature_count() * rows.output_count()),
                       .bias = std::vector<double>(rows.output_count(), rule.target.centre),
                       .unit = rule.target.unit};
    BOOST_TEST(zero_model_loss(rows, {0, rows.row_count()}, rule) ==
                   evaluate(zero, rows, rule.loss, 1, rule.class_weight).mean_loss,
               boost::test_tools::tolerance(1e-12));
  };
  TrainingRows rows = toy_rows(100, 64);
  std::vector<float> sample_weights(100, 3.0F);
  std::fill(sample_weights.begin() + 50, sample_weights.end(), 0.5F);
  RowLabels labels = rows.labels();
  labels.set_weights(sample_weights);
  rows = reshape(rows, std::move(labels), 64);
  const std::vector<ClassWeight> three{{2.0F, 0.5F}, {3.0F, 0.25F}, {5.0F, 1.0F}};
  for (const Loss loss : {Loss::kHinge, Loss::kLogistic, Loss::kSquaredHinge}) {
    check(rows, {.loss = loss, .preconditioner = {}});
    check(rows, {.loss = loss, .preconditioner = {}, .class_weight = {{3.0F, 0.5F}}});
    check(one_row(1.0F, {1}), {.loss = loss, .preconditioner = {}, .class_weight = three});
    check(one_row(1.0F, {0, 2}, true), {.loss = loss, .preconditioner = {}, .class_weight = three});
  }
  for (const Loss loss : {Loss::kSquared, Loss::kHuber}) {
    check(rows, {.loss = loss, .preconditioner = {}, .target = {.centre = 0.75, .unit = 2.0}});
  }
}

BOOST_AUTO_TEST_CASE(the_mean_loss_uses_class_weights) {
  const TrainingRows rows = toy_rows(1'000, 64, 0.1);
  const Weights weights = toy_weights(64);
  const auto loss_with = [&](ClassWeight weight) {
    return evaluate(weights, rows, Loss::kSquaredHinge, 1, std::vector{weight}).mean_loss;
  };
  const double positive = loss_with({1.0F, 0.0F});
  const double negative = loss_with({0.0F, 1.0F});
  BOOST_TEST(positive > 0.1);
  BOOST_TEST(negative > 0.1);
  BOOST_TEST(loss_with({3.0F, 0.5F}) == 3 * positive + 0.5 * negative,
             boost::test_tools::tolerance(1e-12));
  BOOST_TEST(evaluate(weights, rows, Loss::kSquaredHinge, 1).mean_loss == positive + negative,
             boost::test_tools::tolerance(1e-12));
}

BOOST_AUTO_TEST_CASE(each_output_has_the_same_weights_as_a_single_output_model) {
  constexpr std::uint32_t kFeatures = 5;
  constexpr std::uint32_t kOutputs = 3;
  const UpdateRule rule{
      .has_bias = true, .lambda = 1e-3, .preconditioner = {0.1F, 0.7F, 0.01F, 1, 0.33F}};
  std::mt19937 random(11);
  SharedSums together({kFeatures, kOutputs});
  together.add({SumsLayout::kUpdatesCell, 12'345});
  for (std::uint32_t output = 0; output < kOutputs; ++output) {
    SharedSums alone({kFeatures, 1});
    alone.add({SumsLayout::kUpdatesCell, 12'345});
    const auto add = [&](std::uint32_t cell_together, std::uint32_t cell_alone) {
      const auto value = static_cast<std::int64_t>(random() % 20'000);
      together.add({cell_together, value});
      alone.add({cell_alone, value});
    };
    add(SumsLayout::gradient_norm_cell(output), SumsLayout::gradient_norm_cell(0));
    add(SumsLayout::bias_cell(output), SumsLayout::bias_cell(0));
    for (std::uint32_t j = 0; j < kFeatures; ++j) {
      add(together.layout().scalar_count() + j * kOutputs + output,
          alone.layout().scalar_count() + j);
    }
    const Weights expected = compute_weights(alone.snapshot(), rule);
    const Weights weights = compute_weights(together.snapshot(), rule);
    BOOST_TEST(weights.bias.at(output) == expected.bias[0]);
    for (std::uint32_t j = 0; j < kFeatures; ++j) {
      BOOST_TEST(weights.w[j * kOutputs + output] == expected.w[j]);
    }
  }
}

BOOST_AUTO_TEST_CASE(the_highest_score_wins_and_ties_go_to_the_first_class) {
  // Scores: row 0 {1, 3, 2}, row 1 {2, 2, 0}, row 2 is empty and all its scores are the biases.
  const Weights weights{.w = {1, 3, 2, 2, 2, 0}, .bias = {0, 0, -1}};
  const auto correct = [&](std::vector<std::uint32_t> classes) {
    const TrainingRows rows =
        make_rows({{{0, 1.0F}}, {{1, 1.0F}}, {}}, RowLabels(3, false, {0, 1, 2, 3}, classes), 2);
    return evaluate(weights, rows, Loss::kHinge, 1).correct;
  };
  BOOST_TEST(correct({1, 0, 0}) == 3U);
  BOOST_TEST(correct({2, 1, 1}) == 0U);
  BOOST_TEST(correct({1, 2, 2}) == 1U);
}

BOOST_AUTO_TEST_CASE(a_row_of_an_unseen_class_counts_as_an_error) {
  const Weights weights{.w = {1, 2, 3}, .bias = {0, 0, 0}};
  const Metrics evaluation = evaluate(weights, one_row(1, {}), Loss::kHinge, 1);
  BOOST_TEST(evaluation.correct == 0U);
  // The unseen class scores 0, which is 3 below the best class.
  BOOST_TEST(evaluation.mean_loss == 4.0);
  Weights large = weights;
  large.w.resize(3 * kMaxSmallModelParameters);  // It also has the one-vs-rest term.
  BOOST_TEST(evaluate(large, one_row(1, {}), Loss::kHinge, 1).mean_loss ==
             4.0 + (2.0 + 3.0 + 4.0) / 4);
  BOOST_TEST(!evaluation.is_multilabel);
}

BOOST_AUTO_TEST_CASE(f1_matches_its_definition) {
  // The expected values come from scikit-learn's f1_score(…, zero_division=0).
  const std::vector<LabelCounts> labels{{.actual = 4, .predicted = 5, .true_positives = 3},
                                        {.actual = 2, .predicted = 0, .true_positives = 0},
                                        {.actual = 0, .predicted = 0, .true_positives = 0},
                                        {.actual = 1, .predicted = 1, .true_positives = 1}};
  const Metrics some{.is_multilabel = true, .labels = labels};
  BOOST_TEST(some.micro_f1() == 8.0 / 13.0);
  BOOST_TEST(some.macro_f1() == (6.0 / 9.0 + 0.0 + 0.0 + 1.0) / 4.0);
  const Metrics none{.is_multilabel = true, .labels = std::vector<LabelCounts>(3)};
  BOOST_TEST(none.micro_f1() == 0.0);
  BOOST_TEST(none.macro_f1() == 0.0);
}

BOOST_AUTO_TEST_CASE(multilabel_evaluation_matches_evaluating_each_output_separately) {
  constexpr std::uint32_t kOutputs = 70;  // chunks of 58 rows
  TrainingRows rows = toy_rows(1000, 64, 0.1);
  std::mt19937 random(5);
  const Weights weights = toy_weights(64, kOutputs);
  double hits = 0;  // true positives
  std::vector<std::uint64_t> start{0};
  std::vector<std::uint32_t> positive;
  std::vector<std::vector<float>> sign(kOutputs, std::vector<float>(1000, -1.0F));
  for (std::uint64_t row = 0; row < 1000; ++row) {
    for (std::uint32_t c = 0; c < kOutputs; ++c) {
      if (random() % 10 > 0) continue;
      positive.push_back(c);
      sign[c][row] = 1.0F;
      hits += naive_score(weights, rows, row, c) > 0 ? 1 : 0;
    }
    start.push_back(positive.size());
  }
  for (const Loss loss : {Loss::kHinge, Loss::kLogistic}) {
    double loss_sum = 0.0;
    double right = 0;
    for (std::uint32_t c = 0; c < kOutputs; ++c) {
      Weights alone{.w = {}, .bias = {weights.bias[c]}};
      for (std::uint32_t j = 0; j < 64; ++j) alone.w.push_back(weights.w[j * kOutputs + c]);
      rows = reshape(rows, RowLabels(sign[c]), 64);
      const Metrics output = evaluate(alone, rows, loss, 1);
      loss_sum += output.mean_loss;
      right += output.correct;
    }
    rows = reshape(rows, RowLabels(kOutputs, true, start, positive), 64);
    const Metrics all = evaluate(weights, rows, loss, 1);
    BOOST_TEST(std::abs(all.mean_loss - loss_sum) < 1e-12 * loss_sum);
    // Micro-F1 follows from fp + fn, which is kOutputs·rows minus the correct decisions.
    const double wrong = kOutputs * 1000 - right;
    BOOST_TEST(std::abs(all.micro_f1() - 1.0 / (1.0 + wrong / (2.0 * hits))) < 1e-12);
    for (const unsigned threads : {2U, 3U, 7U}) {
      const Metrics many = evaluate(weights, rows, loss, threads);
      BOOST_TEST(many.mean_loss == all.mean_loss);
      BOOST_TEST(many.correct == all.correct);
      BOOST_TEST((many.labels == all.labels));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_multilabel_row_is_correct_only_if_all_its_outputs_are) {
  const Weights weights{.w = {1, -1, 0.5}, .bias = {0, 0, 0}};  // predicts outputs 0 and 2
  const auto evaluate_one = [&](std::vector<std::uint32_t> positive) {
    return evaluate(weights, one_row(1, std::move(positive), true), Loss::kHinge, 1);
  };
  BOOST_TEST(evaluate_one({0, 2}).correct == 1U);
  for (const auto& other : {std::vector<std::uint32_t>{}, {0}, {2}, {0, 1, 2}, {1}, {1, 2}}) {
    BOOST_TEST(evaluate_one(other).correct == 0U);
  }
  BOOST_TEST(evaluate_one({0, 1}).micro_f1() == 2.0 / 4.0);
  BOOST_TEST(evaluate_one({0, 1}).macro_f1() == 1.0 / 3.0);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
