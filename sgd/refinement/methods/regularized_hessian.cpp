#include "sgd/refinement/methods/regularized_hessian.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hogwild::sgd {

RegularizedHessian::RegularizedHessian(Eigen::MatrixXd loss_hessian, Eigen::Index intercepts,
                                       double l2)
    : loss_hessian_(std::move(loss_hessian)),
      intercepts_(intercepts),
      l2_(l2),
      factors_(matrix()) {}

void RegularizedHessian::set_l2(double l2) {
  if (l2 == l2_) return;
  l2_ = l2;
  factors_.compute(matrix());
}

void RegularizedHessian::rescale(const Eigen::VectorXd& scales) {
  loss_hessian_ = scales.asDiagonal() * loss_hessian_ * scales.asDiagonal();
  factors_.compute(matrix());
}

Eigen::MatrixXd RegularizedHessian::matrix() const {
  Eigen::MatrixXd h = loss_hessian_;
  // The relative damping handles dependent columns, and the absolute damping empty columns.
  h.diagonal() = (1.0 + kHessianDamping) * h.diagonal().array() + kHessianDamping / 100.0;
  h.diagonal().tail(h.rows() - intercepts_).array() += l2_;
  return h;
}

Eigen::VectorXd RegularizedHessian::solve(const Eigen::VectorXd& vector) const {
  return factors_.solve(vector);
}

// Returns 1 − l2·(H⁻¹)_jj for each weight j. H = L·Lᵀ, so (H⁻¹)_jj is the squared norm of column j
// of L⁻¹.
Eigen::VectorXd RegularizedHessian::measure_effective_shares() const {
  // The width is a heuristic: wider blocks multiply faster, but skip fewer zeros.
  constexpr Eigen::Index kBlockColumns = 48;
  Eigen::VectorXd shares(factors_.rows() - intercepts_);
  for (Eigen::Index first = 0; first < shares.size(); first += kBlockColumns) {
    // Compute the next columns of L⁻¹. They are 0 above the diagonal, so they need only the lower
    // right corner of L, which saves two thirds of the work.
    const Eigen::Index rows = shares.size() - first;
    Eigen::MatrixXd inverse = Eigen::MatrixXd::Identity(rows, std::min(rows, kBlockColumns));
    const auto corner = factors_.matrixLLT().bottomRightCorner(rows, rows);
    corner.triangularView<Eigen::Lower>().solveInPlace(inverse);

    for (Eigen::Index j = 0; j < inverse.cols(); ++j) {
      shares[first + j] = std::max(0.0, 1.0 - l2_ * inverse.col(j).squaredNorm());
    }
  }
  return shares;
}

// For the Cholesky factor L, ln det(H/l2) = Σ ln(L_jj²/l2).
double RegularizedHessian::measure_complexity() const {
  double sum = 0.0;
  for (Eigen::Index j = intercepts_; j < factors_.rows(); ++j) {
    sum += std::log(factors_.matrixLLT()(j, j) * factors_.matrixLLT()(j, j) / l2_);
  }
  return sum;
}

// Returns Σ (H_jj − H_jc²/H_cc) over the weights j, where c is the intercept of the same output.
double RegularizedHessian::trace() const {
  const Eigen::MatrixXd& h = loss_hessian_;
  double sum = 0.0;
  for (Eigen::Index j = intercepts_; j < h.rows(); ++j) {
    const Eigen::Index c = j % intercepts_;
    sum += h(j, j) - (h(c, c) > 0.0 ? h(j, c) * h(j, c) / h(c, c) : 0.0);
  }
  return sum;
}

}  // namespace hogwild::sgd
