#include "sgd/refinement/methods/mean_loss.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <functional>
#include <set>

#include "tests/sgd/learn/objective.hpp"
#include "tests/sgd/refinement/dense_problem.hpp"
#include "tests/sgd/rows/training_set.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(mean_loss)

namespace {

using LossCheck =
    std::function<void(const TrainingRows&, const UpdateRule&, const Eigen::VectorXd& parameters)>;

/// Returns `rows` with their targets rounded to counts, of which some are 0.
TrainingRows to_counts(const TrainingRows& rows) {
  std::vector<float> counts;
  for (const float target : rows.targets()) counts.push_back(std::round(std::max(0.0F, target)));
  RowLabels labels(counts);
  labels.set_weights({rows.weights().begin(), rows.weights().end()});
  return reshape(rows, labels, rows.feature_count());
}

/// Runs `check` for each loss with each task that it supports, with and without weights.
void for_each_objective(const LossCheck& check) {
  for (const Task task : {Task::kRegression, Task::kBinary, Task::kMulticlass, Task::kMultilabel}) {
    for (const Loss loss : {Loss::kHinge, Loss::kLogistic, Loss::kSquaredHinge, Loss::kSquared,
                            Loss::kHuber, Loss::kPoisson}) {
      if (is_regression(loss) != (task == Task::kRegression)) continue;
      for (const bool is_weighted : {false, true}) {
        TrainingRows rows = make_dense_rows(random_matrix(40, 4), task, is_weighted);
        if (traits(loss).has_log_link()) rows = to_counts(rows);
        UpdateRule rule{.loss = loss, .has_bias = true, .preconditioner = {}};
        if (is_weighted && task != Task::kRegression) {
          rule.class_weight = {{2.0F, 0.5F}, {1.0F, 1.0F}, {0.25F, 3.0F}};
          rule.class_weight.resize(rows.output_count());
        }
        BOOST_TEST_CONTEXT(to_string(loss)
                           << ", task " << static_cast<int>(task) << ", weighted " << is_weighted) {
          // The irrational factor keeps the margins off the corners of the losses.
          check(rows, rule, std::sqrt(2.0) * random_matrix(5 * rows.output_count(), 1, 3));
        }
      }
    }
  }
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_gradient_and_the_hessian_match_finite_differences) {
  for_each_objective(
      [](const TrainingRows& rows, const UpdateRule& rule, const Eigen::VectorXd& parameters) {
        constexpr double kStep = 1e-6;
        LocalProblem local(rows, rule);
        local.partitions = {{0, 7}, {7, 7}, {7, 40}};
        const LossPoint point = local.evaluate(parameters);
        const LossHessian hessian = local.loss.compute_hessian(point.parameters);
        const Eigen::VectorXd gradient = to_eigen(point.gradient);
        BOOST_TEST_REQUIRE(hessian.head.rows() == parameters.size());
        for (Eigen::Index i = 0; i < parameters.size(); ++i) {
          const Eigen::VectorXd step = kStep * Eigen::VectorXd::Unit(parameters.size(), i);
          const LossPoint above = local.evaluate(parameters + step);
          const LossPoint below = local.evaluate(parameters - step);
          BOOST_TEST(std::abs((above.loss - below.loss) / (2 * kStep) - gradient[i]) < 1e-7);
          const Eigen::VectorXd column =
              (to_eigen(above.gradient) - to_eigen(below.gradient)) / (2 * kStep);
          BOOST_TEST((column - hessian.head.col(i)).norm() < 1e-7);
        }
      });
}

BOOST_AUTO_TEST_CASE(the_loss_is_that_of_evaluate_apart_from_rounded_corners) {
  for_each_objective(
      [](const TrainingRows& rows, const UpdateRule& rule, const Eigen::VectorXd& parameters) {
        LocalProblem local(rows, rule);
        if (rule.loss != Loss::kHuber) local.loss.set_function({rule.loss, 1e-9});
        const auto first_weight = parameters.begin() + rows.output_count();
        const Weights weights{.w = {first_weight, parameters.end()},
                              .bias = {parameters.begin(), first_weight}};
        const double expected = evaluate(weights, rows, rule.loss, 1, rule.class_weight).mean_loss;
        BOOST_TEST(local.evaluate(parameters).loss == expected, boost::test_tools::tolerance(1e-9));
      });
}

BOOST_AUTO_TEST_CASE(validation_rows_count_like_rows_of_weight_zero) {
  const TrainingRows rows =
      make_dense_rows(random_matrix(40, 4), Task::kBinary, /*is_weighted=*/true);
  const UpdateRule rule{.loss = Loss::kLogistic, .has_bias = true, .preconditioner = {}};
  LocalProblem local(rows, rule);
  RowLabels labels = rows.labels();
  std::vector weights(rows.weights().begin(), rows.weights().end());
  for (std::size_t i = 0; i < 40; ++i) {
    if (local.problem.validation->contains(rows, i)) weights[i] = 0.0F;
  }
  labels.set_weights(weights);
  TrainingRows masked = rows;
  masked = reshape(masked, labels, 4);
  const Eigen::VectorXd parameters = random_matrix(5, 1);
  local.loss.set_function({.validation = Validation::kByContent});
  const LossPoint got = local.evaluate(parameters);
  const LossPoint expected = LocalProblem(masked, rule).evaluate(parameters);
  BOOST_TEST(got.validation_rows > 0.0);
  BOOST_TEST(std::abs(got.loss - expected.loss) < 1e-15);
  BOOST_TEST((to_eigen(got.gradient) - to_eigen(expected.gradient)).norm() < 1e-15);
}

BOOST_AUTO_TEST_CASE(the_folds_divide_the_rows_among_them) {
  LocalProblem local(make_dense_rows(random_matrix(500, 4), Task::kBinary), {.preconditioner = {}});
  for (const Validation validation : {Validation::kByContent, Validation::kByPosition}) {
    double rows = 0.0;
    for (std::uint8_t fold = 0; fold < kMaxFolds; ++fold) {
      local.loss.set_function({.validation = validation, .fold = fold});
      const double count = local.evaluate(Eigen::VectorXd::Zero(5)).validation_rows;
      BOOST_TEST(std::abs(count - 100) < 30);
      rows += count;
    }
    BOOST_TEST(rows == 500);
  }
}

BOOST_AUTO_TEST_CASE(a_row_of_weight_zero_may_have_a_loss_that_overflows) {
  RowLabels labels({1.0F, 1e30F});
  labels.set_weights(std::vector{1.0F, 0.0F});
  const LocalProblem local(make_rows({{{0, 1.0F}}, {{0, 1.0F}}}, labels, 1),
                           {.loss = Loss::kSquared, .preconditioner = {}});
  PassRequest request = local.first_request;
  request.computes_in_floats = true;
  BOOST_TEST(local.sum_partitions(request).is_finite());
}

BOOST_AUTO_TEST_CASE(validation_rows_depend_only_on_the_input_values) {
  static constexpr std::uint32_t kRows = 1'000;
  static constexpr std::uint32_t kColumns = 600;
  // Stores the columns of `input` rotated by `shift`, centred and scaled.
  const auto select = [](const Eigen::MatrixXd& input, std::uint32_t shift, double offset,
                         double scale) {
    ValidationRows validation(0.2, kColumns);
    Eigen::MatrixXd x(kRows, kColumns);
    for (std::uint32_t j = 0; j < kColumns; ++j) {
      const std::uint32_t id = (j + shift) % kColumns;
      x.col(j) = (input.col(id).array() - offset) / scale;
      validation.add_feature({id, scale, offset});
    }
    const TrainingRows rows = make_dense_rows(x, Task::kBinary);
    Eigen::ArrayXi marks(kRows);
    for (std::uint32_t i = 0; i < kRows; ++i) marks[i] = validation.contains(rows, i) ? 1 : 0;
    return marks;
  };
  const Eigen::ArrayXXd x = random_matrix(kRows, kColumns);
  for (const Eigen::MatrixXd& input : std::vector<Eigen::MatrixXd>{
           x.matrix(), x.sign().matrix(), x.max(0.0).matrix(), (x + 3'000).matrix()}) {
    const double offset = std::round(input.mean());
    const Eigen::ArrayXi marks = select(input, 0, offset, 1.0);
    BOOST_TEST(std::abs(marks.sum() - 200) < 50);
    BOOST_TEST((marks != select(input, 7, offset + 0.3, 1.7)).count() < 10);
  }
}

BOOST_AUTO_TEST_CASE(the_census_counts_observations_and_not_copies_or_units) {
  const auto count = [](const Eigen::MatrixXd& x, const std::function<float(std::size_t)>& label,
                        float weight) {
    TrainingRows rows = make_dense_rows(x, Task::kRegression);
    std::vector<float> targets;
    for (std::size_t i = 0; i < rows.row_count(); ++i) targets.push_back(label(i));
    RowLabels labels(targets);
    labels.set_weights(std::vector(targets.size(), weight));
    rows = reshape(rows, labels, rows.feature_count());
    LocalProblem local(rows, {.loss = Loss::kSquared, .preconditioner = {}});
    local.partitions = {{0, 1'000}, {1'000, rows.row_count()}};
    return local.loss.take_census().effective_sample_size;
  };
  const auto periodic = [](std::size_t i) { return static_cast<float>(i % 1'000); };
  const auto distinct = [](std::size_t i) { return static_cast<float>(i); };
  const Eigen::MatrixXd once = random_matrix(1'000, 40);
  const Eigen::MatrixXd thrice = once.replicate(3, 1);
  for (const float weight : {0.001F, 1.0F, 1e6F}) {
    BOOST_TEST(count(once, periodic, weight) == 1'000);
  }
  BOOST_TEST(count(thrice, periodic, 1.0F) == 1'000);
  const auto with_typos = [&](std::size_t i) { return i < 30 ? -1.0F : periodic(i); };
  BOOST_TEST(count(thrice, with_typos, 1.0F) == 1'000);
  BOOST_TEST(count(thrice, distinct, 0.5F) == 3'000);
  BOOST_TEST(count(thrice, distinct, 5.0F) == 15'000);  // A table of frequencies.
}

BOOST_AUTO_TEST_CASE(different_sets_of_indicators_have_different_hashes) {
  std::vector<Entries> pairs;
  for (std::uint32_t a = 0; a < 100; ++a) {
    for (std::uint32_t b = 0; b < a; ++b) pairs.push_back({{b, 1.0F}, {a, 1.0F}});
  }
  const TrainingRows rows = make_rows(pairs, RowLabels(std::vector(pairs.size(), 1.0F)), 100);
  std::set<std::uint64_t> hashes;
  for (std::size_t i = 0; i < pairs.size(); ++i) hashes.insert(rows.hash_features(i));
  BOOST_TEST(hashes.size() >= pairs.size() * 99 / 100);
}

BOOST_AUTO_TEST_CASE(the_tail_of_a_wide_hessian_is_the_diagonal_for_centred_columns) {
  const Eigen::MatrixXd x = random_matrix(100, 600).array() + 0.5;
  LocalProblem local(make_dense_rows(x, Task::kRegression),
                     {.loss = Loss::kSquared, .has_bias = true, .preconditioner = {}});
  const LossHessian hessian = local.loss.compute_hessian(local.first_request.parameters);
  BOOST_TEST_REQUIRE(hessian.tail == 128U);
  for (std::uint32_t j = 0; j < 600; ++j) {
    const double mean = j + 1 < hessian.tail ? 0.0 : x.col(j).mean();
    BOOST_TEST(std::abs(hessian.centres[j + 1] - mean) < 1e-6);
    BOOST_TEST(std::abs(hessian.diagonal[j + 1] - (x.col(j).array() - mean).square().mean()) <
               1e-6);
  }
}

BOOST_AUTO_TEST_CASE(a_pass_that_does_not_fit_the_problem_is_invalid) {
  const LocalProblem local(make_dense_rows(random_matrix(40, 4), Task::kMulticlass),
                           {.preconditioner = {}});
  const auto is_valid_after = [&](void (*change)(PassRequest&, SolverState&)) {
    SolverPass pass{local.first_request,
                    {.function = local.first_request.function, .l2 = local.problem.l2}};
    change(pass.request, pass.state);
    return is_valid(pass, local.problem);
  };
  BOOST_TEST(is_valid_after([](auto&, auto&) {}));
  BOOST_TEST(
      !is_valid_after([](auto& r, auto&) { r.parameters = PassVector(std::vector(14, 0.0)); }));
  BOOST_TEST(!is_valid_after([](auto& r, auto&) { r.parameters = r.parameters.convert(true); }));
  BOOST_TEST(!is_valid_after([](auto& r, auto&) { r.function.loss = Loss::kSquared; }));
  BOOST_TEST(!is_valid_after([](auto& r, auto&) { r.function.width = 0.0; }));
  BOOST_TEST(!is_valid_after([](auto& r, auto&) { r.kind = PassKind::kResiduals; }));
  BOOST_TEST(!is_valid_after([](auto& r, auto&) { r.kind = PassKind::kCovariance; }));
  BOOST_TEST(!is_valid_after([](auto& r, auto&) { ++r.hessian.head_columns; }));
  BOOST_TEST(!is_valid_after([](auto&, auto& s) { s.l2 *= 2; }));
  BOOST_TEST(!is_valid_after([](auto&, auto& s) { s.scales = {0.0}; }));
  BOOST_TEST(!is_valid_after([](auto&, auto& s) { s.function.loss = Loss::kLogistic; }));
  BOOST_TEST(!is_valid_after([](auto&, auto& s) { s.stage = SolverStage::kCommonPenalty; }));
  BOOST_TEST(!is_valid_after([](auto&, auto& s) { s.stage = SolverStage::kSearch; }));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
