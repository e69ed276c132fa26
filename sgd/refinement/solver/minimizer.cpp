#include "sgd/refinement/solver/minimizer.hpp"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {

bool is_rough_search(const Problem& problem, const SolverPlan& plan) {
  // Many pairs of λ and a score factor are about equally good. Rough steps would let the start of
  // the search choose among them, so that a resumed run could end with a worse model.
  if (plan.scales_scores) return false;

  return plan.method == Method::kDiagonalLbfgs && plan.selection == L2Selection::kValidation &&
         plan.fold_count == 1 && !plan.starts_from_zero && traits(problem.loss).has_probabilities();
}

Minimizer::Minimizer(const Problem& problem, const SolverPlan& plan, MeanLoss& loss,
                     SearchDirection& direction, double l2, MinimizerState state)
    : problem_(problem),
      plan_(plan),
      loss_(loss),
      direction_(direction),
      l2_(l2),
      state_(std::move(state)) {
  // A descent that resumes without the history of L-BFGS must first learn the curvature again.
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

// Takes steps that lower the objective F, records them in `descent`, and returns true if they have
// converged. A gain is a decrease of F, and the gap is an upper bound of F − min F. Both are
// relative to scale(), which is roughly F. Each evaluation of F costs a pass over all rows.
bool Minimizer::descend(const Tolerance& tolerance, Descent& descent) {
  record_point(descent);
  while (true) {
    // Give up a trial of λ that will not beat the best trial. But while the validation rows ask for
    // smaller scores, a larger λ may still win, even if its first steps have raised their loss.
    // Test: a_larger_lambda_is_not_given_up_while_its_model_is_overconfident.
    const std::optional<double> best_loss = tolerance.best_validation_loss;
    const bool is_behind = best_loss && has_trial_lost(descent.validation_losses, *best_loss);
    const bool may_catch_up = tolerance.shrinks_weights && point_.is_overconfident;
    if (is_behind && !may_catch_up) return false;

    // If the caller insists on a first step, only the strictest tolerance may prevent that step.
    const bool is_first_step = descent.objectives.size() == 1;
    const bool is_step_forced = tolerance.forces_step && is_first_step;
    const double max_gap = is_step_forced ? kGapTolerance : tolerance.max_gap;
    const double slack = measure_slack(tolerance);
    const double min_gain = is_step_forced ? kGapTolerance : slack * tolerance.min_gain;

    // Stop if the optimality gap proves that the minimum is reached.
    const double relative_gap = gap() / scale();
    if (scale() <= kNegligibleLoss || relative_gap <= max_gap) return true;

    // Compute the step d = −H⁻¹·∇F. On a quadratic function, it gains −½·∇F·d.
    const ProposedStep step = direction_.propose(point_);
    const double predicted_gain = -step.slope / 2.0 / scale();
    record_prediction(predicted_gain, descent);

    // Stop if that step is not worth a pass, or if no passes are left.
    const bool is_near_minimum = has_levelled_off(descent, relative_gap, slack);
    if (is_near_minimum && predicted_gain <= choose_min_gain(min_gain, relative_gap)) return true;
    if (loss_.passes() >= descent.first_pass + tolerance.max_passes) {
      return is_near_minimum && predicted_gain <= kInvisibleGain;
    }

    // Take the step, unless H was stale and the step must be computed again.
    const bool was_curvature_stale = direction_.discard_stale_curvature();
    if (was_curvature_stale) continue;
    const bool has_moved = search_line(step);
    if (!has_moved) return predicted_gain <= kInvisibleGain;
    record_point(descent);
  }
}

void Minimizer::record_point(Descent& descent) const {
  descent.objectives.push_back(objective(point_));
  descent.validation_losses.push_back(point_.validation_loss);
}

// Notes if the predicted gain has jumped far above an earlier prediction, which must then have
// understated the distance to the minimum. choose_min_gain() then tightens the tolerance.
void Minimizer::record_prediction(double predicted_gain, Descent& descent) {
  // The ratio is a heuristic: with a lower ratio, ordinary fluctuations would cost extra passes.
  constexpr double kMisleadingRatio = 50;
  descent.least_gain = std::min(descent.least_gain, predicted_gain);
  const bool has_jumped =
      predicted_gain > std::max(kInvisibleGain, kMisleadingRatio * descent.least_gain);
  if (has_jumped && problem_.size.is_dense()) state_.was_misled = true;
}

// Returns the factor by which the tolerances of gains are raised, which is at least 1.
//
// If a model nearly separates its rows, its objective can be a tenth of its loss on new rows. A
// gain that is large for the objective then does not improve the predictions.
// Test: test_a_model_that_separates_its_rows_takes_few_passes.
double Minimizer::measure_slack(const Tolerance& tolerance) const {
  // If trials ended sooner, a smaller λ would win just by continuing their work.
  // Test: test_a_model_that_separates_its_rows_is_not_overfitted_by_unfinished_trials.
  const bool is_trial = loss_.function().validation != Validation::kNone;
  if (is_trial || !tolerance.best_validation_loss || !is_rough_search(problem_, plan_)) return 1.0;

  // The last steps end at a gain of 0.2 % of the validation loss. But the first steps for the
  // validation rows overshoot, and with a tiny λ it takes many small gains to undo that. A limit of
  // 32 raised the test loss of real texts by up to a third.
  constexpr double kMaxSlack = 4;
  const double slack = 2.0 * *tolerance.best_validation_loss / scale();
  return slack > 1.0 ? std::min(slack, kMaxSlack) : 1.0;
}

// Returns true if a small predicted gain can be taken as a sign of convergence.
//
// Far from the minimum, L-BFGS may crawl for a hundred steps, whose predicted gains vary tenfold.
// So the last third of the steps must have gained at most kNearGap too. If the error falls like
// 1/steps², as it does on badly conditioned problems, that gain is about the error that remains.
// Test: one_small_prediction_after_large_gains_does_not_end_the_descent.
bool Minimizer::has_levelled_off(const Descent& descent, double relative_gap, double slack) const {
  if (direction_.predicts_minimum() || relative_gap <= kNearGap) return true;

  const std::vector<double>& objectives = descent.objectives;
  const double recent_gain = (objectives[2 * objectives.size() / 3] - objectives.back()) / scale();
  return missing_steps_ == 0 && recent_gain <= slack * kNearGap;
}

// Returns the predicted gain at which the descent ends. That is `min_gain`, or less if L-BFGS may
// be overlooking a large gain.
//
// A preconditioner may not know that two columns are nearly equal. L-BFGS then predicts almost no
// gain along their difference, until all other errors are tiny. The thresholds are heuristic.
double Minimizer::choose_min_gain(double min_gain, double relative_gap) const {
  if (direction_.predicts_minimum()) return min_gain;

  // Be strict if a prediction was far too low before, and the gap leaves room for a large gain.
  // Test: a_direction_that_has_misled_once_is_not_believed_far_from_the_minimum.
  constexpr double kMaxHiddenGain = 0.25;
  if (state_.was_misled && relative_gap > kMaxHiddenGain) return std::min(min_gain, kGapTolerance);

  // A difference of columns needs large weights, which only a weak penalty allows. So the tolerance
  // shrinks with the penalty. Test: test_a_signal_in_the_differences_of_many_columns_is_found.
  return std::min(min_gain, std::max(kGapTolerance, penalty_share() / 4.0));
}

// Moves along the step d by the first length α that satisfies the Armijo condition
//
//     F(x + α·d) − F(x) ≤ c₁·α·∇F·d
//
// Each length takes a pass. Returns false if no length helps, which means that the remaining
// decrease is lost in rounding. Source: Nocedal and Wright (2006), sections 3.1 and 3.5.
bool Minimizer::search_line(ProposedStep step) {
  // Except for c₁, the limits are heuristics. Each trial at least halves the step.
  constexpr int kMaxTrials = 12;
  constexpr double kSufficientDecrease = 1e-4;  // c₁, with the textbook's value.
  constexpr double kMinContraction = 0.1;
  constexpr double kMaxContraction = 0.5;

  // Begin with α = 1, unless d is absurdly long, as it is where no row has any curvature.
  const double max_norm = 1e3 * (1.0 + std::sqrt(point_.weights.squared_norm));
  double length = step.norm > max_norm ? max_norm / step.norm : 1.0;

  const double start_objective = objective(point_);
  for (int trial = 0; trial < kMaxTrials; ++trial) {
    const double linear_change = length * step.slope;  // α·∇F·d
    const bool is_measurable = -linear_change > plan_.resolution * start_objective;
    if (!is_measurable) break;

    LossPoint next = loss_.evaluate(direction_.advance(point_, length));
    const double change = objective(next) - start_objective;
    if (change <= kSufficientDecrease * linear_change) {
      // The quadratic approximation predicts linear_change/2. Was that right to within 10 %?
      const bool was_predicted = trial == 0 && std::abs(2.0 * change / linear_change - 1.0) < 0.1;
      accept_point(std::move(next), was_predicted);
      return true;
    }

    // Backtrack to the minimum of the parabola that matches F(x), ∇F·d and F(x + α·d). After an
    // overflow, the contraction is NaN, and the comparison selects the shortest length.
    const double contraction = -linear_change / (2.0 * (change - linear_change));
    length *=
        contraction > kMinContraction ? std::min(contraction, kMaxContraction) : kMinContraction;
  }
  return false;
}

// Moves to `next`, and lets the search direction learn the curvature along that step.
void Minimizer::accept_point(LossPoint next, bool was_predicted) {
  direction_.update(point_, next, was_predicted);
  point_ = std::move(next);
  state_.accepted_pass = loss_.passes();
  if (missing_steps_ > 0) --missing_steps_;
}

// ── The objective ──

bool Minimizer::is_smooth() const {
  return sgd::is_smooth(loss_.function().loss, problem_.is_multiclass);
}

double Minimizer::objective(const LossPoint& point) const {
  return point.loss + l2_ / 2.0 * point.weights.squared_norm + problem_.l1 * point.weights.l1_norm;
}

// The Huber loss is ½·ℓ′², plus a linear part for residuals beyond its width. One extreme outlier
// could make that part, and so all tolerances, arbitrarily large.
// Test: test_the_huber_loss_ignores_labels_that_are_off_by_a_billion.
double Minimizer::scale() const {
  const double outlier_loss =
      traits(problem_.loss).is_robust() ? point_.loss - point_.mean_squared_gradient / 2 : 0.0;
  return std::max(problem_.new_share * (objective(point_) - outlier_loss), kNegligibleLoss);
}

// Returns F minus a lower bound of F. The loss is convex, so it lies above its tangent plane at the
// weights w, where its gradient is g. For any weights v, therefore,
//
//     F(v) ≥ loss − g·w + (g·v + l2/2·‖v‖² + l1·‖v‖₁)
//
// and the minimum of the bracket over v has a closed form.
// Test: the_gap_bounds_the_distance_to_the_minimum_after_any_number_of_passes.
double Minimizer::gap() const {
  const double l1 = problem_.l1;
  const std::size_t outputs = problem_.size.outputs;
  if (!is_smooth() || (l2_ == 0.0 && l1 == 0.0)) return kUnknown;

  double bound = point_.loss - point_.weights.slope;  // loss − g·w

  // No penalty limits an intercept b, so assume that it is within 1 + |b| of its optimum.
  for (std::size_t c = 0; c < outputs; ++c) {
    bound -= std::abs(point_.gradient[c]) * (1.0 + std::abs(point_.parameters[c]));
  }

  if (l2_ > 0.0) {
    // The minimum of the bracket is −excess/(2·l2), where excess = Σ max(0, |g_j| − l1)².
    bound -= point_.weights.excess / (2.0 * l2_);
  } else {
    // The minimum of the bracket is 0 if all |g_j| ≤ l1, and −∞ otherwise. But the loss is never
    // negative, so it also lies above the plane times l1/max |g_j|, which is flat enough.
    const double steepest = point_.gradient.visit([&](auto gradient) -> double {
      return vector_math::max(gradient.size() - outputs,
                              [&](std::size_t i) { return std::abs(gradient[outputs + i]); });
    });
    bound *= l1 / std::max(l1, steepest);
  }
  return std::max(objective(point_) - bound, 0.0);
}

}  // namespace hogwild::sgd
