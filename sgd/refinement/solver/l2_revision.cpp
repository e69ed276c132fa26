#include "sgd/refinement/solver/l2_revision.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/refinement/methods/laplace_prior.hpp"
#include "sgd/refinement/solver/plan.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the amount of loss that equals one nat. For a regression, it is mean(ℓ′²)/mean(ℓ″).
double estimate_dispersion(const Problem& problem, const LossPoint& point) {
  if (!is_regression(problem.loss)) return problem.class_dispersion;
  return point.mean_squared_gradient / point.mean_curvatures[0];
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

/// The maximum number of halvings of λ in one update, in addition to count_idle_halvings().
constexpr double kMaxL2Octaves = 30;

/// Returns the model that the earlier rows alone would give, if all rows had the strength `l2`.
Eigen::VectorXd find_earlier_model(const Problem& problem, const MeanLoss& loss, double l2) {
  return problem.prior->find_minimum(l2 / (1.0 - problem.new_share), loss.scales(), problem);
}

/// Returns how often Problem::l2 can be halved while the model of the earlier rows stays about as
/// good as a constant on these rows. Makes no pass.
///
/// Rows without a signal ask for a constant, which every large λ gives. Such rows have not chosen
/// among the large values, so these halvings are free. In that range, the weights are
/// w = −gradient/λ, and lower the loss by λ·‖w‖², which grows as λ falls. For a λ too small to
/// matter, λ·‖w‖² is also small, but it shrinks as λ falls.
/// Test: test_first_files_without_a_signal_do_not_freeze_lambda.
int count_idle_halvings(const Problem& problem, const MeanLoss& loss) {
  const auto weight_count = static_cast<Eigen::Index>(problem.size.features * problem.size.outputs);
  const auto estimate_gain = [&](int halvings) {
    const double l2 = std::ldexp(problem.l2, -halvings);
    Eigen::VectorXd model = find_earlier_model(problem, loss, l2);
    if (loss.scales().size() > 0) model.array() /= loss.scales().array();
    return l2 / (1.0 - problem.new_share) * model.tail(weight_count).squaredNorm();
  };

  double gain = estimate_gain(0);
  for (int halvings = 0;; ++halvings) {
    const double next_gain = estimate_gain(halvings + 1);
    const bool is_still_constant = gain < next_gain && next_gain < kNearGap * problem.prior->loss;
    if (!is_still_constant) return halvings;
    gain = next_gain;
  }
}

/// Returns how often λ may be halved, which need not be a whole number.
///
/// The earlier rows have chosen λ too, so the new rows get only their share of the range. Grouped
/// rows get no share, because new rows from groups that the model knows favour too small a λ.
/// Test: test_a_few_surprising_rows_do_not_change_lambda.
double find_max_l2_halvings(const Problem& problem, const MeanLoss& loss) {
  const double share_of_range = problem.has_groups ? 0.0 : kMaxL2Octaves * problem.new_share;
  return std::min(share_of_range + count_idle_halvings(problem, loss),
                  std::log2(problem.l2 / problem.min_revised_l2));
}

}  // namespace

// Chooses λ in a run with --init. For each candidate, it derives the model that the initial model's
// rows would have given, and measures its loss on the new rows. The search walks downwards from
// Problem::l2, by factors of 2.
// Test: test_updates_revise_a_lambda_that_the_first_files_made_far_too_large.
RevisedL2 revise_l2(const Problem& problem, MeanLoss& loss, bool has_floats) {
  const auto evaluate_on_new_rows = [&](double l2) {
    Eigen::VectorXd model = find_earlier_model(problem, loss, l2);
    LossPoint point =
        loss.evaluate(loss.from_model(to_pass_vector(std::move(model)).convert(has_floats)));
    if (loss.function().tries_score_factors) point.loss = point.validation_loss;
    return point;
  };

  const double max_steps = find_max_l2_halvings(problem, loss);
  double l2 = problem.l2;
  LossPoint best = evaluate_on_new_rows(l2);

  for (int step = 0; step < max_steps; ++step) {
    const double octaves = std::min(1.0, max_steps - step);  // The last step may be partial.
    const double factor = std::exp2(-octaves);
    LossPoint next = evaluate_on_new_rows(factor * l2);

    const double gain = best.loss - next.loss;
    const bool is_significant = gain > estimate_standard_error(problem, best, next);
    if (!is_significant) break;

    l2 *= factor;
    best = std::move(next);
  }

  return {l2, best.score_factor, best.parameters};
}

}  // namespace hogwild::sgd
