#pragma once

// A dense model with many weights has a Hessian that is far too large to measure, and a diagonal
// that says little, because its columns are correlated. But the Hessian is close to a Kronecker
// product: the covariance of the columns, times the mean curvature of each output (Martens and
// Grosse 2015). The covariance does not change during the search, and a few dozen of its
// eigenvectors hold the correlations that slow L-BFGS down.

#include <Eigen/Core>

#include "sgd/learn/solver/mean_loss.hpp"

namespace hogwild::sgd {

/// The covariance of the columns, as its leading eigenvectors and a diagonal matrix for the rest.
struct ColumnCovariance {
  Eigen::VectorXd mean{};        ///< (features); 0 if the covariance is not centred
  Eigen::MatrixXd directions{};  ///< (rank, features): the orthonormal eigenvectors
  Eigen::VectorXd variances{};   ///< (rank): their eigenvalues
  /// (features): the variance along the part of each column's axis that is orthogonal to all
  /// `directions`.
  Eigen::VectorXd remaining_variances{};
};

/// Estimates the weighted covariance, in two passes of `loss` over a few thousand rows each.
/// Source: the randomized Nyström approximation (Frangella, Tropp and Udell 2023).
[[nodiscard]] ColumnCovariance estimate_covariance(MeanLoss& loss, const Problem& problem);

/// Approximates the Hessian of the mean loss by the ColumnCovariance times one curvature for each
/// output. Vectors have the order of LossPoint::parameters.
class KroneckerHessian {
 public:
  /// `covariance` must outlive this object. `curvatures` has the mean ℓ″ of each output.
  KroneckerHessian(const ColumnCovariance& covariance, const Eigen::VectorXd& curvatures);

  /// Returns (H + l2·I)⁻¹·vector, where the intercepts are not regularized.
  [[nodiscard]] Eigen::VectorXd solve(const Eigen::VectorXd& vector, double l2) const;

 private:
  const ColumnCovariance* covariance_;
  Eigen::VectorXd curvatures_;
};

}  // namespace hogwild::sgd
