#include "sgd/learn/solver/quadratic_model.hpp"

#include <algorithm>
#include <cmath>
#include <ranges>
#include <utility>
#include <vector>

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMaxRecordedSteps = 10;
/// Added to the diagonal, both relative and absolute, because columns may be linearly dependent or
/// have no curvature. It changes the steps, but not the minimum.
constexpr double kDamping = 1e-11;

/// Minimizes g·(x − x₀) + ½·(x − x₀)ᵀH(x − x₀) + Σ l1_j·|x_j|.
///
/// Coordinate descent finds out which weights are zero (Friedman, Hastie and Tibshirani 2010). It
/// is slow on similar columns, so it alternates with exact solutions for the other weights.
class LassoProblem {
 public:
  LassoProblem(Eigen::MatrixXd hessian, Eigen::VectorXd start, Eigen::VectorXd gradient,
               Eigen::VectorXd l1)
      : hessian_(std::move(hessian)),
        x_(std::move(start)),
        gradient_(std::move(gradient)),
        l1_(std::move(l1)) {}

  Eigen::VectorXd solve() && {
    constexpr int kMaxRounds = 30;
    constexpr int kSweepsPerRound = 10;
    for (int round = 0; round < kMaxRounds; ++round) {
      for (int i = 0; i < kSweepsPerRound; ++i) sweep();
      if (solve_for_nonzeros() && are_zeros_optimal()) break;
    }
    return std::move(x_);
  }

 private:
  void move_to(Eigen::Index j, double value) {
    if (value != x_[j]) gradient_ += (value - std::exchange(x_[j], value)) * hessian_.col(j);
  }

  void sweep() {
    for (Eigen::Index j = 0; j < x_.size(); ++j) {
      const double pull = hessian_(j, j) * x_[j] - gradient_[j];
      move_to(j, std::copysign(std::max(0.0, std::abs(pull) - l1_[j]), pull) / hessian_(j, j));
    }
  }

  /// Moves towards the minimum for the current signs, until a weight reaches zero. Returns true if
  /// none did.
  bool solve_for_nonzeros() {
    std::vector<Eigen::Index> free;
    for (Eigen::Index j = 0; j < x_.size(); ++j) {
      if (x_[j] != 0.0 || l1_[j] == 0.0) free.push_back(j);
    }
    if (free.empty()) return true;
    const Eigen::VectorXd slope = gradient_ + l1_.cwiseProduct(x_.cwiseSign());
    const Eigen::VectorXd downhill = -slope(free);
    Eigen::VectorXd step = Eigen::VectorXd::Zero(x_.size());
    step(free) = Eigen::VectorXd(Eigen::MatrixXd(hessian_(free, free)).llt().solve(downhill));
    const auto room = [&](Eigen::Index j) {
      return l1_[j] > 0.0 && x_[j] * step[j] < 0.0 ? -x_[j] / step[j] : 2.0;
    };
    const double length = std::min(1.0, room(std::ranges::min(free, {}, room)));
    for (const Eigen::Index j : free)
      move_to(j, room(j) <= length ? 0.0 : x_[j] + length * step[j]);
    return length == 1.0;
  }

  [[nodiscard]] bool are_zeros_optimal() const {
    constexpr double kTolerance = 1.0 + 1e-9;
    return (x_.array() != 0.0 || gradient_.array().abs() <= kTolerance * l1_.array()).all();
  }

  Eigen::MatrixXd hessian_;
  Eigen::VectorXd x_;
  Eigen::VectorXd gradient_;  ///< Of the quadratic part, at x_.
  Eigen::VectorXd l1_;
};

}  // namespace

void QuadraticModel::set_hessian(LossHessian hessian, bool is_exact) {
  hessian_ = std::move(hessian);
  factors_.compute(regularized_head());
  if (is_exact) steps_.clear();
}

void QuadraticModel::set_l2(double l2) {
  for (Step& step : steps_) {
    const Eigen::Index weights = step.parameters.size() - intercepts_;
    step.gradient.tail(weights) += (l2 - l2_) * step.parameters.tail(weights);
  }
  l2_ = l2;
  if (!kronecker_) factors_.compute(regularized_head());
}

void QuadraticModel::add_step(const LossPoint& before, const LossPoint& after) {
  Step step{after.parameters - before.parameters, after.gradient - before.gradient};
  if (!(step.parameters.dot(step.gradient) > 0.0)) return;
  const Eigen::Index weights = step.parameters.size() - intercepts_;
  step.gradient.tail(weights) += l2_ * step.parameters.tail(weights);
  if (steps_.size() == kMaxRecordedSteps) steps_.pop_front();
  steps_.push_back(std::move(step));
}

Eigen::MatrixXd QuadraticModel::regularized_head() const {
  Eigen::MatrixXd head = hessian_.head;
  head.diagonal() = (1.0 + kDamping) * head.diagonal().array() + kDamping / 100.0;
  head.diagonal().tail(head.rows() - intercepts_).array() += l2_;
  return head;
}

Eigen::VectorXd QuadraticModel::precondition(const Eigen::VectorXd& vector) const {
  if (kronecker_) return kronecker_->solve(vector, l2_);
  Eigen::VectorXd result = vector.array() / (hessian_.diagonal.array() + l2_ + kDamping);
  const Eigen::VectorXd head = vector.head(factors_.rows());
  result.head(factors_.rows()) = Eigen::VectorXd(factors_.solve(head));
  return result;
}

Eigen::VectorXd QuadraticModel::find_step(const Eigen::VectorXd& gradient) const {
  Eigen::VectorXd direction = -gradient;
  std::vector<double> amounts;
  for (const Step& step : std::views::reverse(steps_)) {
    amounts.push_back(step.parameters.dot(direction) / step.parameters.dot(step.gradient));
    direction -= amounts.back() * step.gradient;
  }
  direction = precondition(direction);
  if (steps_.empty()) return direction;
  const Step& last = steps_.back();
  direction *= last.parameters.dot(last.gradient) / last.gradient.dot(precondition(last.gradient));
  for (const Step& step : steps_) {
    const double amount = step.gradient.dot(direction) / step.parameters.dot(step.gradient);
    direction += (amounts.back() - amount) * step.parameters;
    amounts.pop_back();
  }
  return direction;
}

Eigen::VectorXd QuadraticModel::find_sparse_step(const Eigen::VectorXd& parameters,
                                                 const Eigen::VectorXd& gradient, double l1) const {
  Eigen::VectorXd strengths = Eigen::VectorXd::Constant(parameters.size(), l1);
  strengths.head(intercepts_).setZero();
  return LassoProblem(regularized_head(), parameters, gradient, strengths).solve() - parameters;
}

double QuadraticModel::count_effective_weights() const {
  if (kronecker_) return kronecker_->count_effective_weights(l2_);
  // H = L·Lᵀ, so (H⁻¹)_jj is the squared norm of column j of L⁻¹.
  Eigen::MatrixXd inverse = Eigen::MatrixXd::Identity(factors_.rows(), factors_.rows());
  factors_.matrixL().solveInPlace(inverse);
  const Eigen::Index weights = inverse.cols() - intercepts_;
  const double shrunk = l2_ * inverse.rightCols(weights).squaredNorm();
  return std::max(0.0, static_cast<double>(weights) - shrunk);
}

}  // namespace hogwild::sgd
