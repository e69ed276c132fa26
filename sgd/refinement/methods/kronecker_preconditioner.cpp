#include "sgd/refinement/methods/kronecker_preconditioner.hpp"

#include <Eigen/Eigenvalues>
#include <algorithm>
#include <limits>
#include <numeric>
#include <vector>

#include "sgd/base/mix64.hpp"
#include "sgd/learn/kernels/dense_products.hpp"
#include "sgd/refinement/methods/diagonal_preconditioner.hpp"
#include "sgd/refinement/passes/pass_layout.hpp"

namespace hogwild::sgd {
namespace {

// The floors and tolerances in this file are heuristics. Lower values follow the estimated
// curvature more closely, but magnify its errors. They change the steps, and not the minimum.

/// Keeps divisions finite for constant columns, without curvature and without regularization.
constexpr double kMinCurvature = 1e-12;

// Eigen instantiates its kernels for each shape of expression, so all products go through these.

/// Sets `result` to a·b. Allocates only if the size of `result` changes.
void multiply(const Eigen::MatrixXd& a, const Eigen::MatrixXd& b, Eigen::MatrixXd& result) {
  result.resize(a.rows(), b.cols());
  const DenseBlock<double> block{b.data(), static_cast<std::size_t>(b.cols()),
                                 static_cast<std::size_t>(b.rows())};
  kPortableDenseKernels.doubles.multiply(block, a.data(), static_cast<std::size_t>(a.rows()),
                                         result.data());
}

/// Sets `result` to a·bᵀ. Allocates only if the size of `result` changes.
void multiply_transposed(const Eigen::MatrixXd& a, const Eigen::MatrixXd& b,
                         Eigen::MatrixXd& result) {
  result.setZero(a.rows(), b.rows());
  const DenseBlock<double> block{a.data(), static_cast<std::size_t>(a.cols()),
                                 static_cast<std::size_t>(a.rows())};
  kPortableDenseKernels.doubles.add_transposed(block, b.data(), static_cast<std::size_t>(b.rows()),
                                               result.data());
}

Eigen::MatrixXd product(const Eigen::MatrixXd& a, const Eigen::MatrixXd& b) {
  Eigen::MatrixXd result;
  multiply(a, b, result);
  return result;
}

Eigen::MatrixXd product_transposed(const Eigen::MatrixXd& a, const Eigen::MatrixXd& b) {
  Eigen::MatrixXd result;
  multiply_transposed(a, b, result);
  return result;
}

/// The eigenvalues of a symmetric matrix in ascending order, and an eigenvector (column) for each.
struct Eigensystem {
  Eigen::VectorXd values;
  Eigen::MatrixXd vectors;
};

/// Decomposes the symmetric matrix that has the lower triangle of `matrix`, which is not empty.
///
/// SelfAdjointEigenSolver::compute() takes the same steps, but also has a blocked algorithm for
/// large matrices, which takes seconds to compile.
Eigensystem decompose_symmetric(Eigen::MatrixXd matrix) {
  // Eigen's test for convergence expects entries of about 1.
  const double scale = std::max(matrix.cwiseAbs().maxCoeff(), std::numeric_limits<double>::min());
  matrix /= scale;

  // Write the matrix as Q·T·Qᵀ, and decompose the tridiagonal T, which has the same eigenvalues.
  const Eigen::Tridiagonalization<Eigen::MatrixXd> reduced(matrix);
  Eigen::SelfAdjointEigenSolver<Eigen::MatrixXd> solver;
  solver.computeFromTridiagonal(reduced.diagonal(), reduced.subDiagonal());
  Eigensystem result{scale * solver.eigenvalues(), solver.eigenvectors()};

  // Multiply the eigenvectors of T by Q, which is a product of Householder reflections
  // I − factor·v·vᵀ. Eigen stores each v below the subdiagonal, without its leading 0, …, 0, 1.
  const Eigen::VectorXd factors = reduced.householderCoefficients();
  for (Eigen::Index k = matrix.rows() - 2; k >= 0; --k) {
    Eigen::VectorXd reflector = reduced.packedMatrix().col(k);
    reflector.head(k + 1).setZero();
    reflector[k + 1] = 1.0;
    for (auto vector : result.vectors.colwise()) {
      vector -= factors[k] * reflector.dot(vector) * reflector;
    }
  }
  return result;
}

/// The result of whiten().
struct Whitened {
  Eigen::MatrixXd rows{};
  Eigen::VectorXd eigenvalues{};
};

/// Returns Λ^−½·Uᵀ·`rows` and Λ for the symmetric matrix `gram` = U·Λ·Uᵀ. It leaves out eigenvalues
/// below `tolerance` times the largest. If `gram` is rows·rowsᵀ, the result is orthonormal.
Whitened whiten(const Eigen::MatrixXd& rows, const Eigen::MatrixXd& gram, double tolerance) {
  const Whitened none{.rows = Eigen::MatrixXd(0, rows.cols())};
  if (gram.size() == 0 || !gram.allFinite()) return none;

  const auto [eigenvalues, vectors] = decompose_symmetric(gram);
  const Eigen::Index rank =
      (eigenvalues.array() > tolerance * eigenvalues.cwiseAbs().maxCoeff()).count();
  const Eigen::MatrixXd transform = eigenvalues.tail(rank).cwiseSqrt().cwiseInverse().asDiagonal() *
                                    vectors.rightCols(rank).transpose();
  return {product(transform, rows), eigenvalues.tail(rank)};
}

/// A singular value decomposition (SVD), without its left vectors and its negligible values.
struct PartialSvd {
  Eigen::MatrixXd right_vectors;  ///< Orthonormal rows that span the rows of the matrix.
  Eigen::VectorXd squared_values;
};

PartialSvd compute_partial_svd(const Eigen::MatrixXd& matrix) {
  constexpr double kTolerance = 1e-10;
  Whitened whitened = whiten(matrix, product_transposed(matrix, matrix), kTolerance);
  return {std::move(whitened.rows), std::move(whitened.eigenvalues)};
}

/// Holds the results of one pass over sampled rows x, for C = mean(x·xᵀ) − mean(x)·mean(x)ᵀ.
struct CovarianceProbe {
  Eigen::MatrixXd column_means;  ///< (features, 1); 0 for a model without an intercept
  Eigen::ArrayXd column_variances;
  Eigen::MatrixXd product;  ///< directions·C
};

/// Multiplies `directions` by the covariance of one of two samples of the rows, in one pass.
CovarianceProbe probe_covariance(MeanLoss& loss, const Problem& problem,
                                 const Eigen::MatrixXd& directions, bool is_second_sample) {
  ColumnMoments moments = loss.measure_columns(directions, is_second_sample);
  CovarianceProbe probe;
  probe.column_means = moments.values;
  if (!problem.has_bias) probe.column_means.setZero();

  const Eigen::MatrixXd& means = probe.column_means;
  probe.column_variances = moments.squares.array() - means.col(0).array().square();
  probe.product = std::move(moments.products);
  probe.product -= product_transposed(product(directions, means), means);
  return probe;
}

/// Returns a fixed matrix of pseudo-random numbers between −1 and 1.
Eigen::MatrixXd make_random_directions(Eigen::Index features) {
  Eigen::MatrixXd directions(std::min(Eigen::Index{kMaxDirections}, features), features);
  for (std::uint64_t i = 0; double& value : directions.reshaped()) {
    value = static_cast<double>(static_cast<std::int64_t>(mix64(++i))) * 0x1p-63;
  }
  return directions;
}

/// Sets ColumnCovariance::remaining_variances, given the total `column_variances` of the columns.
/// With the directions U and their eigenvalues Λ, column j gets
///
///     (variance_j − Σ_k U_kj²·Λ_k) / (1 − Σ_k U_kj²)
///
/// The unexplained variance of column j is divided by the share of its axis orthogonal to U.
void fit_remainder(const Eigen::ArrayXd& column_variances, ColumnCovariance& covariance) {
  constexpr double kMinShare = 0.05;  // A smaller share would magnify the error of the estimate.
  const Eigen::MatrixXd squares = covariance.directions.array().square();
  const Eigen::ArrayXd explained = product(squares.transpose(), covariance.variances);
  const Eigen::ArrayXd shares = 1.0 - squares.colwise().sum().transpose().array();
  covariance.remaining_variances =
      (column_variances - explained).max(1e-6 * column_variances) / shares.max(kMinShare);

  // The Nyström method underestimates eigenvalues that barely stand out from the rest, so each
  // direction gets at least the variance that the diagonal has along it.
  covariance.variances =
      covariance.variances.cwiseMax(product(squares, covariance.remaining_variances));
}

}  // namespace

// Approximates the covariance C of the columns by its leading eigenvectors plus a diagonal. C is
// too large to form, so each of the two passes only multiplies a few directions by C.
ColumnCovariance estimate_covariance(MeanLoss& loss, const Problem& problem) {
  // Multiplying by C turns random directions towards its leading eigenvectors. The rows of Q are an
  // orthonormal basis of the result. There are none if no column varies.
  const auto features = static_cast<Eigen::Index>(problem.size.features);
  CovarianceProbe probe =
      probe_covariance(loss, problem, make_random_directions(features), /*is_second_sample=*/false);
  const Eigen::MatrixXd q = compute_partial_svd(probe.product).right_vectors;

  ColumnCovariance covariance{.directions = Eigen::MatrixXd(0, features)};
  if (q.rows() > 0) {
    // Q has fitted the noise of the first sample of rows, so measure Q·C on a second sample.
    probe.product.resize(0, 0);  // Frees its memory for the pass.
    probe = probe_covariance(loss, problem, q, /*is_second_sample=*/true);

    // The Nyström approximation is C ≈ Bᵀ·B, for B = (Q·C·Qᵀ)^−½·Q·C.
    constexpr double kFloatTolerance = 1e-6;
    const Eigen::MatrixXd q_c = std::move(probe.product);
    const Eigen::MatrixXd b = whiten(q_c, product_transposed(q_c, q), kFloatTolerance).rows;

    // The SVD of B gives the eigenvectors (directions) of Bᵀ·B, and the variances along them.
    PartialSvd svd = compute_partial_svd(b);
    covariance.directions = std::move(svd.right_vectors);
    covariance.variances = std::move(svd.squared_values);
  }
  covariance.mean = std::move(probe.column_means);

  // Fit the diagonal to the variance that the eigenvectors leave unexplained. The sample may have
  // missed the few nonzeros of a column, so assume at least one typical value in each column.
  const double min_variance = std::abs(probe.column_variances.mean()) / kCovarianceRows;
  fit_remainder(probe.column_variances.max(min_variance), covariance);
  return covariance;
}

void KroneckerPreconditioner::prepare(const LossPoint& point, double l2) {
  if (!covariance_) covariance_ = estimate_covariance(loss_, problem_);

  // Assume at least the curvature of one row. A hinge has none at the score 0, so the step of the
  // intercepts would be huge, and the line search would shorten the step of the weights to nothing.
  curvatures_ = point.mean_curvatures.cwiseMax(1.0 / static_cast<double>(problem_.size.rows));
  l2_ = l2;
}

void KroneckerPreconditioner::rescale(const Eigen::VectorXd& /*factors*/) {
  covariance_.reset();  // Rescaled columns have other eigenvectors.
}

// The rows of different categories differ widely in their curvature. So the shares need the
// measured diagonal of the Hessian, and not this class's single curvature for all rows.
Eigen::VectorXd KroneckerPreconditioner::estimate_effective_shares(const LossPoint& point,
                                                                   double l2) {
  return DiagonalPreconditioner(problem_, loss_).estimate_effective_shares(point, l2);
}

// Divides each entry (c, j) of `matrix` by (the curvature of output c)·variances[j] + l2.
void KroneckerPreconditioner::divide_by_curvatures(Eigen::MatrixXd& matrix,
                                                   const Eigen::VectorXd& variances) const {
  const Eigen::Index outputs = curvatures_.size();
  for (Eigen::Index j = 0; j < matrix.cols(); ++j) {
    double* const column = matrix.data() + j * outputs;
    for (Eigen::Index c = 0; c < outputs; ++c) {
      column[c] /= curvatures_.data()[c] * variances.data()[j] + l2_ + kMinCurvature;
    }
  }
}

// Sets `intercepts_` and `weights_` to M⁻¹·vector. For the weights of an output of curvature c,
//
//     M⁻¹ = Uᵀ·(c·Λ + l2)⁻¹·U + (I − UᵀU)·(c·D + l2)⁻¹·(I − UᵀU)
//
// M approximates the Hessian. U has the leading eigenvectors of the columns' covariance, Λ their
// eigenvalues, and the diagonal D the variances that they leave unexplained.
void KroneckerPreconditioner::solve_into_buffer(std::span<const float> vector) {
  const Eigen::Index outputs = curvatures_.size();
  const Eigen::MatrixXd& directions = covariance_->directions;  // U
  intercepts_.resize(outputs, 1);
  weights_.resize(outputs, directions.cols());
  std::copy_n(vector.data(), outputs, intercepts_.data());
  std::copy_n(vector.data() + outputs, weights_.size(), weights_.data());

  // Convert to centred columns, on which the weights are independent of the intercepts.
  multiply_transposed(intercepts_, covariance_->mean, scratch_);
  weights_ -= scratch_;

  // Split the vector v into leading_ = U·v and the remainder weights_ = (I − UᵀU)·v.
  multiply_transposed(weights_, directions, leading_);
  multiply(leading_, directions, scratch_);
  weights_ -= scratch_;

  divide_by_curvatures(weights_, covariance_->remaining_variances);
  divide_by_curvatures(leading_, covariance_->variances);

  // Join the parts: Uᵀ·leading + (I − UᵀU)·remainder = remainder + Uᵀ·(leading − U·remainder).
  leading_ -= product_transposed(weights_, directions);
  multiply(leading_, directions, scratch_);
  weights_ += scratch_;

  // Solve for the intercepts, and convert back from centred columns.
  intercepts_ = intercepts_.cwiseQuotient(curvatures_) - product(weights_, covariance_->mean);
}

void KroneckerPreconditioner::solve(std::span<float> vector) {
  solve_into_buffer(vector);
  float* next = vector.data();
  for (const Eigen::MatrixXd* part : {&intercepts_, &weights_}) {
    next = std::transform(part->data(), part->data() + part->size(), next,
                          [](double value) { return static_cast<float>(value); });
  }
}

double KroneckerPreconditioner::measure_inverse(std::span<const float> vector) {
  solve_into_buffer(vector);
  const float* const weights = vector.data() + intercepts_.size();
  const double by_intercepts = std::inner_product(vector.data(), weights, intercepts_.data(), 0.0);
  return std::inner_product(weights, weights + weights_.size(), weights_.data(), by_intercepts);
}

// This takes a pass. It pays in a table that is wide only by its curves, crosses or categories. If
// all features are linear terms, the head has too few of them.
Eigen::MatrixXd KroneckerPreconditioner::hessian_head(const LossPoint& point) {
  if (problem_.penalty_groups.empty()) return {};
  return loss_.compute_hessian(point.parameters).head;
}

}  // namespace hogwild::sgd
