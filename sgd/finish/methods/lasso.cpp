#include "sgd/finish/methods/lasso.hpp"

#include <Eigen/Cholesky>
#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

namespace hogwild::sgd {
namespace {

/// One call of solve_lasso().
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
    for (const Eigen::Index j : free) {
      move_to(j, room(j) <= length ? 0.0 : x_[j] + length * step[j]);
    }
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

Eigen::VectorXd solve_lasso(Eigen::MatrixXd hessian, Eigen::VectorXd start,
                            Eigen::VectorXd gradient, Eigen::VectorXd l1) {
  return LassoProblem(std::move(hessian), std::move(start), std::move(gradient), std::move(l1))
      .solve();
}

}  // namespace hogwild::sgd
