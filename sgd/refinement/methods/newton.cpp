#include "sgd/refinement/methods/newton.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/refinement/methods/lasso.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the multiplications for a new Hessian: its sums over the sample, p³/6 for the Cholesky
/// factor of p parameters, and the pass that scores the rows.
double estimate_hessian_cost(const ProblemSize& size, const HessianSample& sample) {
  return static_cast<double>(sample.head_rows) * size.hessian_cost_per_row(sample.head_columns) +
         std::pow(size.parameters(), 3) / 6.0 + size.pass_cost();
}

}  // namespace

Newton::Newton(const Problem& problem, MeanLoss& loss, const HessianSample& sample, double l2)
    : problem_(problem),
      loss_(loss),
      weight_count_(static_cast<Eigen::Index>(problem.size.features * problem.size.outputs)),
      is_exact_(sample.head_rows == problem.size.rows),
      hessian_cost_(estimate_hessian_cost(problem.size, sample)),
      l2_(l2) {}

// Returns true if the Hessian should be measured again, and false if the old Hessian with BFGS
// corrections will do.
bool Newton::is_hessian_due() const {
  const Loss loss = loss_.function().loss;
  if (!hessian_) return true;
  if (hessian_age_ == 0 || traits(loss).is_quadratic) return false;

  // The corrections are of no use with L1, or for a hinge, whose curvature jumps.
  if (problem_.l1 > 0.0 || !is_smooth(loss, problem_.is_multiclass)) return true;

  // A sampled Hessian that predicts well is as good as the next sample.
  if (!is_exact_ && was_predicted_) return false;

  // Otherwise, spend at most four times as much on Hessians as on the gradients between them. Both
  // limits are heuristics that trade the cost of a step against the number of steps.
  constexpr double kMaxCostRatio = 4.0;
  constexpr double kNegligibleCost = 3e6;  // multiplications
  const double budget_per_step =
      std::max(kNegligibleCost, kMaxCostRatio * problem_.size.pass_cost());
  return static_cast<double>(hessian_age_) * budget_per_step >= hessian_cost_;
}

const RegularizedHessian& Newton::hessian(const LossPoint& point) {
  if (is_hessian_due()) {
    hessian_.emplace(loss_.compute_hessian(point.parameters).head,
                     static_cast<Eigen::Index>(problem_.size.outputs), l2_,
                     loss_.instruction_set());
    hessian_age_ = 0;
    if (is_exact_) steps_.clear();
  }
  return *hessian_;
}

// Adds the gradient of the L2 term at `parameters`.
Eigen::VectorXd Newton::regularize(Eigen::VectorXd gradient,
                                   const Eigen::VectorXd& parameters) const {
  gradient.tail(weight_count_) += l2_ * parameters.tail(weight_count_);
  return gradient;
}

// Returns B⁻¹·vector, where B is the measured Hessian H with a BFGS correction for each recent
// step. Step i has changed the parameters by s_i, and the gradient of the objective by y_i.
// Source: the two-loop recursion (Nocedal and Wright 2006, algorithm 7.4).
Eigen::VectorXd Newton::solve_with_corrections(Eigen::VectorXd vector) const {
  const auto s = [&](std::size_t i) -> const Eigen::VectorXd& { return steps_[i].parameters; };
  std::vector<Eigen::VectorXd> y;
  for (const Step& step : steps_) y.push_back(regularize(step.gradient, step.parameters));
  const auto curvature = [&](std::size_t i) { return s(i).dot(y[i]); };

  // The first loop runs from the newest step to the oldest.
  std::vector<double> alpha(steps_.size());
  for (std::size_t i = steps_.size(); i-- > 0;) {
    alpha[i] = s(i).dot(vector) / curvature(i);
    vector -= alpha[i] * y[i];
  }

  // Apply γ·H⁻¹, where γ = s·y/(y·H⁻¹·y) fits H to the curvature along the newest step.
  vector = hessian_->solve(vector);
  if (!steps_.empty()) {
    const double gamma = curvature(steps_.size() - 1) / y.back().dot(hessian_->solve(y.back()));
    vector *= gamma;
  }

  // The second loop runs from the oldest step to the newest.
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    const double beta = y[i].dot(vector) / curvature(i);
    vector += (alpha[i] - beta) * s(i);
  }
  return vector;
}

// Computes the next step from `point`, and keeps it in `proposal_` for advance(). Returns the slope
// of the objective along that step, and its norm, for the line search.
ProposedStep Newton::propose(const LossPoint& point) {
  const RegularizedHessian& curvature = hessian(point);
  const Eigen::VectorXd parameters = to_eigen(point.parameters);
  const Eigen::VectorXd gradient = regularize(to_eigen(point.gradient), parameters);

  // The Newton step is d = −H⁻¹·g.
  if (problem_.l1 == 0.0) {
    proposal_ = -solve_with_corrections(gradient);
    return {.slope = gradient.dot(proposal_), .norm = proposal_.norm()};
  }

  // With an L1 term, the step d minimizes g·d + ½·dᵀ·H·d + l1·‖w + d‖₁ (proximal Newton).
  Eigen::VectorXd l1 = Eigen::VectorXd::Zero(parameters.size());
  l1.tail(weight_count_).setConstant(problem_.l1);
  if (loss_.scales().size() > 0) l1.array() *= loss_.scales().array();
  const Eigen::VectorXd minimum =
      solve_lasso(curvature.matrix(), parameters, gradient, l1, loss_.instruction_set());
  proposal_ = minimum - parameters;

  // The L1 term has no slope at 0. But it is convex, so its change over the whole step can serve as
  // its slope in the line search (Tseng and Yun 2009).
  const double l1_change = l1.dot(minimum.cwiseAbs() - parameters.cwiseAbs());
  return {.slope = gradient.dot(proposal_) + l1_change, .norm = proposal_.norm()};
}

PassVector Newton::advance(const LossPoint& point, double length) {
  return to_pass_vector(to_eigen(point.parameters) + length * proposal_);
}

void Newton::update(const LossPoint& before, const LossPoint& after, bool was_predicted) {
  ++hessian_age_;
  was_predicted_ = was_predicted;
  if (steps_.size() == kMaxCorrectionPairs) steps_.erase(steps_.begin());

  // BFGS stays positive definite only for steps that satisfy the curvature condition s·y > 0.
  Step step{to_eigen(after.parameters) - to_eigen(before.parameters),
            to_eigen(after.gradient) - to_eigen(before.gradient)};
  if (step.parameters.dot(step.gradient) > 0.0) steps_.push_back(std::move(step));
}

void Newton::set_l2(double l2) {
  l2_ = l2;
  if (hessian_) hessian_->set_l2(l2);
}

void Newton::reset() {
  hessian_.reset();
  steps_.clear();
}

void Newton::rescale(const Eigen::VectorXd& factors) {
  hessian_->rescale(factors);
  hessian_age_ = 0;
  steps_.clear();
}

}  // namespace hogwild::sgd
