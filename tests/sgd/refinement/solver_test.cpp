#include "sgd/refinement/solver/solver.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <utility>
#include <vector>

#include "sgd/refinement/methods/diagonal_preconditioner.hpp"
#include "sgd/refinement/methods/newton.hpp"
#include "sgd/refinement/methods/orthant_lbfgs.hpp"
#include "sgd/refinement/solver/evidence.hpp"
#include "sgd/refinement/solver/minimizer.hpp"
#include "tests/sgd/learn/objective.hpp"
#include "tests/sgd/refinement/dense_problem.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(solver)

namespace {

UpdateRule make_rule(Loss loss, double lambda, double l1 = 0.0) {
  return {.loss = loss, .has_bias = true, .lambda = lambda, .preconditioner = {}, .l1 = l1};
}

struct TestOptions {
  std::uint64_t max_passes = 1'000;
  bool chooses_lambda = false;
  unsigned threads = 1;
  bool is_reproducible = false;
};

Solution solve_from_zero(const TrainingRows& rows, const UpdateRule& rule,
                         const TestOptions& options = {}) {
  LocalProblem local(rows, rule);
  local.max_passes = options.max_passes;
  local.problem.chooses_l2 = options.chooses_lambda;
  local.resources.threads = options.threads;
  local.resources.is_reproducible = options.is_reproducible;
  return local.solve_from_zero();
}

double compute_objective(const Weights& weights, const TrainingRows& rows, const UpdateRule& rule) {
  return objective(weights, rule, evaluate(weights, rows, rule.loss, 1).mean_loss);
}

/// Returns Newton's method for a small problem, and otherwise L-BFGS.
std::unique_ptr<SearchDirection> make_direction(LocalProblem& local) {
  const Problem& problem = local.problem;
  if (local.plan.method == Method::kNewton) {
    return std::make_unique<Newton>(problem, local.loss, local.plan.hessian, problem.l2);
  }
  return std::make_unique<Lbfgs>(local.loss,
                                 std::make_unique<DiagonalPreconditioner>(problem, local.loss),
                                 local.plan.max_pairs, problem.l2);
}

/// A preconditioner that does nothing.
struct Identity final : Preconditioner {
  void prepare(const LossPoint& /*point*/, double /*l2*/) override {}
  void rescale(const Eigen::VectorXd& /*factors*/) override {}
  Eigen::MatrixXd hessian_head(const LossPoint& /*point*/) override { return {}; }
  Eigen::VectorXd estimate_effective_shares(const LossPoint& /*point*/, double /*l2*/) override {
    return {};
  }
  void solve(std::span<float> /*vector*/) override {}
  double measure_inverse(std::span<const float> vector) override {
    return Eigen::VectorXf::Map(vector.data(), std::ssize(vector)).cast<double>().squaredNorm();
  }
};

/// Shortens the steps of another direction, as a poor preconditioner does.
class HesitantDirection final : public SearchDirection {
 public:
  /// Step i is multiplied by factors[i]. Later steps stay as they are.
  HesitantDirection(std::unique_ptr<SearchDirection> inner, std::vector<double> factors)
      : inner_(std::move(inner)), factors_(std::move(factors)) {}

  ProposedStep propose(const LossPoint& point) override {
    const ProposedStep step = inner_->propose(point);
    return {factor() * step.slope, factor() * step.norm};
  }
  PassVector advance(const LossPoint& point, double length) override {
    return inner_->advance(point, factor() * length);
  }
  void update(const LossPoint& before, const LossPoint& after, bool was_predicted) override {
    ++steps_;
    inner_->update(before, after, was_predicted);
  }
  void set_l2(double l2) override { inner_->set_l2(l2); }
  void reset() override { inner_->reset(); }
  void rescale(const Eigen::VectorXd& factors) override { inner_->rescale(factors); }
  Eigen::MatrixXd hessian_head(const LossPoint& point) override {
    return inner_->hessian_head(point);
  }
  Eigen::VectorXd estimate_effective_shares(const LossPoint& point) override {
    return inner_->estimate_effective_shares(point);
  }
  [[nodiscard]] bool predicts_minimum() const override { return false; }

 private:
  [[nodiscard]] double factor() const { return steps_ < factors_.size() ? factors_[steps_] : 1.0; }

  std::unique_ptr<SearchDirection> inner_;
  std::vector<double> factors_;
  std::size_t steps_ = 0;
};

/// Returns the objective at which a HesitantDirection ends on `rows`, over the minimum.
double hesitate(const TrainingRows& rows, std::vector<double> factors) {
  const UpdateRule rule = make_rule(Loss::kLogistic, 1e-2);
  LocalProblem local(rows, rule);
  HesitantDirection direction(make_direction(local), std::move(factors));
  Minimizer minimizer(local.problem, local.plan, local.loss, direction, rule.lambda);
  minimizer.move_to(local.loss.evaluate(local.first_request.parameters));
  minimizer.minimize({.min_gain = kInvisibleGain, .max_passes = 100, .forces_step = true});
  return minimizer.objective(minimizer.point()) /
         compute_objective(local.solve_from_zero().weights, rows, rule);
}

/// Returns the step of L-BFGS from the last of `points`, by the textbook's two-loop recursion.
Eigen::VectorXd compute_two_loop_step(std::span<const LossPoint> points, double l2) {
  const auto gradient = [&](const LossPoint& point) {
    Eigen::VectorXd penalty = l2 * to_eigen(point.parameters);
    penalty[0] = 0.0;
    return Eigen::VectorXd(to_eigen(point.gradient) + penalty);
  };
  std::vector<Eigen::VectorXd> s;
  std::vector<Eigen::VectorXd> y;
  for (std::size_t i = 1; i < points.size(); ++i) {
    s.push_back(to_eigen(points[i].parameters) - to_eigen(points[i - 1].parameters));
    y.push_back(gradient(points[i]) - gradient(points[i - 1]));
  }
  Eigen::VectorXd q = gradient(points.back());
  std::vector<double> alpha(s.size());
  for (std::size_t i = s.size(); i-- > 0;) q -= (alpha[i] = s[i].dot(q) / s[i].dot(y[i])) * y[i];
  if (!s.empty()) q *= s.back().dot(y.back()) / y.back().squaredNorm();
  for (std::size_t i = 0; i < s.size(); ++i) q += (alpha[i] - y[i].dot(q) / s[i].dot(y[i])) * s[i];
  return -q;
}

/// Returns the result of a search whose trials come from `run_trial`.
double search_lambda(LambdaTrial (*run_trial)(std::int32_t)) {
  std::vector trials{run_trial(LambdaSearch::kFirstStep)};
  while (const auto step = LambdaSearch(trials, 0.0).find_next_step()) {
    trials.push_back(run_trial(*step));
  }
  BOOST_TEST(trials.size() <= 18U);
  return LambdaSearch(trials, 0.0).interpolate_best_step();
}

/// Solves the normal equations of a weighted ridge regression on `x`. The intercept is last.
Eigen::VectorXd solve_ridge(const Eigen::MatrixXd& x, const TrainingRows& rows, double lambda) {
  const Eigen::Index size = x.cols() + 1;
  Eigen::MatrixXd matrix = Eigen::MatrixXd::Zero(size, size);
  Eigen::VectorXd right = Eigen::VectorXd::Zero(size);
  for (std::uint32_t i = 0; i < x.rows(); ++i) {
    const double weight = rows.weights().empty() ? 1.0 : static_cast<double>(rows.weights()[i]);
    const auto value = [&](Eigen::Index j) { return j < x.cols() ? x(i, j) : 1.0; };
    for (Eigen::Index a = 0; a < size; ++a) {
      for (Eigen::Index b = 0; b < size; ++b) matrix(a, b) += weight * value(a) * value(b);
      if (a < x.cols()) matrix(a, a) += weight * lambda;
      right[a] += weight * value(a) * static_cast<double>(rows.target(i));
    }
  }
  return solve_linear_system(matrix, right);
}

/// Returns the derivative of the mean squared or binary logistic loss by each weight, and last by
/// the intercept.
std::vector<double> compute_gradient(const Weights& weights, const TrainingRows& rows, Loss loss) {
  std::vector<double> gradient(weights.w.size() + 1);
  for (std::uint64_t row = 0; row < rows.row_count(); ++row) {
    const double score = naive_score(weights, rows, row);
    const auto y = static_cast<double>(rows.target(row));
    const double slope = (loss == Loss::kSquared ? score - y : -y / (1 + std::exp(y * score))) /
                         static_cast<double>(rows.row_count());
    for (std::size_t i = 0; i < rows.features(row).size(); ++i) {
      gradient[rows.features(row)[i]] += slope * static_cast<double>(rows.values(row)[i]);
    }
    gradient.back() += slope;
  }
  return gradient;
}

}  // namespace

BOOST_AUTO_TEST_CASE(ridge_regression_has_the_solution_of_the_normal_equations) {
  const Eigen::MatrixXd x = random_matrix(100, 6);
  for (const bool is_weighted : {false, true}) {
    const TrainingRows rows = make_dense_rows(x, Task::kRegression, is_weighted);
    const Eigen::VectorXd expected = solve_ridge(x, rows, 0.1);
    for (const TargetScale target : {TargetScale{}, TargetScale{.centre = 3.0, .unit = 5.0}}) {
      UpdateRule rule = make_rule(Loss::kSquared, 0.1);
      rule.target = target;
      rule.loss_scale = target.unit * target.unit;
      const Solution solution = solve_from_zero(rows, rule);
      for (std::uint32_t j = 0; j < 6; ++j) {
        BOOST_TEST(std::abs(solution.weights.w[j] - expected[j]) < 1e-9);
      }
      BOOST_TEST(std::abs(solution.weights.bias[0] - expected[6]) < 1e-9);
      BOOST_TEST(solution.has_converged);
      BOOST_TEST(solution.passes <= 4U);  // The start, no model, the Hessian, and one step.
      BOOST_TEST(solution.lambda_ratio == 1.0);
    }
  }
}

BOOST_AUTO_TEST_CASE(lasso_and_elastic_net_meet_their_optimality_conditions) {
  constexpr double kL1 = 0.03;
  for (const auto& [task, loss] :
       {std::pair{Task::kRegression, Loss::kSquared}, {Task::kBinary, Loss::kLogistic}}) {
    const TrainingRows rows = make_dense_rows(random_matrix(200, 10), task);
    for (const double lambda : {0.0, 0.05}) {
      const Solution solution = solve_from_zero(rows, make_rule(loss, lambda, kL1));
      const std::vector<double>& w = solution.weights.w;
      const std::vector<double> gradient = compute_gradient(solution.weights, rows, loss);
      for (std::size_t j = 0; j < w.size(); ++j) {
        if (w[j] == 0.0) {
          BOOST_TEST(std::abs(gradient[j]) <= kL1);
        } else {
          BOOST_TEST(std::abs(gradient[j] + lambda * w[j] + std::copysign(kL1, w[j])) < 1e-4);
        }
      }
      BOOST_TEST(std::abs(gradient.back()) < 1e-6);
      BOOST_TEST((w[0] > 0.0 && w[1] < 0.0 && std::ranges::count(w, 0.0) >= 4));
      BOOST_TEST(solution.gap.value() <= kGapTolerance);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_wide_lasso_meets_its_optimality_conditions) {
  constexpr double kL1 = 0.03;
  const TrainingRows rows = make_dense_rows(random_matrix(200, 600), Task::kBinary);
  const Solution solution = solve_from_zero(rows, make_rule(Loss::kLogistic, 0.0, kL1));
  const std::vector<double>& w = solution.weights.w;
  const std::vector<double> gradient = compute_gradient(solution.weights, rows, Loss::kLogistic);
  for (std::size_t j = 0; j < w.size(); ++j) {
    const double pull =
        w[j] == 0.0 ? std::clamp(-gradient[j], -kL1, kL1) : std::copysign(kL1, w[j]);
    BOOST_TEST(std::abs(gradient[j] + pull) < 1e-4);
  }
  BOOST_TEST((w[0] > 0.0 && std::ranges::count(w, 0.0) > 400));
}

BOOST_AUTO_TEST_CASE(the_gap_bounds_the_distance_to_the_minimum_after_any_number_of_passes,
                     *expensive()) {
  const TrainingRows binary =
      make_dense_rows(random_matrix(200, 6), Task::kBinary, /*is_weighted=*/true);
  const TrainingRows classes = make_dense_rows(random_matrix(200, 6), Task::kMulticlass);
  const TrainingRows wide = toy_rows(1'000, 800, 0.1);
  for (const auto& [rows, rule] : {std::pair{binary, make_rule(Loss::kLogistic, 0.01)},
                                   {binary, make_rule(Loss::kLogistic, 0.0, 0.01)},
                                   {binary, make_rule(Loss::kSquaredHinge, 0.05, 0.01)},
                                   {classes, make_rule(Loss::kLogistic, 0.05)},
                                   {wide, make_rule(Loss::kLogistic, 1e-4)}}) {
    const Solution best = solve_from_zero(rows, rule);
    BOOST_TEST_REQUIRE(best.has_converged);
    const double minimum = compute_objective(best.weights, rows, rule);
    LocalProblem local(rows, rule);
    const auto direction = make_direction(local);
    Minimizer minimizer(local.problem, local.plan, local.loss, *direction, rule.lambda);
    minimizer.move_to(local.loss.evaluate(local.first_request.parameters));
    for (int round = 0; round < 20; ++round) {
      BOOST_TEST(minimizer.objective(minimizer.point()) - minimum <= minimizer.gap() + 1e-15);
      minimizer.minimize({.max_passes = 2});
    }
    BOOST_TEST(minimizer.gap() <= kGapTolerance * minimum);
  }
}

BOOST_AUTO_TEST_CASE(there_is_no_gap_for_the_hinge_loss_or_without_regularization) {
  const TrainingRows rows = make_dense_rows(random_matrix(200, 4), Task::kBinary);
  for (const UpdateRule& rule : {make_rule(Loss::kHinge, 0.01), make_rule(Loss::kLogistic, 0.0)}) {
    const Solution solution = solve_from_zero(rows, rule);
    BOOST_TEST(!solution.gap);
    BOOST_TEST(solution.has_converged);
    const double value = compute_objective(solution.weights, rows, rule);
    for (std::size_t j = 0; j < 4; ++j) {
      for (const double step : {-0.1, 0.1}) {
        Weights moved = solution.weights;
        moved.w[j] += step;
        BOOST_TEST(compute_objective(moved, rows, rule) > value);
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(the_hinge_ends_within_a_ten_thousandth_of_its_sharp_minimum) {
  const TrainingRows rows = make_dense_rows(random_matrix(300, 6), Task::kBinary);
  const UpdateRule rule = make_rule(Loss::kHinge, 0.001);
  const auto minimize_at = [&](std::optional<double> width) {
    LocalProblem local(rows, rule);
    local.problem.fixed_width = width;
    return compute_objective(local.solve_from_zero().weights, rows, rule);
  };
  const double minimum = minimize_at(1.0 / 256);
  BOOST_TEST(minimize_at(std::nullopt) < 1.0001 * minimum);
  BOOST_TEST(minimize_at(1.0) > 1.0001 * minimum);
}

BOOST_AUTO_TEST_CASE(parameter_tiles_cover_each_parameter_once_and_keep_features_whole) {
  for (const std::uint32_t outputs : {1U, 3U, 1'500U}) {
    for (const std::uint64_t weights : {1UL, 65'537UL, 300'000UL}) {
      const ProblemSize size{.features = (weights + outputs - 1) / outputs, .outputs = outputs};
      Eigen::VectorXd visits = Eigen::VectorXd::Zero(static_cast<Eigen::Index>(size.parameters()));
      const ParameterTiles tiles(size, /*threads=*/3);
      const double counted = tiles.sum(1, [&](ParameterTile tile, double* sums) {
        tile.of(visits.data()) += 1.0;
        sums[0] += tile.has_weights() ? static_cast<double>(tile.size / outputs) : 0.0;
      })[0];
      BOOST_TEST(visits.isOnes());
      BOOST_TEST(counted == static_cast<double>(size.features));
    }
  }
}

BOOST_AUTO_TEST_CASE(the_steps_of_lbfgs_are_those_of_the_two_loop_recursion) {
  constexpr std::size_t kPairs = 3;
  LocalProblem local(toy_rows(500, 3'000, 0.1), make_rule(Loss::kLogistic, 1e-3));
  Lbfgs lbfgs(local.loss, std::make_unique<Identity>(), kPairs, 1e-3);
  std::vector points{local.loss.evaluate(local.first_request.parameters)};
  for (std::size_t step = 0; step < 8; ++step) {
    const double l2 = step < 5 ? 1e-3 : 1e-2;
    lbfgs.set_l2(l2);
    const ProposedStep proposed = lbfgs.propose(points.back());
    const Eigen::VectorXd expected =
        compute_two_loop_step(std::span(points).last(std::min(step, kPairs) + 1), l2);
    const PassVector moved = lbfgs.advance(points.back(), 0.5);
    const Eigen::VectorXd actual = 2 * (to_eigen(moved) - to_eigen(points.back().parameters));
    BOOST_TEST((actual - expected).norm() < 1e-4 * expected.norm());
    BOOST_TEST(proposed.norm == expected.norm(), boost::test_tools::tolerance(1e-4));
    points.push_back(local.loss.evaluate(moved));
    lbfgs.update(points[step], points[step + 1], /*was_predicted=*/false);
  }
}

BOOST_AUTO_TEST_CASE(one_small_prediction_after_large_gains_does_not_end_the_descent) {
  const TrainingRows rows = make_dense_rows(random_matrix(200, 600), Task::kBinary);
  const TrainingRows sparse = reshape(rows, rows.labels(), /*feature_count=*/3'000);
  BOOST_TEST(hesitate(sparse, {0.3, 0.3, 0.3, 1e-4}) < 1.01);
}

BOOST_AUTO_TEST_CASE(a_direction_that_has_misled_once_is_not_believed_far_from_the_minimum) {
  const TrainingRows rows = make_dense_rows(random_matrix(200, 600), Task::kBinary);
  BOOST_TEST(hesitate(rows, {1e-4, 0.3, 1e-4, 1e-4, 1e-4}) < 1.01);
}

BOOST_AUTO_TEST_CASE(a_model_of_many_tiles_reaches_the_minimum) {
  const TrainingRows rows = toy_rows(500, 300'000, 0.1);
  const UpdateRule rule = make_rule(Loss::kLogistic, 1e-3);
  LocalProblem local(rows, rule);
  const auto direction = make_direction(local);
  Minimizer minimizer(local.problem, local.plan, local.loss, *direction, rule.lambda);
  minimizer.move_to(local.loss.evaluate(local.first_request.parameters));
  BOOST_TEST_REQUIRE(minimizer.minimize({.max_passes = 30}));
  const LossPoint& point = minimizer.point();
  const Eigen::VectorXd parameters = to_eigen(point.parameters);
  BOOST_TEST((to_eigen(point.gradient) + rule.lambda * parameters).tail(300'000).norm() < 1e-4);
  const Weights weights{.w = {parameters.begin() + 1, parameters.end()}, .bias = {parameters[0]}};
  BOOST_TEST(std::abs(minimizer.objective(point) - compute_objective(weights, rows, rule)) < 1e-6);
}

BOOST_AUTO_TEST_CASE(later_steps_of_lbfgs_allocate_no_vector) {
  for (const double l1 : {0.0, 1e-5}) {
    LocalProblem local(toy_rows(2'000, 100'000, 0.1), make_rule(Loss::kLogistic, 1e-9, l1));
    std::vector<std::size_t> allocations;
    local.sum = [&](const SolverPass& pass) {
      allocations.push_back(local.resources.pool.allocation_count());
      return local.answer_pass(pass);
    };
    local.max_passes = 24;
    BOOST_TEST_REQUIRE(local.solve_from_zero().is_cancelled);
    BOOST_TEST(allocations.back() == allocations[14]);
  }
}

// A pass is divided among threads only if it is as long as these are.
BOOST_AUTO_TEST_CASE(a_reproducible_solution_has_the_same_bits_for_any_number_of_threads) {
  for (const std::uint32_t features : {64U, 800U, 300'000U}) {
    const TrainingRows rows = toy_rows(24'000, features, 0.1);
    const UpdateRule rule = make_rule(Loss::kLogistic, 1e-4);
    TestOptions options{.max_passes = 4, .is_reproducible = !is_small_model(features, 1)};
    const Solution one = solve_from_zero(rows, rule, options);
    options.threads = 3;
    const Solution three = solve_from_zero(rows, rule, options);
    BOOST_TEST(one.weights.w == three.weights.w);
    BOOST_TEST(one.weights.bias == three.weights.bias);
    BOOST_CHECK(one.gap == three.gap);
  }
}

BOOST_AUTO_TEST_CASE(a_model_too_wide_for_a_full_hessian_reaches_the_minimum) {
  constexpr double kLambda = 1e-4;
  const TrainingRows rows = toy_rows(3'000, 4 * kMaxSmallModelParameters, 0.1);
  const UpdateRule rule = make_rule(Loss::kLogistic, kLambda);
  const Solution solution = solve_from_zero(rows, rule, {.max_passes = 30});
  BOOST_TEST(solution.has_converged);
  const std::vector<double> gradient = compute_gradient(solution.weights, rows, rule.loss);
  double squares = 0.0;
  for (std::size_t j = 0; j < rows.feature_count(); ++j) {
    squares += std::pow(gradient[j] + kLambda * solution.weights.w[j], 2);
  }
  // The objective is λ-strongly convex in the weights.
  BOOST_TEST(squares / (2 * kLambda) <=
             kGapTolerance * compute_objective(solution.weights, rows, rule));
  BOOST_TEST(std::abs(gradient.back()) < 1e-6);
}

BOOST_AUTO_TEST_CASE(equal_columns_share_the_weight_of_a_single_one) {
  const Eigen::MatrixXd x = random_matrix(100, 3);
  Eigen::MatrixXd repeated = x;
  repeated.conservativeResize(Eigen::NoChange, 4);
  repeated.col(3) = x.col(0);
  const TrainingRows rows = make_dense_rows(repeated, Task::kRegression);
  const double expected = solve_ridge(x, rows, 0.0)[0];
  for (const auto& [lambda, l1] : {std::pair{0.0, 0.0}, {1e-8, 0.0}, {0.0, 1e-8}}) {
    const Solution solution = solve_from_zero(rows, make_rule(Loss::kSquared, lambda, l1));
    const std::vector<double>& w = solution.weights.w;
    BOOST_TEST(solution.has_converged);
    BOOST_TEST(std::abs(w[0]) + std::abs(w[3]) == expected, boost::test_tools::tolerance(1e-6));
    if (lambda > 0) BOOST_TEST(w[0] == w[3], boost::test_tools::tolerance(1e-6));
  }
}

BOOST_AUTO_TEST_CASE(the_weights_are_optimal_for_the_chosen_lambda_which_ignores_the_first_guess) {
  const Eigen::MatrixXd x = random_matrix(600, 12);
  const TrainingRows rows = make_dense_rows(x, Task::kRegression);
  std::vector<double> chosen;
  for (const double guess : {1e-3, 1.0}) {
    const Solution solution =
        solve_from_zero(rows, make_rule(Loss::kSquared, guess), {.chooses_lambda = true});
    chosen.push_back(guess * solution.lambda_ratio);
    BOOST_TEST(solution.weights.w[0] == solve_ridge(x, rows, chosen.back())[0],
               boost::test_tools::tolerance(1e-6));
  }
  // The noise has the variance 1/3, and the true weights have the mean square 5/12.
  BOOST_TEST(chosen[0] == (1.0 / 3) / (5.0 / 12) / 600, boost::test_tools::tolerance(0.3));
  BOOST_TEST(chosen[0] == chosen[1], boost::test_tools::tolerance(0.2));
}

BOOST_AUTO_TEST_CASE(a_diverged_start_is_replaced_by_the_zero_model) {
  const TrainingRows rows = make_dense_rows(random_matrix(100, 3), Task::kBinary);
  const UpdateRule rule = make_rule(Loss::kLogistic, 0.01);
  const LocalProblem local(rows, rule);
  for (const double weight : {std::nan(""), 1e200, 50.0}) {
    BOOST_TEST(solve(local.problem, {.w = {1.0, weight, 1.0}}, local.sum).weights.w ==
               solve_from_zero(rows, rule).weights.w);
  }
}

BOOST_AUTO_TEST_CASE(cancellation_returns_the_best_model_so_far_without_another_pass) {
  const TrainingRows rows = toy_rows(1'000, 800, 0.1);
  const UpdateRule rule = make_rule(Loss::kLogistic, 1e-4);
  const Solution at_once = solve_from_zero(rows, rule, {.max_passes = 0});
  BOOST_TEST((at_once.passes == 0 && at_once.is_cancelled && !at_once.has_converged));
  BOOST_TEST(at_once.weights.w == std::vector<double>(800));
  const Solution later = solve_from_zero(rows, rule, {.max_passes = 5});
  BOOST_TEST((later.passes == 5 && later.is_cancelled && !later.has_converged));
  BOOST_TEST(compute_objective(later.weights, rows, rule) < std::log(2.0));
}

BOOST_AUTO_TEST_CASE(a_solver_resumes_from_any_request_with_at_most_ten_more_passes, *expensive()) {
  for (const std::uint32_t features : {64U, 800U}) {
    LocalProblem local(toy_rows(4'000, features, 0.1), make_rule(Loss::kLogistic, 1e-4));
    local.problem.chooses_l2 = true;
    const Solution whole = local.solve_from_zero();
    for (std::uint64_t passes = 0; passes < whole.passes; ++passes) {
      local.max_passes = passes;
      local.solve_from_zero();
      const SolverPass last = decode<SolverPass>(local.last_pass, local.problem.size).value();
      local.max_passes = whole.passes + 10;
      const Solution resumed = local.solve_from_zero(&last);
      BOOST_TEST(resumed.has_converged, features << " features, after " << passes);
      // Trials are a factor of 4 apart. Other steps within them move the interpolated λ a little.
      BOOST_TEST(resumed.lambda_ratio == whole.lambda_ratio,
                 boost::test_tools::tolerance(is_small_model(features, 1) ? 0.15 : 0.25));
    }
  }
}

BOOST_AUTO_TEST_CASE(few_sparse_rows_are_searched_without_a_full_hessian_and_survive_a_resume) {
  for (const double l1 : {0.0, 1e-3}) {
    LocalProblem local(toy_rows(100, 300, 0.1), make_rule(Loss::kLogistic, 1e-3, l1));
    local.problem.chooses_l2 = true;
    local.problem.is_few_shot = true;
    std::vector<SolverPass> passes;
    local.sum = [&](const SolverPass& pass) {
      passes.push_back({.request = pass.request, .state = pass.state});
      return local.answer_pass(pass);
    };
    const Solution whole = local.solve_from_zero();
    BOOST_TEST((whole.has_converged && whole.expansion->head_size == 301));

    const std::vector<SolverPass> whole_passes = passes;
    for (std::size_t i = 0; i < whole_passes.size(); ++i) {
      SolverPass pass = whole_passes[i];
      const bool is_searching = pass.state.stage <= SolverStage::kSearch;
      BOOST_TEST((pass.request.hessian.head_columns < 301) == is_searching);
      if (i % 8 != 0) continue;

      // A stored checkpoint may have doubles in any stage.
      if (i % 16 == 0) pass.request.parameters = pass.request.parameters.convert(false);
      BOOST_TEST(is_valid(pass, local.problem));
      const Solution resumed = local.solve_from_zero(&pass);
      BOOST_TEST(resumed.has_converged);
      BOOST_TEST(resumed.lambda_ratio == whole.lambda_ratio, boost::test_tools::tolerance(0.25));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_solver_that_resumes_while_rows_are_phased_in_ends_at_their_minimum) {
  const UpdateRule rule = make_rule(Loss::kLogistic, 1e-4);
  LocalProblem local(toy_rows(200, 64, 0.1), rule);
  const double minimum = compute_objective(local.solve_from_zero().weights, local.rows, rule);
  local.max_passes = 0;
  local.solve_from_zero();
  SolverPass first = decode<SolverPass>(local.last_pass, local.problem.size).value();
  first.state.row_factor = 1e-3;

  for (std::uint64_t passes = 1; passes < 20; ++passes) {
    local.max_passes = passes;
    local.solve_from_zero(&first);
    const SolverPass last = decode<SolverPass>(local.last_pass, local.problem.size).value();
    local.max_passes = 100;
    BOOST_TEST(compute_objective(local.solve_from_zero(&last).weights, local.rows, rule) == minimum,
               boost::test_tools::tolerance(1e-5));
  }

  first.state.row_factor = 0.0;  // This would never grow.
  BOOST_TEST(!is_valid(first, local.problem));
}

BOOST_AUTO_TEST_CASE(the_penalties_of_groups_survive_a_resume_from_any_request) {
  for (const double l1 : {0.0, 0.01}) {
    LocalProblem local(make_dense_rows(random_matrix(600, 12), Task::kRegression),
                       make_rule(Loss::kSquared, 1e-3, l1));
    local.problem.chooses_l2 = true;
    local.problem.penalty_groups = {0, 0, 0, 1, 1, 1, 1, 1, 1, 1, 1, 1};
    const Solution whole = local.solve_from_zero();
    for (std::uint64_t passes = 0; passes < whole.passes; ++passes) {
      local.max_passes = passes;
      local.solve_from_zero();
      const SolverPass last = decode<SolverPass>(local.last_pass, local.problem.size).value();
      local.max_passes = whole.passes + 10;
      const Solution resumed = local.solve_from_zero(&last);
      BOOST_TEST(resumed.has_converged);
      for (std::size_t j = 0; j < whole.weights.w.size(); ++j) {
        BOOST_TEST(std::abs(resumed.weights.w[j] - whole.weights.w[j]) < 0.005);
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(a_gain_that_the_search_on_groups_can_see_is_no_hidden_signal) {
  const auto finds_signal = [](double l2) {
    LocalProblem local(make_dense_rows(random_matrix(2'000, 4), Task::kRegression),
                       make_rule(Loss::kSquared, l2));
    local.problem.has_groups = true;
    const LossPoint point = local.loss.evaluate(local.first_request.parameters);
    const Eigen::MatrixXd head = make_direction(local)->hessian_head(point);
    return predict_hidden_signal(local.problem, point, head, l2, /*sample_size=*/2'000,
                                 best_instruction_set())
        .has_value();
  };

  // The columns have the curvature 1/3. The first penalty halves the weights, and the second hides
  // them.
  BOOST_TEST(!finds_signal(1.0 / 3));
  BOOST_TEST(finds_signal(100.0));
}

BOOST_AUTO_TEST_CASE(a_hidden_signal_survives_a_resume_from_any_request) {
  // The class depends on feature 2, and on 10,000 times the difference of the features 0 and 1.
  const Eigen::MatrixXf x = random_matrix(1'000, 4).cast<float>();
  for (const std::uint32_t categories : {5U, 600U}) {
    std::vector<Entries> entries;
    std::vector<float> targets;
    for (std::uint32_t i = 0; i < x.rows(); ++i) {
      const float end = x(i, 0) + 1e-4F * x(i, 1);
      entries.push_back({{0, x(i, 0)}, {1, end}, {2, x(i, 2)}, {3 + i % categories, 1.0F}});
      targets.push_back(std::copysign(1.0F, x(i, 1) + x(i, 2) + x(i, 3)));
    }
    LocalProblem local(make_rows(entries, RowLabels(targets), 3 + categories),
                       make_rule(Loss::kLogistic, 1e-3));
    local.problem.chooses_l2 = true;
    local.problem.penalty_groups.resize(3, 0);
    local.problem.penalty_groups.resize(3 + categories, 1);

    const Solution whole = local.solve_from_zero();
    for (std::uint64_t passes = 0; passes < whole.passes; ++passes) {
      local.max_passes = passes;
      local.solve_from_zero();
      const SolverPass last = decode<SolverPass>(local.last_pass, local.problem.size).value();
      local.max_passes = 3 * whole.passes;
      const std::vector<double> w = local.solve_from_zero(&last).weights.w;
      BOOST_TEST(std::abs(1e-4 * w[1] / w[2] - 1.0) < 0.3,
                 categories << " categories, pass " << passes);
    }
  }
}

BOOST_AUTO_TEST_CASE(the_ratios_of_wide_groups_survive_a_resume_from_each_of_their_requests,
                     *expensive()) {
  constexpr std::size_t kUseful = 4;
  LocalProblem local(make_dense_rows(random_matrix(1'000, 520), Task::kRegression),
                     make_rule(Loss::kSquared, 1e-2));
  local.problem.chooses_l2 = true;
  const Solution common = local.solve_from_zero();
  local.problem.penalty_groups.resize(kUseful, 0);
  local.problem.penalty_groups.resize(520, 1);
  const auto measure_noise = [](const Solution& solution) {
    const std::vector<double>& w = solution.weights.w;
    return std::inner_product(w.begin() + kUseful, w.end(), w.begin() + kUseful, 0.0);
  };
  const Solution whole = local.solve_from_zero();
  BOOST_TEST(measure_noise(whole) < measure_noise(common) / 10);
  for (std::uint64_t passes = whole.passes - 1;; --passes) {
    local.max_passes = passes;
    local.solve_from_zero();
    const SolverPass last = decode<SolverPass>(local.last_pass, local.problem.size).value();
    BOOST_TEST_REQUIRE(is_valid(last, local.problem));
    if (last.state.stage < SolverStage::kPenaltyRatios) break;
    local.max_passes = 2 * whole.passes;
    const Solution resumed = local.solve_from_zero(&last);
    BOOST_TEST(resumed.has_converged);
    BOOST_TEST(measure_noise(resumed) < measure_noise(common) / 10);
  }
}

BOOST_AUTO_TEST_CASE(
    the_last_fit_measures_the_curvature_of_validation_groups_before_its_first_step) {
  for (const bool has_groups : {false, true}) {
    // The curvature of the squared loss never goes stale for another reason.
    LocalProblem local(toy_rows(2'000, 5'000, 0.1), make_rule(Loss::kSquared, 1e-3));
    local.problem.chooses_l2 = true;
    local.problem.has_groups = has_groups;
    std::vector<PassKind> passes_on_all_rows;
    local.sum = [&](const SolverPass& pass) {
      if (pass.state.stage >= SolverStage::kWidth) passes_on_all_rows.push_back(pass.request.kind);
      return local.answer_pass(pass);
    };

    local.solve_from_zero();
    BOOST_TEST((passes_on_all_rows.at(1) == PassKind::kCurvature) == has_groups);
  }
}

BOOST_AUTO_TEST_CASE(a_trial_that_has_lost_ends_after_two_steps) {
  const auto has_lost = [](std::vector<double> losses) { return has_trial_lost(losses, 1.0); };
  BOOST_TEST(!has_lost({1.01, 1.05}));
  BOOST_TEST(has_lost({1.0, 1.01, 1.05}));
  BOOST_TEST(!has_lost({1.0, 1.1, 0.99, 1.1}));
  BOOST_TEST(!has_lost({3.0, 2.0, 1.3}));  // It may catch up while it falls fast.
  BOOST_TEST(has_lost({3.0, 2.0, 1.3, 1.29}));

  LocalProblem local(toy_rows(1'000, 800, 0.1), make_rule(Loss::kLogistic, 1e-6));
  local.loss.set_function({.validation = Validation::kByContent});
  const auto direction = make_direction(local);
  Minimizer minimizer(local.problem, local.plan, local.loss, *direction, local.problem.l2);
  minimizer.move_to(local.loss.evaluate(local.first_request.parameters));
  BOOST_TEST(!minimizer.minimize({.max_passes = 30, .best_validation_loss = 0.0}));
  BOOST_TEST(direction->pairs().size() == 2U);
}

BOOST_AUTO_TEST_CASE(a_larger_lambda_is_not_given_up_while_its_model_is_overconfident) {
  // No trial can reach the loss 0. With a tiny λ, a model of random labels is overconfident.
  const auto runs_to_its_end = [](double label_noise, double l2, bool shrinks_weights) {
    LocalProblem local(toy_rows(4'000, 800, label_noise), make_rule(Loss::kLogistic, l2));
    local.loss.set_function({.validation = Validation::kByContent});
    const auto direction = make_direction(local);
    Minimizer minimizer(local.problem, local.plan, local.loss, *direction, l2);
    minimizer.move_to(local.loss.evaluate(local.first_request.parameters));
    return minimizer.minimize(
        {.max_passes = 200, .best_validation_loss = 0.0, .shrinks_weights = shrinks_weights});
  };

  BOOST_TEST(runs_to_its_end(/*label_noise=*/0.5, /*l2=*/1e-4, /*shrinks_weights=*/true));
  BOOST_TEST(!runs_to_its_end(/*label_noise=*/0.5, /*l2=*/1e-4, /*shrinks_weights=*/false));
  BOOST_TEST(!runs_to_its_end(/*label_noise=*/0.0, /*l2=*/1e-3, /*shrinks_weights=*/true));
}

BOOST_AUTO_TEST_CASE(the_search_finds_a_minimum_on_either_side_and_beyond_a_flat_stretch) {
  using Trial = LambdaTrial;
  const auto near = boost::test_tools::tolerance(1e-9);
  BOOST_TEST(search_lambda([](int s) { return Trial{s, 1 + std::pow(s - 4.25, 2), 0.5}; }) == 4.25,
             near);
  BOOST_TEST(search_lambda([](int s) { return Trial{s, 1 + std::pow(s + 2.75, 2), 0.5}; }) == -2.75,
             near);
  // A model that interpolates, a hidden signal, no effect at all, and no minimum.
  BOOST_TEST(search_lambda([](int s) {
               return s < 6 ? Trial{s, 9, 0} : Trial{s, 2 + std::abs(s - 7.0), s / 8.0};
             }) == 7);
  BOOST_TEST(search_lambda([](int s) {
               const double loss = std::min(s > -9 ? 4 : 3, 1 + std::abs(s + 9));
               return Trial{s, loss, loss, false, s > -7};
             }) == -9);
  BOOST_TEST(search_lambda([](int s) { return Trial{s, 1, 0.5}; }) == LambdaSearch::kFirstStep);
  BOOST_TEST(search_lambda([](int s) { return Trial{s, 20.0 + s, 0}; }) == -LambdaSearch::kMaxStep);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
