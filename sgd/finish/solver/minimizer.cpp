#include "sgd/finish/solver/minimizer.hpp"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {

Minimizer::Minimizer(const Problem& problem, const SolverPlan& plan, MeanLoss& loss,
                     SearchDirection& direction, double l2, MinimizerState state)
    : problem_(problem),
      plan_(plan),
      loss_(loss),
      direction_(direction),
      l2_(l2),
      state_(std::move(state)) {
  // Test: a_solver_resumes_from_any_request_with_at_most_ten_more_passes.
  constexpr std::size_t kMaxMissingSteps = 6;
  if (state_.descent && direction.pairs().empty()) {
    missing_steps_ =
        std::min({state_.descent->objectives.size(), plan.max_pairs, kMaxMissingSteps});
  }
}

void Minimizer::restart() {
  direction_.reset();
  point_ = loss_.evaluate(point_.parameters);
}

bool Minimizer::minimize(const Tolerance& tolerance) {
  if (!state_.descent) state_.descent = {.first_pass = loss_.passes()};
  const bool has_converged = descend(tolerance, *state_.descent);
  state_.descent.reset();
  return has_converged;
}

bool Minimizer::descend(const Tolerance& tolerance, Descent& descent) {
  constexpr double kMisleadingRatio = 50;
  const auto record_point = [&] {
    descent.objectives.push_back(objective(point_));
    descent.validation_losses.push_back(point_.validation_loss);
  };
  record_point();
  while (true) {
    const std::optional<double> best_loss = tolerance.best_validation_loss;
    if (best_loss && has_trial_lost(descent.validation_losses, *best_loss)) return false;
    const bool is_forced = tolerance.forces_step && descent.objectives.size() == 1;
    const double unit = scale();
    const double relative_gap = gap() / unit;
    if (unit <= kNegligibleLoss ||
        relative_gap <= (is_forced ? kGapTolerance : tolerance.max_gap)) {
      return true;
    }
    const ProposedStep step = direction_.propose(point_);
    // A step to the minimum of a quadratic function gains half of what its slope predicts.
    const double gain = -step.slope / 2.0 / unit;
    descent.least_gain = std::min(descent.least_gain, gain);
    state_.was_misled |= problem_.size.is_dense() &&
                         gain > std::max(kInvisibleGain, kMisleadingRatio * descent.least_gain);
    const bool is_near = has_levelled_off(descent, relative_gap);
    const double min_gain = is_forced ? kGapTolerance : tolerance.min_gain;
    if (is_near && gain <= choose_min_gain(min_gain, relative_gap)) return true;
    if (loss_.passes() >= descent.first_pass + tolerance.max_passes) {
      return is_near && gain <= kInvisibleGain;
    }
    if (direction_.refresh()) continue;
    if (!search_line(step)) return gain <= kInvisibleGain;
    record_point();
  }
}

// Far from the minimum, L-BFGS may crawl for a hundred steps, whose predicted gains vary tenfold.
// So the last third of the steps must have gained at most kNearGap too. If the error falls like
// 1/steps², as it does on badly conditioned problems, that gain is about the error that remains.
// Test: one_small_prediction_after_large_gains_does_not_end_the_descent.
bool Minimizer::has_levelled_off(const Descent& descent, double relative_gap) const {
  const std::vector<double>& objectives = descent.objectives;
  const double recent_gain = (objectives[2 * objectives.size() / 3] - objectives.back()) / scale();
  return direction_.predicts_minimum() || relative_gap <= kNearGap ||
         (missing_steps_ == 0 && recent_gain <= kNearGap);
}

// A preconditioner may not know that two columns are nearly equal. It then predicts almost no gain
// along their difference, until all other errors are tiny. There are two signs of that:
//  * A predicted gain was 50 times the least one before it, and the gap is still over 25 %.
//    Test: a_direction_that_has_misled_once_is_not_believed_far_from_the_minimum.
//  * The penalty hardly affects the objective, as it must for the large weights of a difference. So
//    a gain matters if it is a quarter of the penalty.
//    Test: test_a_signal_in_the_differences_of_many_columns_is_found.
double Minimizer::choose_min_gain(double min_gain, double relative_gap) const {
  constexpr double kMaxHiddenGain = 0.25;
  if (direction_.predicts_minimum()) return min_gain;
  if (state_.was_misled && relative_gap > kMaxHiddenGain) return std::min(min_gain, kGapTolerance);
  return std::min(min_gain, std::max(kGapTolerance, penalty_share() / 4.0));
}

// Shortens `step` until the objective falls enough (Armijo's rule), and takes it. Returns false if
// no length helps, which means that the remaining decrease is lost in rounding.
bool Minimizer::search_line(ProposedStep step) {
  constexpr int kMaxTrials = 12;
  constexpr double kSufficientDecrease = 1e-4;
  // Where no row has curvature, the step is arbitrarily long.
  const double max_norm = 1e3 * (1.0 + std::sqrt(point_.weights.squared_norm));
  double length = step.norm > max_norm ? max_norm / step.norm : 1.0;
  const double before = objective(point_);
  for (int trial = 0; trial < kMaxTrials; ++trial) {
    const double linear_change = length * step.slope;
    if (!(-linear_change > plan_.resolution * before)) break;
    LossPoint next = loss_.evaluate(direction_.advance(point_, length));
    const double change = objective(next) - before;
    if (change <= kSufficientDecrease * linear_change) {
      const bool was_predicted = trial == 0 && std::abs(2.0 * change / linear_change - 1.0) < 0.1;
      direction_.update(point_, next, was_predicted);
      point_ = std::move(next);
      state_.accepted_pass = loss_.passes();
      if (missing_steps_ > 0) --missing_steps_;
      return true;
    }
    // The minimum of the parabola through both points. It is NaN after an overflow.
    const double fraction = -linear_change / (2.0 * (change - linear_change));
    length *= fraction > 0.1 ? std::min(fraction, 0.5) : 0.1;
  }
  return false;
}

// ── The objective ──

bool Minimizer::is_smooth() const {
  return sgd::is_smooth(loss_.function().loss, problem_.is_multiclass);
}

double Minimizer::objective(const LossPoint& point) const {
  return point.loss + l2_ / 2.0 * point.weights.squared_norm + problem_.l1 * point.weights.l1_norm;
}

// Test: test_the_huber_loss_ignores_labels_that_are_off_by_a_billion.
double Minimizer::scale() const {
  const double far =
      traits(problem_.loss).is_robust() ? point_.loss - point_.mean_squared_gradient / 2 : 0.0;
  return std::max(problem_.new_share * (objective(point_) - far), kNegligibleLoss);
}

// The loss lies above its tangent plane, so the minimum of that plane plus the regularization is a
// lower bound. It assumes that no intercept b is more than 1 + |b| from its best value.
// Test: the_gap_bounds_the_distance_to_the_minimum_after_any_number_of_passes.
double Minimizer::gap() const {
  const double l1 = problem_.l1;
  const std::size_t outputs = problem_.size.outputs;
  if (!is_smooth() || (l2_ == 0.0 && l1 == 0.0)) return kUnknown;
  double bound = point_.loss - point_.weights.slope;
  for (std::size_t c = 0; c < outputs; ++c) {
    bound -= std::abs(point_.gradient[c]) * (1.0 + std::abs(point_.parameters[c]));
  }
  if (l2_ > 0.0) {
    bound -= point_.weights.excess / (2.0 * l2_);
  } else {  // The loss is never negative, so it also lies above a fraction of the plane.
    const double steepest = point_.gradient.visit([&](auto gradient) -> double {
      return vector_math::max(gradient.size() - outputs,
                              [&](std::size_t i) { return std::abs(gradient[outputs + i]); });
    });
    bound *= l1 / std::max(l1, steepest);
  }
  return std::max(objective(point_) - bound, 0.0);
}

}  // namespace hogwild::sgd
