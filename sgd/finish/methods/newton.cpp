#include "sgd/finish/methods/newton.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/finish/methods/lasso.hpp"

namespace hogwild::sgd {

Newton::Newton(const Problem& problem, MeanLoss& loss, const HessianSample& sample, double l2)
    : problem_(problem),
      loss_(loss),
      weights_(static_cast<Eigen::Index>(problem.size.features * problem.size.outputs)),
      is_exact_(sample.head_rows == problem.size.rows),
      hessian_cost_(static_cast<double>(sample.head_rows) *
                        problem.size.hessian_cost_per_row(sample.head_columns) +
                    std::pow(problem.size.parameters(), 3) / 6.0 + problem.size.pass_cost()),
      l2_(l2) {}

// The Hessian is measured again once it costs at most four times the steps since the last one.
bool Newton::is_hessian_due() const {
  constexpr double kMaxCostRatio = 4.0;
  constexpr double kNegligibleCost = 3e6;
  const Loss loss = loss_.function().loss;
  if (!hessian_) return true;
  if (hessian_age_ == 0 || traits(loss).is_quadratic) return false;
  // The corrections are of no use with L1, or for a hinge, whose curvature jumps.
  if (problem_.l1 > 0.0 || !is_smooth(loss, problem_.is_multiclass)) return true;
  // A sampled Hessian that predicts well is as good as the next sample.
  if (!is_exact_ && was_predicted_) return false;
  const double budget_per_step =
      std::max(kNegligibleCost, kMaxCostRatio * problem_.size.pass_cost());
  return static_cast<double>(hessian_age_) * budget_per_step >= hessian_cost_;
}

const RegularizedHessian& Newton::hessian(const LossPoint& point) {
  if (is_hessian_due()) {
    hessian_.emplace(loss_.compute_hessian(point.parameters).head,
                     static_cast<Eigen::Index>(problem_.size.outputs), l2_);
    hessian_age_ = 0;
    if (is_exact_) steps_.clear();
  }
  return *hessian_;
}

// Adds the gradient of the L2 term at `parameters`.
Eigen::VectorXd Newton::regularize(Eigen::VectorXd gradient,
                                   const Eigen::VectorXd& parameters) const {
  gradient.tail(weights_) += l2_ * parameters.tail(weights_);
  return gradient;
}

// The two-loop recursion (Nocedal and Wright 2006, algorithm 7.4), starting from the Hessian.
Eigen::VectorXd Newton::solve_with_corrections(Eigen::VectorXd vector) const {
  std::vector<Eigen::VectorXd> changes;
  for (const Step& step : steps_) changes.push_back(regularize(step.gradient, step.parameters));
  const auto curvature = [&](std::size_t i) { return steps_[i].parameters.dot(changes[i]); };
  std::vector<double> amounts(steps_.size());
  for (std::size_t i = steps_.size(); i-- > 0;) {
    amounts[i] = steps_[i].parameters.dot(vector) / curvature(i);
    vector -= amounts[i] * changes[i];
  }
  vector = hessian_->solve(vector);
  if (!steps_.empty()) {
    vector *= curvature(steps_.size() - 1) / changes.back().dot(hessian_->solve(changes.back()));
  }
  for (std::size_t i = 0; i < steps_.size(); ++i) {
    vector += (amounts[i] - changes[i].dot(vector) / curvature(i)) * steps_[i].parameters;
  }
  return vector;
}

ProposedStep Newton::propose(const LossPoint& point) {
  const RegularizedHessian& curvature = hessian(point);
  const Eigen::VectorXd parameters = to_eigen(point.parameters);
  const Eigen::VectorXd gradient = regularize(to_eigen(point.gradient), parameters);
  if (problem_.l1 == 0.0) {
    proposal_ = -solve_with_corrections(gradient);
    return {gradient.dot(proposal_), proposal_.norm()};
  }
  Eigen::VectorXd l1 = Eigen::VectorXd::Zero(parameters.size());
  l1.tail(weights_).setConstant(problem_.l1);
  const Eigen::VectorXd minimum = solve_lasso(curvature.matrix(), parameters, gradient, l1);
  proposal_ = minimum - parameters;
  // The L1 term is convex, so its secant bounds it along the step (Tseng and Yun 2009).
  return {gradient.dot(proposal_) + l1.dot(minimum.cwiseAbs() - parameters.cwiseAbs()),
          proposal_.norm()};
}

PassVector Newton::advance(const LossPoint& point, double length) {
  return to_pass_vector(to_eigen(point.parameters) + length * proposal_);
}

void Newton::update(const LossPoint& before, const LossPoint& after, bool was_predicted) {
  ++hessian_age_;
  was_predicted_ = was_predicted;
  if (steps_.size() == kMaxCorrectionPairs) steps_.erase(steps_.begin());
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
