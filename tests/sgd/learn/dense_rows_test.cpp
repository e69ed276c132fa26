// The learner must compute the same from dense rows as from the same rows in the sparse layout,
// which the other tests compare with the definitions.
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <vector>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/kernels/row_block.hpp"
#include "sgd/refinement/methods/kronecker_preconditioner.hpp"
#include "sgd/refinement/methods/mean_loss.hpp"
#include "sgd/refinement/solver/solver.hpp"
#include "tests/sgd/learn/objective.hpp"
#include "tests/sgd/refinement/dense_problem.hpp"
#include "tests/sgd/rows/training_set.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(dense_rows)

namespace {

constexpr std::pair<Task, Loss> kProblems[] = {
    {Task::kBinary, Loss::kHinge},        {Task::kBinary, Loss::kLogistic},
    {Task::kBinary, Loss::kSquaredHinge}, {Task::kRegression, Loss::kSquared},
    {Task::kRegression, Loss::kHuber},    {Task::kMulticlass, Loss::kLogistic},
    {Task::kMulticlass, Loss::kHinge},    {Task::kMultilabel, Loss::kSquaredHinge}};

std::vector<InstructionSet> list_instruction_sets() {
  if (best_instruction_set() == InstructionSet::kPortable) return {InstructionSet::kPortable};
  return {InstructionSet::kPortable, best_instruction_set()};
}

/// Returns `rows`, which list all their features in order, in the dense layout. The model has
/// `unused` more features than the matrix.
TrainingRows to_dense_layout(const TrainingRows& rows, std::uint32_t unused = 0) {
  return {RowMatrix::dense(rows.features(0).size(),
                           Array<float>::copy_of(rows.matrix().all_values()), rows.nonzero_count()),
          rows.labels(), rows.feature_count() + unused};
}

double max_difference(const auto& a, const auto& b) {
  BOOST_TEST_REQUIRE(std::size(a) == std::size(b));
  double largest = 0.0;
  for (decltype(a.size()) i = 0; i < a.size(); ++i) {
    const double difference = std::abs(static_cast<double>(a[i]) - static_cast<double>(b[i]));
    if (!(difference <= largest)) largest = difference;
  }
  return largest;
}

/// A worker's model and statistics, which start at arbitrary values.
struct KernelState {
  explicit KernelState(const TrainingRows& rows, double l1)
      : params(rows.output_count()), stats(rows.output_count()) {
    params.lookahead = 2.0;
    params.denominator = 300.0;
    params.l1 = l1;
    params.threshold = l1 > 0 ? 0.3 : 0.0;
    for (std::uint32_t i = 0; i < rows.feature_count() * rows.output_count(); ++i) {
      u.push_back(std::sin(static_cast<float>(i)));
      inverse_scale.push_back(0.75F + std::cos(static_cast<float>(i)) / 4);
    }
    is_dirty.resize((u.size() + kTileSize - 1) / kTileSize);
  }

  void train(InstructionSet set, const TrainingRows& rows, RowRange range, Loss loss) {
    get_kernels(set).train_window(rows, range, loss, params,
                                  {u.data(), inverse_scale.data(), is_dirty.data()}, stats);
  }

  WindowParams params;
  WindowStats stats;
  std::vector<float> u{};
  std::vector<float> inverse_scale{};
  std::vector<std::uint8_t> is_dirty{};
};

/// Returns rows of `columns` columns that share four strong factors and have a common offset.
Eigen::MatrixXd make_correlated_matrix(Eigen::Index rows, Eigen::Index columns) {
  Eigen::MatrixXd x = random_matrix(rows, columns, 3).array() + 0.5;
  const Eigen::MatrixXd factors = random_matrix(rows, 4, 4);
  const Eigen::MatrixXd loadings = random_matrix(4, columns, 5);
  x.rightCols(columns - 3) += 2 * factors.lazyProduct(loadings.rightCols(columns - 3));
  return x;
}

UpdateRule make_l2_rule(Loss loss, double lambda) {
  return {.loss = loss, .has_bias = true, .lambda = lambda, .preconditioner = {}};
}

}  // namespace

BOOST_AUTO_TEST_CASE(training_takes_the_same_steps_in_both_layouts) {
  for (const auto& [task, loss] : kProblems) {
    const TrainingRows sparse = make_dense_rows(random_matrix(75, 37), task, true);
    const TrainingRows dense = to_dense_layout(sparse);
    // With several outputs, dense groups are larger, so only single rows give the same steps.
    const std::uint32_t step = sparse.output_count() == 1 ? 35 : 1;
    for (const InstructionSet set : list_instruction_sets()) {
      for (const double l1 : {0.0, 1e-3}) {
        KernelState expected(sparse, l1);
        KernelState actual(dense, l1);
        for (std::uint32_t first = 5; first < 75; first += step) {
          expected.train(set, sparse, {first, step}, loss);
          actual.train(set, dense, {first, step}, loss);
        }
        BOOST_TEST_CONTEXT(to_string(loss) << ", " << to_string(set) << ", L1 " << l1) {
          BOOST_TEST(max_difference(actual.u, KernelState(dense, l1).u) > 1.0);
          BOOST_TEST(max_difference(actual.u, expected.u) < 1e-3);
          BOOST_TEST(max_difference(actual.stats.loss, expected.stats.loss) < 1e-3);
          BOOST_TEST(actual.stats.errors == expected.stats.errors);
          BOOST_TEST(actual.stats.nonzeros == expected.stats.nonzeros);
          BOOST_TEST(actual.is_dirty == expected.is_dirty);
        }
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(a_group_with_several_outputs_adds_the_steps_of_its_rows) {
  constexpr std::uint32_t kRows = WindowStats::kMaxGroupRows;
  const TrainingRows sparse = make_dense_rows(random_matrix(kRows + 3, 200), Task::kMulticlass);
  const KernelState start(sparse, 0.0);
  for (const InstructionSet set : list_instruction_sets()) {
    std::vector<float> expected = start.u;
    for (std::uint32_t row = 3; row < kRows + 3; ++row) {
      KernelState alone = start;
      alone.train(set, sparse, {row, 1}, Loss::kLogistic);
      for (std::size_t i = 0; i < expected.size(); ++i) expected[i] += alone.u[i] - start.u[i];
    }
    KernelState group = start;
    group.train(set, to_dense_layout(sparse), {3, kRows}, Loss::kLogistic);
    BOOST_TEST(max_difference(group.u, expected) < 1e-4);
  }
}

BOOST_AUTO_TEST_CASE(the_loss_and_its_derivatives_are_the_same_in_both_layouts) {
  for (const auto& [task, loss] : kProblems) {
    TrainingRows sparse = make_dense_rows(random_matrix(700, 9), task, true);
    const TrainingRows dense = to_dense_layout(sparse, 2);
    sparse = reshape(sparse, sparse.labels(), dense.feature_count());
    const UpdateRule rule = make_l2_rule(loss, 0.0);
    const Eigen::VectorXd point = random_matrix(12 * dense.output_count(), 1);
    const LossPoint expected = LocalProblem(sparse, rule).evaluate(point);
    for (const InstructionSet set : list_instruction_sets()) {
      LocalProblem local(dense, rule);
      local.resources = {2, set};
      const LossPoint actual = local.evaluate(point);
      BOOST_TEST(std::abs(actual.loss - expected.loss) < 1e-12);
      BOOST_TEST(max_difference(to_eigen(actual.gradient), to_eigen(expected.gradient)) < 1e-12);
    }
    const Weights weights = toy_weights(dense.feature_count(), dense.output_count());
    const Metrics result = evaluate(weights, dense, loss, 2);
    BOOST_TEST(result.correct == evaluate(weights, sparse, loss, 1).correct);
    BOOST_TEST(std::abs(result.mean_loss - evaluate(weights, sparse, loss, 1).mean_loss) < 1e-12);
  }
}

BOOST_AUTO_TEST_CASE(passes_in_single_precision_give_nearly_the_same_sums) {
  for (const auto& [task, loss] : kProblems) {
    const TrainingRows sparse = make_dense_rows(random_matrix(50, 603), task, true);
    for (const TrainingRows& rows : {sparse, to_dense_layout(sparse)}) {
      LocalProblem local(rows, make_l2_rule(loss, 0.0));
      PassRequest request = local.first_request;
      request.parameters = local.to_planned(random_matrix(604 * rows.output_count(), 1) / 7);
      for (const PassKind kind : {PassKind::kGradient, PassKind::kCurvature}) {
        request.kind = kind;
        request.computes_in_floats = false;
        const PassSums expected = local.sum_partitions(request);
        request.computes_in_floats = true;
        const PassSums actual = local.sum_partitions(request);
        BOOST_TEST(max_difference(actual.scalars, expected.scalars) < 1e-3);
        for (std::size_t i = 0; i < expected.vectors.size(); ++i) {
          BOOST_TEST(max_difference(to_eigen(actual.vectors[i]), to_eigen(expected.vectors[i])) <
                     5e-4);
        }
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(squares_are_summed_across_segments_of_different_layouts) {
  const TrainingRows sparse = make_dense_rows(random_matrix(10, 3), Task::kBinary);
  const TrainingRows dense = to_dense_layout(sparse);
  ColumnAccumulator accumulator(Array<double>(4), 1);
  RowBlock<double> block;
  block.assign(sparse.matrix(), 9, 1);
  block.square();
  accumulator.add(block, std::vector{1.0}.data());
  block.assign(dense.matrix(), 0, 2);
  block.square();
  accumulator.add(block, std::vector{10.0, 100.0}.data());
  const Array<double> sums = std::move(accumulator).finish(/*has_ones=*/true);
  BOOST_TEST(sums[0] == 111.0);
  for (std::size_t j = 0; j < 3; ++j) {
    const auto square = [&](std::size_t row) { return std::pow(double{sparse.values(row)[j]}, 2); };
    BOOST_TEST(sums[1 + j] == square(9) + 10 * square(0) + 100 * square(1));
  }
}

BOOST_AUTO_TEST_CASE(with_few_columns_the_kronecker_hessian_of_a_regression_is_exact) {
  const TrainingRows rows =
      to_dense_layout(make_dense_rows(make_correlated_matrix(300, 12), Task::kRegression, true));
  LocalProblem local(rows, make_l2_rule(Loss::kSquared, 0.0));
  const LossPoint point = local.evaluate(Eigen::VectorXd::Zero(13));
  Eigen::MatrixXd hessian = local.loss.compute_hessian(point.parameters).head;
  hessian.diagonal().tail(12).array() += 0.2;
  const Eigen::VectorXd vector = random_matrix(13, 1);
  const Eigen::VectorXd expected = solve_linear_system(hessian, vector);
  KroneckerPreconditioner kronecker(local.problem, local.loss);
  kronecker.prepare(point, 0.2);
  std::vector<float> actual(vector.begin(), vector.end());
  BOOST_TEST(std::abs(kronecker.measure_inverse(actual) - vector.dot(expected)) < 1e-6);
  kronecker.solve(actual);
  BOOST_TEST(max_difference(std::vector<double>(actual.begin(), actual.end()),
                            std::vector<double>(expected.begin(), expected.end())) < 1e-6);
}

BOOST_AUTO_TEST_CASE(correlated_columns_are_close_to_the_minimum_after_few_passes) {
  const TrainingRows rows =
      to_dense_layout(make_dense_rows(make_correlated_matrix(1500, 200), Task::kMulticlass));
  const UpdateRule rule = make_l2_rule(Loss::kLogistic, 1e-3);
  LocalProblem local(rows, rule);
  const auto minimize = [&] {
    const Weights weights = local.solve_from_zero().weights;
    return objective(weights, rule, evaluate(weights, rows, rule.loss, 1).mean_loss);
  };
  const double minimum = minimize();
  local.max_passes = 16;
  BOOST_TEST(minimize() < 1.001 * minimum);
}

BOOST_AUTO_TEST_CASE(constant_columns_leave_a_wide_model_only_the_intercept) {
  const TrainingRows rows =
      to_dense_layout(make_dense_rows(Eigen::MatrixXd::Ones(200, 600), Task::kRegression));
  const Solution solution =
      LocalProblem(rows, make_l2_rule(Loss::kSquared, 1e-3)).solve_from_zero();
  double mean = 0.0;
  for (const double target : rows.targets()) mean += target / 200;
  BOOST_TEST(std::abs(naive_score(solution.weights, rows, 0) - mean) < 1e-3);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
