#include "sgd/finish/solver/l2_revision.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/finish/methods/laplace_prior.hpp"
#include "sgd/finish/solver/plan.hpp"

namespace hogwild::sgd {
namespace {

/// A smaller gain in the log likelihood of all new rows together is no reason to change λ.
constexpr double kMinGainNats = 0.1;

/// Returns the loss that stands for one nat in one row. It is larger than the model claims if
/// many rows are misclassified with confidence.
double estimate_dispersion(const Problem& problem, const LossPoint& point) {
  // A hinge has curvature only at its corner, which no row may reach while λ is large.
  if (!traits(problem.loss).is_smooth) return problem.class_dispersion;

  const double measured = point.mean_squared_gradient / point.mean_curvatures[0];
  return is_regression(problem.loss) ? measured : std::max(problem.class_dispersion, measured);
}

/// Returns the standard error of the difference between the mean losses at `a` and `b`.
///
/// If the score of a row changes by δ, its loss changes by about ℓ′·δ. The mean square of that is
/// the dispersion times the mean of ℓ″·δ², which is (∇b − ∇a)·(b − a).
double estimate_standard_error(const Problem& problem, const LossPoint& a, const LossPoint& b) {
  double curvature = 0.0;
  for (std::size_t i = 0; i < a.parameters.size(); ++i) {
    curvature += (b.gradient[i] - a.gradient[i]) * (b.parameters[i] - a.parameters[i]);
  }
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
  return problem.has_groups ? 0.0 : kMaxDoublings * problem.new_share;
}

/// Returns the model that the earlier rows alone would give, if all rows had the strength `l2`.
Eigen::VectorXd find_earlier_model(const Problem& problem, const MeanLoss& loss, double l2) {
  return problem.prior->find_minimum(l2 / (1.0 - problem.new_share), loss.scales(), problem);
}

/// Returns how often Problem::l2 can be halved while the model of the earlier rows stays about as
/// good as a constant on these rows. Makes no pass.
///
/// Rows without a signal ask for a constant, which every large λ gives. They have not chosen among
/// these values, so the halvings do not count against find_reach(). In that range, the weights are
/// w = −gradient/λ, and lower the loss by λ·‖w‖², which grows as λ falls. For a λ too small to
/// matter, λ·‖w‖² is also small, but it shrinks as λ falls.
/// Test: test_first_files_without_a_signal_do_not_freeze_lambda.
int count_idle_halvings(const Problem& problem, const MeanLoss& loss) {
  const auto weights = static_cast<Eigen::Index>(problem.size.features * problem.size.outputs);
  const auto estimate_gain = [&](int halvings) {
    const double l2 = std::ldexp(problem.l2, -halvings);
    Eigen::VectorXd model = find_earlier_model(problem, loss, l2);
    if (loss.scales().size() > 0) model.array() /= loss.scales().array();
    return l2 / (1.0 - problem.new_share) * model.tail(weights).squaredNorm();
  };

  double gain = estimate_gain(0);
  for (int halvings = 0;; ++halvings) {
    const double next_gain = estimate_gain(halvings + 1);
    if (!(gain < next_gain && next_gain < kNearGap * problem.prior->loss)) return halvings;
    gain = next_gain;
  }
}

}  // namespace

// A step must gain more than its standard error. Far above the best λ, the gains are tiny but
// double with each step, and towards either end of the range they shrink. So a small gain ends the
// walk only if it is less than the one before.
// Test: test_updates_revise_a_lambda_that_the_first_files_made_far_too_large.
RevisedL2 revise_l2(const Problem& problem, MeanLoss& loss, bool has_floats) {
  const auto evaluate = [&](double l2) {
    Eigen::VectorXd minimum = find_earlier_model(problem, loss, l2);
    return loss.evaluate(loss.from_model(to_pass_vector(std::move(minimum)).convert(has_floats)));
  };
  const LossPoint start = evaluate(problem.l2);
  const double min_gain =
      kMinGainNats * estimate_dispersion(problem, start) / static_cast<double>(problem.size.rows);
  for (const double direction : {-1.0, 1.0}) {
    double reach = find_reach(problem, direction);
    if (direction < 0) {
      reach = std::min(reach + count_idle_halvings(problem, loss),
                       std::log2(problem.l2 / problem.min_revised_l2));
    }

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
