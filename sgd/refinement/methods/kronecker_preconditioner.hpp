#pragma once

// For a dense model with many weights, the full Hessian is far too large to compute, and its
// diagonal is a poor approximation because the columns are correlated. But the Hessian is close to
// a Kronecker product: the covariance of the columns, times the mean curvature of each output
// (Martens and Grosse 2015). The covariance does not change during the search, and a few dozen of
// its eigenvectors capture the correlations that slow L-BFGS down.
//
// Test: correlated_columns_are_close_to_the_minimum_after_few_passes.

#include <Eigen/Core>
#include <optional>

#include "sgd/refinement/methods/preconditioner.hpp"

namespace hogwild::sgd {

/// A low-rank approximation of the column covariance matrix. It consists of the leading
/// eigenvectors, plus a diagonal matrix for the remaining variance.
struct ColumnCovariance {
  /// The column means, with the shape (features, 1). All 0 if the covariance is not centred.
  Eigen::MatrixXd mean{};
  Eigen::MatrixXd directions{};  ///< The orthonormal eigenvectors, with the shape (rank, features).
  Eigen::VectorXd variances{};   ///< The eigenvalue of each eigenvector.
  /// For each column, the variance along the component of its axis that is orthogonal to all
  /// `directions`.
  Eigen::VectorXd remaining_variances{};
};

/// Estimates the weighted covariance, in two passes of `loss` over a few thousand rows each.
/// Source: the randomized Nyström approximation (Frangella, Tropp and Udell 2023).
[[nodiscard]] ColumnCovariance estimate_covariance(MeanLoss& loss, const Problem& problem);

/// Approximates the Hessian of the mean loss by the ColumnCovariance times one curvature for each
/// output.
class KroneckerPreconditioner final : public Preconditioner {
 public:
  /// Both arguments must outlive this object.
  KroneckerPreconditioner(const Problem& problem, MeanLoss& loss)
      : problem_(problem), loss_(loss) {}

  void prepare(const LossPoint& point, double l2) override;
  void rescale(const Eigen::VectorXd& factors) override;
  [[nodiscard]] Eigen::VectorXd estimate_effective_shares(const LossPoint& point,
                                                          double l2) override;
  [[nodiscard]] Eigen::MatrixXd hessian_head(const LossPoint& point) override;
  void solve(std::span<float> vector) override;
  [[nodiscard]] double measure_inverse(std::span<const float> vector) override;

 private:
  void divide_by_curvatures(Eigen::MatrixXd& matrix, const Eigen::VectorXd& variances) const;
  void solve_into_buffer(std::span<const float> vector);

  const Problem& problem_;
  MeanLoss& loss_;
  // The matrix.
  std::optional<ColumnCovariance> covariance_;
  Eigen::VectorXd curvatures_;  ///< The mean ℓ″ of each output.
  double l2_ = 0.0;
  // The result of solve_into_buffer(), and its temporaries.
  Eigen::MatrixXd intercepts_;  ///< The intercepts of the result, with shape (outputs, 1).
  Eigen::MatrixXd weights_;     ///< The weights of the result, with shape (outputs, features).
  /// A temporary for matrix products, with shape (outputs, features).
  Eigen::MatrixXd scratch_;
  /// The projection onto the leading eigenvectors, with shape (outputs, rank).
  Eigen::MatrixXd leading_;
};

}  // namespace hogwild::sgd
