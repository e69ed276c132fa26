#pragma once

// A dense model with many weights has a Hessian that is far too large to measure, and a diagonal
// that says little, because its columns are correlated. But the Hessian is close to a Kronecker
// product: the covariance of the columns, times the mean curvature of each output (Martens and
// Grosse 2015). The covariance does not change during the search, and a few dozen of its
// eigenvectors hold the correlations that slow L-BFGS down.

#include <Eigen/Core>
#include <cstdint>
#include <utility>

#include "sgd/data/training/training_rows.hpp"
#include "sgd/learn/kernels/row_products.hpp"

namespace hogwild::sgd {

/// The covariance of the columns, as its leading eigenvectors and a diagonal matrix for the rest.
struct ColumnCovariance {
  Eigen::VectorXd mean{};        ///< (features); 0 if the covariance is not centred
  Eigen::MatrixXd directions{};  ///< (rank, features): the orthonormal eigenvectors
  Eigen::VectorXd variances{};   ///< (rank): their eigenvalues
  /// (features): the share of each column's axis that is orthogonal to all `directions`.
  Eigen::VectorXd remaining_shares{};
  Eigen::VectorXd remaining_variances{};  ///< (features): the variance along that part
};

/// Estimates the weighted covariance from a few thousand of the `rows`, at the cost of two passes
/// over them with 64 outputs. The result does not depend on `threads`.
/// REQUIRES: the rows are in random order.
/// Source: the randomized Nyström approximation (Frangella, Tropp and Udell 2023).
[[nodiscard]] ColumnCovariance estimate_covariance(const TrainingRows& rows, bool is_centred,
                                                   const ProductOptions& products,
                                                   unsigned threads);

/// Approximates the Hessian of the mean loss by the ColumnCovariance times one curvature for each
/// output. Vectors have the order of LossPoint::parameters.
class KroneckerHessian {
 public:
  /// `covariance` must outlive this object. `curvatures` has the mean ℓ″ of each output, and `rows`
  /// is the number of rows in the loss.
  KroneckerHessian(const ColumnCovariance& covariance, const Eigen::VectorXd& curvatures,
                   double rows);

  /// Returns (H + l2·I)⁻¹·vector, where the intercepts are not regularized.
  [[nodiscard]] Eigen::VectorXd solve(const Eigen::VectorXd& vector, double l2) const;
  /// Returns the number of weights that the rows, and not the regularization `l2`, determine.
  [[nodiscard]] double count_effective_weights(double l2) const;

 private:
  const ColumnCovariance* covariance_;
  Eigen::VectorXd curvatures_;
  double rows_;
};

}  // namespace hogwild::sgd
