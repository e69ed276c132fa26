#pragma once

#include <Eigen/Core>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <cstdint>
#include <random>
#include <vector>

#include "sgd/refinement/methods/mean_loss.hpp"
#include "sgd/refinement/passes/sum_rows.hpp"
#include "sgd/refinement/solver/solver.hpp"
#include "tests/sgd/learn/toy_rows.hpp"

namespace hogwild::sgd {

enum class Task : std::uint8_t { kRegression, kBinary, kMulticlass, kMultilabel };

/// Returns a deterministic matrix of multiples of 2^-10 in [−1, 1], which floats hold exactly.
inline Eigen::MatrixXd random_matrix(Eigen::Index rows, Eigen::Index columns, unsigned seed = 1) {
  std::mt19937 engine(seed);
  Eigen::MatrixXd matrix(rows, columns);
  for (Eigen::Index i = 0; i < matrix.size(); ++i) {
    matrix.data()[i] = static_cast<double>(engine() % 2'049) / 1'024 - 1.0;
  }
  return matrix;
}

/// Solves `matrix` × x = `right` by Gauss-Jordan elimination, which is independent of the solver's
/// decompositions and compiles much faster. REQUIRES: `matrix` is positive definite.
inline Eigen::VectorXd solve_linear_system(Eigen::MatrixXd matrix, Eigen::VectorXd right) {
  const Eigen::Index size = right.size();
  for (Eigen::Index pivot = 0; pivot < size; ++pivot) {
    for (Eigen::Index i = 0; i < size; ++i) {
      if (i == pivot) continue;
      const double factor = matrix(i, pivot) / matrix(pivot, pivot);
      for (Eigen::Index j = pivot; j < size; ++j) matrix(i, j) -= factor * matrix(pivot, j);
      right[i] -= factor * right[pivot];
    }
  }
  for (Eigen::Index i = 0; i < size; ++i) right[i] /= matrix(i, i);
  return right;
}

/// Returns the rows of `x`, labeled by a noisy linear function of the first three columns. Tasks
/// with several outputs have three. With `is_weighted`, the sample weights cycle through 0 to 3.
inline TrainingRows make_dense_rows(const Eigen::MatrixXd& x, Task task, bool is_weighted = false) {
  const Eigen::MatrixXd noise = random_matrix(x.rows(), 3, 2);
  std::vector<Entries> entries;
  std::vector<float> targets;
  std::vector<float> weights;
  std::vector<std::uint64_t> starts{0};
  std::vector<std::uint32_t> positives;
  for (Eigen::Index i = 0; i < x.rows(); ++i) {
    Entries& row = entries.emplace_back();
    for (std::uint32_t j = 0; j < x.cols(); ++j) row.emplace_back(j, static_cast<float>(x(i, j)));
    const auto target = static_cast<float>(2 * x(i, 0) - x(i, 1) + 0.5 + noise(i, 0));
    targets.push_back(task == Task::kRegression ? target : std::copysign(1.0F, target));
    std::uint32_t best = 0;
    for (std::uint32_t c = 0; c < 3; ++c) {
      if (x(i, c) + noise(i, c) > x(i, best) + noise(i, best)) best = c;
      if (task == Task::kMultilabel && x(i, c) + noise(i, c) > 0) positives.push_back(c);
    }
    if (task == Task::kMulticlass) positives.push_back(best);
    starts.push_back(positives.size());
    if (is_weighted) weights.push_back(static_cast<float>(i % 4));
  }
  RowLabels labels = task == Task::kRegression || task == Task::kBinary
                         ? RowLabels(targets)
                         : RowLabels(3, task == Task::kMultilabel, starts, positives);
  labels.set_weights(weights);
  return make_rows(entries, std::move(labels), static_cast<std::uint32_t>(x.cols()));
}

/// The problem that `rule` poses on rows in this process, with everything that a test may change.
struct LocalProblem {
  LocalProblem(TrainingRows all_rows, const UpdateRule& rule)
      : rows(std::move(all_rows)),
        problem{.size = {rows.row_count(), rows.nonzero_count(), rows.feature_count(),
                         rows.output_count(), rule.pattern},
                .loss = rule.loss,
                .is_multiclass = rows.output_count() > 1 && !rows.labels().is_multilabel(),
                .has_bias = rule.has_bias,
                .class_weight = rule.class_weight,
                .mean_weight = rows.labels().mean_weight(),
                .target = rule.target,
                .l2 = rule.lambda,
                .l1 = rule.l1} {
    const auto validation = std::make_shared<ValidationRows>(0.2, rows.feature_count());
    for (std::uint32_t id = 0; id < rows.feature_count(); ++id) validation->add_feature({id});
    problem.validation = validation;
  }
  LocalProblem(const LocalProblem&) = delete;

  /// Adds up the sums of the partitions, as a cluster does.
  PassSums sum_partitions(const PassRequest& request) const {
    BOOST_TEST_REQUIRE(is_valid(request, problem));
    PassSums total;
    for (const RowSpan& span : partitions) {
      const PassSums sums = sum_rows(request, problem, rows, {&span, 1}, resources);
      BOOST_TEST_REQUIRE(!encode(sums, request, problem.size, ArrayPool()).empty());
      total.add(sums);
    }
    return total;
  }

  std::optional<PassSums> answer_pass(const SolverPass& pass) {
    BOOST_TEST_REQUIRE(is_valid(pass, problem));
    last_pass = encode(pass, problem.size);
    if (pass.state.passes > max_passes) return std::nullopt;
    return sum_partitions(pass.request);
  }

  Solution solve_from_zero(const SolverPass* resume = nullptr) {
    const Weights zero{.w = std::vector<double>(problem.size.weights()),
                       .bias = std::vector<double>(problem.size.outputs),
                       .pattern = problem.size.pattern};
    return solve(problem, zero, sum, {resume, resources.threads, resources.pool});
  }

  /// Returns `parameters` in the precision that the solver would use.
  [[nodiscard]] PassVector to_planned(const Eigen::VectorXd& parameters) const {
    return to_pass_vector(parameters).convert(plan.has_floats());
  }
  LossPoint evaluate(const Eigen::VectorXd& parameters) {
    return loss.evaluate(to_planned(parameters));
  }

  TrainingRows rows;
  Problem problem;
  std::vector<RowSpan> partitions{{0, rows.row_count()}};
  PassResources resources{};
  std::uint64_t max_passes = 10'000;
  Bytes last_pass{};
  PassFunction sum = [this](const SolverPass& pass) { return answer_pass(pass); };
  // These describe the problem as it was constructed.
  SolverPlan plan = plan_solver(problem);
  PassRequest first_request{
      .function = {problem.loss, traits(problem.loss).is_robust() ? double{kHuberWidth} : 1.0},
      .parameters = to_planned(Eigen::VectorXd::Zero(Eigen::Index(problem.size.parameters()))),
      .hessian = plan.hessian};
  MeanLoss loss{problem, [this](const PassRequest& request) { return sum_partitions(request); },
                first_request, ParameterTiles(problem.size, /*threads=*/1), best_instruction_set()};
};

}  // namespace hogwild::sgd
