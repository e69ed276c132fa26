#include "sgd/learn/solver/minimizer.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>
#include <vector>

#include "sgd/learn/metrics/history.hpp"
#include "sgd/learn/solver/solver.hpp"

namespace hogwild::sgd {

Minimizer::Minimizer(const Problem& problem, MeanLoss& loss, double l2)
    : problem_(problem),
      loss_(loss),
      outputs_(static_cast<Eigen::Index>(problem.size.outputs)),
      weights_(static_cast<Eigen::Index>(problem.size.parameters()) - outputs_),
      l2_(l2),
      model_(problem.size, loss.ranges(), l2, loss.request().steps),
      resumed_(loss.progress().descent) {
  constexpr std::size_t kMaxMissingSteps = 6;  // A resume should cost at most ten passes.
  if (!problem.size.is_small() && model_.steps().empty())
    missing_steps_ =
        std::min({resumed_.objectives.size(), problem.size.recorded_steps(), kMaxMissingSteps});
}

void Minimizer::set_scales(const Eigen::VectorXd& scales) {
  const Eigen::VectorXd change = loss_.from_model(scales);
  loss_.set_scales(scales);
  model_.rescale(change);
  point_.parameters.array() /= change.array();
  point_.gradient.array() *= change.array();
  point_.squared_norm = point_.parameters.tail(weights_).squaredNorm();
  // Only the penalty divides an effect between dependent columns. That may gain too little for
  // minimize(), but a LossExpansion relies on it. One step settles it, and must not shape the next.
  const Eigen::VectorXd step = find_step(model_);
  search_line(step, linear_change(step));
  model_.clear_steps();
}

void Minimizer::restart(Eigen::VectorXd parameters) {
  model_.clear_steps();
  hessian_age_.reset();
  point_ = loss_.evaluate(std::move(parameters));
}

// The promise of Newton's method is the distance to the minimum. L-BFGS only predicts its next
// step: far from the minimum it may crawl for a hundred steps, whose promises vary tenfold. So the
// last third of the steps must have gained little too. If the error falls like 1/steps², as it does
// on badly conditioned problems, that gain is about the error that remains.
bool Minimizer::minimize(double min_gain, std::uint64_t max_passes) {
  constexpr double kMisleadingRatio = 50;
  const bool is_resumed = resumed_.min_gain == min_gain && resumed_.max_passes == max_passes;
  Descent& descent = loss_.progress().descent;
  descent = is_resumed ? std::exchange(resumed_, {}) : Descent{min_gain, max_passes, passes()};
  const std::uint64_t last_pass = descent.first_pass + max_passes;
  const ProblemSize& size = problem_.size;
  const double max_gap = std::max(kGapTolerance, size.is_small() ? 0.0 : min_gain);
  std::vector<double>& objectives = descent.objectives;
  objectives.push_back(objective(point_));
  while (true) {
    const double unit = scale();
    const double relative_gap = gap() / unit;
    if (unit <= kNegligibleLoss || relative_gap <= max_gap) return true;
    // An old preconditioner can tell that no step is needed, which saves the pass for a new one.
    const bool is_stale = !size.is_small() && hessian_age_ && is_hessian_due();
    const QuadraticModel& model = is_stale ? model_ : update_model();
    Eigen::VectorXd step = find_step(model);
    const double change = linear_change(step);
    // A step to the minimum of a quadratic function gains half of what its slope promises.
    const double gain = -change / 2.0 / unit;
    descent.least_gain = std::min(descent.least_gain, gain);
    loss_.progress().was_misled |=
        size.is_dense() &&
        gain > std::max(ProblemSize::kInvisibleGain, kMisleadingRatio * descent.least_gain);
    const double recent_gain = (objectives[2 * objectives.size() / 3] - objectives.back()) / unit;
    const bool is_near = size.is_small() || relative_gap <= kNearGap ||
                         (missing_steps_ == 0 && recent_gain <= kNearGap);
    if (is_near && gain <= choose_tolerance(min_gain, relative_gap)) return true;
    if (passes() >= last_pass) return is_near && gain <= ProblemSize::kInvisibleGain;
    if (is_stale) {
      hessian_age_.reset();
      continue;
    }
    if (!search_line(std::move(step), change)) return gain <= ProblemSize::kInvisibleGain;
    objectives.push_back(objective(point_));
  }
}

// A preconditioner may not know that two columns are nearly equal. It then promises almost nothing
// along their difference, until all other errors are tiny.
double Minimizer::choose_tolerance(double min_gain, double relative_gap) const {
  constexpr double kMaxHiddenGain = 0.25;
  if (problem_.size.is_small()) return min_gain;
  if (loss_.progress().was_misled && relative_gap > kMaxHiddenGain)
    return std::min(min_gain, kGapTolerance);
  // Only a λ that hardly affects the objective allows the large weights that a difference needs.
  return std::min(min_gain, std::max(kGapTolerance, penalty_share() / 4.0));
}

// ── The objective ──

bool Minimizer::is_smooth() const {
  return sgd::is_smooth(loss_.request().loss, problem_.is_multiclass);
}

double Minimizer::objective(const LossPoint& point) const {
  return point.loss + l2_ / 2.0 * point.squared_norm + problem_.l1 * point.l1_norm;
}

double Minimizer::scale() const {
  const double far =
      problem_.loss == Loss::kHuber ? point_.loss - point_.mean_squared_slope / 2 : 0.0;
  return std::max(problem_.new_share * (objective(point_) - far), kNegligibleLoss);
}

// Returns the gradient of the objective without its L1 term.
Eigen::VectorXd Minimizer::gradient() const {
  Eigen::VectorXd result = loss_.ranges().evaluate(point_.gradient + l2_ * point_.parameters);
  result.head(outputs_) = point_.gradient.head(outputs_);
  return result;
}

// Returns the change of the objective by `step` if its smooth part were linear. If the weights keep
// their signs, the L1 term counts as linear too.
double Minimizer::linear_change(const Eigen::VectorXd& step) const {
  return loss_.ranges().sum([&](ParameterRange range) {
    const auto w = range.of(point_.parameters).array();
    const auto moves = range.of(step).array();
    const double l2 = range.has_weights() ? l2_ : 0.0;
    const double change = ((range.of(point_.gradient).array() + l2 * w) * moves).sum();
    if (problem_.l1 == 0.0 || !range.has_weights()) return change;
    if (keeps_signs())
      return change + problem_.l1 * (w == 0.0).select(moves.abs(), w.sign() * moves).sum();
    return change + problem_.l1 * ((w + moves).abs() - w.abs()).sum();
  });
}

// The loss lies above its tangent plane, so the minimum of that plane plus the regularization is a
// lower bound. It assumes that no intercept b is more than 1 + |b| from its best value.
double Minimizer::gap() const {
  const double l1 = problem_.l1;
  if (!is_smooth() || (l2_ == 0.0 && l1 == 0.0)) return kUnknown;
  const auto measure_drop = [&](ParameterRange range) {
    const auto slopes = range.of(point_.gradient).array();
    const auto values = range.of(point_.parameters).array();
    if (!range.has_weights()) return (slopes.abs() * (1.0 + values.abs())).sum();
    const double to_zero = (slopes * values).sum();
    return l2_ > 0.0 ? to_zero + (slopes.abs() - l1).max(0.0).square().sum() / (2.0 * l2_)
                     : to_zero;
  };
  double bound = point_.loss - loss_.ranges().sum(measure_drop);
  // The loss is never negative, so it also lies above a fraction of the plane.
  if (l2_ == 0.0)
    bound *= l1 / std::max(l1, point_.gradient.tail(weights_).lpNorm<Eigen::Infinity>());
  return std::max(objective(point_) - bound, 0.0);
}

// ── Steps ──

// The Hessian is measured again once the steps since the last time have cost about as much. If it
// is cheap, that gives Newton's method.
bool Minimizer::is_hessian_due() const {
  constexpr double kMaxCostRatio = 4.0;
  constexpr double kNegligibleCost = 3e6;
  constexpr std::uint64_t kStepsPerDiagonal = 8;
  const ProblemSize& size = problem_.size;
  if (!hessian_age_) return true;
  if (problem_.loss == Loss::kSquared || *hessian_age_ == 0) return false;
  if (!size.is_small()) return *hessian_age_ >= kStepsPerDiagonal;
  // The recorded steps are of no use with L1, or for a hinge, whose curvature jumps.
  if (problem_.l1 > 0.0 || !is_smooth()) return true;
  // A sampled Hessian that predicts well is as good as the next sample.
  if (!size.has_exact_hessian() && has_predicted_well_) return false;
  const double budget_per_step = std::max(kNegligibleCost, kMaxCostRatio * size.pass_cost());
  return static_cast<double>(*hessian_age_) * budget_per_step >= size.hessian_cost();
}

const QuadraticModel& Minimizer::update_model() {
  const ProblemSize& size = problem_.size;
  if (size.is_dense() && !size.is_small() && !keeps_signs() && !problem_.earlier) {
    if (!covariance_) covariance_ = estimate_covariance(loss_, problem_);
    model_.set_hessian(KroneckerHessian(*covariance_, point_.mean_curvatures));
  } else if (is_hessian_due()) {
    LossHessian hessian = loss_.compute_hessian(point_.parameters);
    // The intercept of a class that only validation rows have would otherwise take huge steps.
    for (Eigen::Index c = 0; c < outputs_ && !size.is_small(); ++c) {
      const double damping = problem_.new_share / static_cast<double>(size.rows);
      (hessian.head.size() > 0 ? hessian.head(c, c) : hessian.diagonal[c]) += damping;
    }
    model_.set_hessian(std::move(hessian), size.has_exact_hessian());
    hessian_age_ = 0;
  }
  return model_;
}

Eigen::VectorXd Minimizer::find_step(const QuadraticModel& model) const {
  if (problem_.l1 == 0.0) return model.find_step(gradient());
  return keeps_signs() ? model.find_orthant_step(point_.parameters, gradient(), problem_.l1)
                       : model.find_sparse_step(point_.parameters, gradient(), problem_.l1);
}

Eigen::VectorXd Minimizer::apply_step(const Eigen::VectorXd& step) const {
  Eigen::VectorXd moved = loss_.ranges().evaluate(point_.parameters + step);
  if (!keeps_signs()) return moved;
  for (Eigen::Index j = outputs_; j < moved.size(); ++j) {
    if (moved[j] * point_.parameters[j] < 0.0) moved[j] = 0.0;
  }
  return moved;
}

// Shortens `step`, whose linear_change() is `promised`, until the objective falls enough (Armijo's
// rule), and takes it. Returns false if no length helps, which means that the remaining decrease is
// lost in rounding.
bool Minimizer::search_line(Eigen::VectorXd step, double promised) {
  constexpr int kMaxTrials = 12;
  constexpr double kSufficientDecrease = 1e-4;
  const auto shorten = [&](double factor) {
    step *= factor;
    promised = linear_change(step);
  };
  // Where no row has curvature, the model proposes an arbitrarily long step.
  const double max_length = 1e3 * (1.0 + point_.parameters.lpNorm<Eigen::Infinity>());
  if (const double length = step.lpNorm<Eigen::Infinity>(); length > max_length)
    shorten(max_length / length);
  const double before = objective(point_);
  const double precision =
      problem_.size.uses_floats() ? 1e-10 : std::numeric_limits<double>::epsilon();
  for (int trial = 0; trial < kMaxTrials && -promised > precision * before; ++trial) {
    LossPoint next = loss_.evaluate(apply_step(step));
    const double change = objective(next) - before;
    if (change <= kSufficientDecrease * promised) {
      has_predicted_well_ = trial == 0 && std::abs(2.0 * change / promised - 1.0) < 0.1;
      if (hessian_age_) ++*hessian_age_;
      model_.add_step(point_, next);
      point_ = std::move(next);
      loss_.accept_last_pass(model_.steps());
      if (missing_steps_ > 0) --missing_steps_;
      return true;
    }
    // The minimum of the parabola through both points. It is NaN after an overflow.
    const double fraction = -promised / (2.0 * (change - promised));
    shorten(fraction > 0.1 ? std::min(fraction, 0.5) : 0.1);
  }
  return false;
}

}  // namespace hogwild::sgd
