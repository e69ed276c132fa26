#include "sgd/refinement/methods/regularized_hessian.hpp"

#include <cmath>
#include <utility>
#include <vector>

namespace hogwild::sgd {

RegularizedHessian::RegularizedHessian(Eigen::MatrixXd loss_hessian, Eigen::Index intercepts,
                                       double l2, InstructionSet instruction_set)
    : loss_hessian_(std::move(loss_hessian)),
      intercepts_(intercepts),
      l2_(l2),
      instruction_set_(instruction_set) {}

void RegularizedHessian::set_l2(double l2) {
  if (l2 == l2_) return;
  l2_ = l2;
  factor_.reset();
}

void RegularizedHessian::rescale(const Eigen::VectorXd& scales) {
  loss_hessian_ = scales.asDiagonal() * loss_hessian_ * scales.asDiagonal();
  factor_.reset();
  tridiagonal_.reset();
}

// Returns the diagonal of H for the strength `l2`.
Eigen::VectorXd RegularizedHessian::compute_diagonal(double l2) const {
  // The relative damping handles dependent columns, and the absolute damping empty columns.
  Eigen::VectorXd diagonal =
      (1.0 + kHessianDamping) * loss_hessian_.diagonal().array() + kHessianDamping / 100.0;
  diagonal.tail(diagonal.size() - intercepts_).array() += l2;
  return diagonal;
}

Eigen::MatrixXd RegularizedHessian::matrix() const {
  Eigen::MatrixXd h = loss_hessian_;
  h.diagonal() = compute_diagonal(l2_);
  return h;
}

const CholeskyFactor& RegularizedHessian::factorize() const {
  if (!factor_) {
    Eigen::VectorXd diagonal = compute_diagonal(l2_);
    factor_.emplace(SymmetricView{loss_hessian_.data(), to_span(diagonal)}, instruction_set_);
  }
  return *factor_;
}

const TridiagonalForm& RegularizedHessian::tridiagonalize() const {
  if (!tridiagonal_) {
    Eigen::VectorXd diagonal = compute_diagonal(/*l2=*/0.0);
    tridiagonal_.emplace(SymmetricView{loss_hessian_.data(), to_span(diagonal)}, instruction_set_);
  }
  return *tridiagonal_;
}

Eigen::VectorXd RegularizedHessian::solve(Eigen::VectorXd vector) const {
  factorize().solve(to_span(vector));
  return vector;
}

Eigen::VectorXd RegularizedHessian::measure_effective_shares() const {
  const std::vector<double> inverse = factorize().compute_diagonal_of_inverse();
  const Eigen::Index weight_count = loss_hessian_.rows() - intercepts_;
  return (1.0 - l2_ * Eigen::ArrayXd::Map(inverse.data() + intercepts_, weight_count)).max(0.0);
}

// The determinant is the product of the pivots, so ln det(H/l2) = Σ ln(pivot_j/l2).
double RegularizedHessian::measure_complexity() const {
  const CholeskyFactor& factor = factorize();
  double sum = 0.0;
  for (Eigen::Index j = intercepts_; j < loss_hessian_.rows(); ++j) {
    sum += std::log(factor.pivot(static_cast<std::size_t>(j)) / l2_);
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
