#include "sgd/refinement/methods/lasso.hpp"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "sgd/refinement/methods/regularized_hessian.hpp"

namespace hogwild::sgd {
namespace {

/// One call of solve_lasso().
///
/// Coordinate descent finds out which weights are zero (Friedman, Hastie and Tibshirani 2010). It
/// is slow on similar columns, so it alternates with exact solutions for the other weights.
class LassoProblem {
 public:
  LassoProblem(Eigen::MatrixXd hessian, Eigen::VectorXd start, Eigen::VectorXd gradient,
               Eigen::VectorXd l1, InstructionSet instruction_set)
      : hessian_(std::move(hessian)),
        x_(std::move(start)),
        gradient_(std::move(gradient)),
        l1_(std::move(l1)),
        instruction_set_(instruction_set) {}

  Eigen::VectorXd solve() && {
    // Both counts are heuristics. Sweeps are cheap and find the nonzeros, whereas the exact
    // solution that ends a round is costly.
    constexpr int kMaxRounds = 30;
    constexpr int kSweepsPerRound = 10;
    for (int round = 0; round < kMaxRounds; ++round) {
      for (int i = 0; i < kSweepsPerRound; ++i) sweep();
      const bool has_kept_signs = solve_for_nonzeros();
      if (has_kept_signs && are_zeros_optimal()) break;
    }
    return std::move(x_);
  }

 private:
  /// Sets coordinate `j` to `value`, and updates the gradient.
  void move_to(Eigen::Index j, double value) {
    if (value == x_[j]) return;
    gradient_ += (value - x_[j]) * hessian_.col(j);
    x_[j] = value;
  }

  /// Minimizes along each coordinate in turn: x_j = soft(H_jj·x_j − g_j, l1_j)/H_jj, where
  /// soft(z, τ) = sign(z)·max(0, |z| − τ).
  void sweep() {
    for (Eigen::Index j = 0; j < x_.size(); ++j) {
      const double pull = hessian_(j, j) * x_[j] - gradient_[j];
      move_to(j, std::copysign(std::max(0.0, std::abs(pull) - l1_[j]), pull) / hessian_(j, j));
    }
  }

  /// Moves x_ towards the minimum of a quadratic plus Σ l1_j·|x_j|, but stops where a weight would
  /// change its sign. Penalized weights at 0 stay there. Returns true if it took the whole step.
  bool solve_for_nonzeros() {
    std::vector<Eigen::Index> free;
    for (Eigen::Index j = 0; j < x_.size(); ++j) {
      if (x_[j] != 0.0 || l1_[j] == 0.0) free.push_back(j);
    }
    if (free.empty()) return true;

    // While the signs stay, the L1 term is linear, so a Newton step in the free coordinates reaches
    // the minimum.
    const Eigen::VectorXd slope = gradient_ + l1_.cwiseProduct(x_.cwiseSign());
    const Eigen::MatrixXd curvature = hessian_(free, free);
    Eigen::VectorXd diagonal = curvature.diagonal();
    Eigen::VectorXd free_step = -slope(free);
    CholeskyFactor({curvature.data(), to_span(diagonal)}, instruction_set_)
        .solve(to_span(free_step));
    Eigen::VectorXd step = Eigen::VectorXd::Zero(x_.size());
    step(free) = free_step;

    // Shorten the step to the length at which the first weight reaches zero.
    const auto length_to_zero = [&](Eigen::Index j) {
      constexpr double kNever = 2.0;  // Any length beyond the full step.
      const bool approaches_zero = l1_[j] > 0.0 && x_[j] * step[j] < 0.0;
      return approaches_zero ? -x_[j] / step[j] : kNever;
    };
    const Eigen::Index first_to_zero = std::ranges::min(free, {}, length_to_zero);
    const double length = std::min(1.0, length_to_zero(first_to_zero));

    for (const Eigen::Index j : free) {
      move_to(j, length_to_zero(j) <= length ? 0.0 : x_[j] + length * step[j]);
    }
    return length == 1.0;
  }

  /// Returns true if |g_j| ≤ l1_j wherever x_j = 0, so that no such coordinate gains by moving.
  [[nodiscard]] bool are_zeros_optimal() const {
    constexpr double kTolerance = 1.0 + 1e-9;
    return (x_.array() != 0.0 || gradient_.array().abs() <= kTolerance * l1_.array()).all();
  }

  Eigen::MatrixXd hessian_;
  Eigen::VectorXd x_;
  Eigen::VectorXd gradient_;  ///< The gradient of the quadratic part, at x_.
  Eigen::VectorXd l1_;
  InstructionSet instruction_set_;
};

}  // namespace

Eigen::VectorXd solve_lasso(Eigen::MatrixXd hessian, Eigen::VectorXd start,
                            Eigen::VectorXd gradient, Eigen::VectorXd l1,
                            InstructionSet instruction_set) {
  return LassoProblem(std::move(hessian), std::move(start), std::move(gradient), std::move(l1),
                      instruction_set)
      .solve();
}

}  // namespace hogwild::sgd
