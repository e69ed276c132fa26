#include "sgd/learn/solver/l2_revision.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/learn/methods/laplace_prior.hpp"

namespace hogwild::sgd {
namespace {

/// A smaller gain in the log likelihood of all new rows together is no reason to change λ.
constexpr double kMinGainNats = 0.1;

/// Returns the loss that stands for one nat in one row. It is larger than the model claims if
/// many rows are misclassified with confidence.
double estimate_dispersion(const Problem& problem, const LossPoint& point) {
  const double measured = point.mean_squared_gradient / point.mean_curvatures[0];
  return is_regression(problem.loss) ? measured : std::max(problem.class_dispersion, measured);
}

/// Returns the standard error of the difference between the mean losses at `a` and `b`.
///
/// If the score of a row changes by δ, its loss changes by about ℓ′·δ. The mean square of that is
/// the dispersion times the mean of ℓ″·δ², which is (∇b − ∇a)·(b − a).
double estimate_standard_error(const Problem& problem, const LossPoint& a, const LossPoint& b) {
  double curvature = 0.0;
  for (std::size_t i = 0; i < a.parameters.size(); ++i)
    curvature += (b.gradient[i] - a.gradient[i]) * (b.parameters[i] - a.parameters[i]);
  return std::sqrt(estimate_dispersion(problem, a) * std::abs(curvature) /
                   static_cast<double>(problem.size.rows));
}

/// Returns how often the prior may be halved, or doubled if `direction` is positive.
///
/// The earlier rows have chosen it too, so the new ones get only their share of the way. Drift also
/// speaks for a larger λ, which then keeps the model from learning the change. So λ may grow at
/// most in proportion to the rows. And new rows of earlier groups would speak for too small a λ.
/// Tests: test_a_few_surprising_rows_do_not_change_lambda,
/// test_daily_tables_are_as_good_as_all_at_once.
double find_reach(const Problem& problem, double direction) {
  constexpr double kMaxDoublings = 30;
  if (direction > 0) return std::min(kMaxDoublings, -2 * std::log2(1.0 - problem.new_share));
  if (problem.has_groups) return 0.0;
  return std::min(kMaxDoublings * problem.new_share,
                  std::log2(problem.l2 / problem.min_revised_l2));
}

}  // namespace

// A step must gain more than its standard error. Far above the best λ, the gains are tiny but
// double with each step, and towards either end of the range they shrink. So a small gain ends the
// walk only if it is less than the one before.
// Test: test_updates_revise_a_lambda_that_the_first_files_made_far_too_large.
RevisedL2 revise_l2(const Problem& problem, MeanLoss& loss, bool has_floats) {
  const auto evaluate = [&](double l2) {
    Eigen::VectorXd minimum =
        problem.prior->find_minimum(l2 / (1.0 - problem.new_share), loss.scales(), problem);
    return loss.evaluate(loss.from_model(to_pass_vector(std::move(minimum)).convert(has_floats)));
  };
  const LossPoint start = evaluate(problem.l2);
  const double min_gain =
      kMinGainNats * estimate_dispersion(problem, start) / static_cast<double>(problem.size.rows);
  for (const double direction : {-1.0, 1.0}) {
    const double reach = find_reach(problem, direction);
    double l2 = problem.l2;
    LossPoint best = start;
    double last_gain = 0.0;
    for (int doublings = 0; doublings < reach; ++doublings) {
      const double factor = std::exp2(direction * std::min(1.0, reach - doublings));
      LossPoint next = evaluate(factor * l2);
      const double gain = best.loss - next.loss;
      if (!(gain > estimate_standard_error(problem, best, next))) break;
      if (gain < min_gain && gain < last_gain) break;
      last_gain = gain;
      l2 *= factor;
      best = std::move(next);
    }
    if (start.loss - best.loss > min_gain) return {l2, best.parameters};
  }
  return {problem.l2, start.parameters};
}

}  // namespace hogwild::sgd
