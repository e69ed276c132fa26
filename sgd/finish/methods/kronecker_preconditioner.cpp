#include "sgd/finish/methods/kronecker_preconditioner.hpp"

#include <Eigen/Eigenvalues>
#include <algorithm>
#include <limits>
#include <numeric>
#include <vector>

#include "sgd/base/mix64.hpp"
#include "sgd/finish/methods/diagonal_preconditioner.hpp"
#include "sgd/finish/passes/pass_layout.hpp"
#include "sgd/learn/kernels/dense_products.hpp"

namespace hogwild::sgd {
namespace {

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
  const Eigen::Tridiagonalization<Eigen::MatrixXd> reduced(matrix);
  Eigen::SelfAdjointEigenSolver<Eigen::MatrixXd> solver;
  solver.computeFromTridiagonal(reduced.diagonal(), reduced.subDiagonal());
  Eigensystem result{scale * solver.eigenvalues(), solver.eigenvectors()};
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
  const auto [ascending, vectors] = decompose_symmetric(gram);
  const Eigen::Index rank =
      (ascending.array() > tolerance * ascending.cwiseAbs().maxCoeff()).count();
  const Eigen::MatrixXd transform = ascending.tail(rank).cwiseSqrt().cwiseInverse().asDiagonal() *
                                    vectors.rightCols(rank).transpose();
  return {product(transform, rows), ascending.tail(rank)};
}

/// Returns orthonormal rows that span `rows`, and the squares of its singular values.
Whitened orthonormalize(const Eigen::MatrixXd& rows) {
  constexpr double kTolerance = 1e-10;
  return whiten(rows, product_transposed(rows, rows), kTolerance);
}

/// Returns a fixed matrix of pseudo-random numbers between −1 and 1.
Eigen::MatrixXd make_random_directions(Eigen::Index features) {
  Eigen::MatrixXd directions(std::min(Eigen::Index{kMaxDirections}, features), features);
  for (std::uint64_t i = 0; double& value : directions.reshaped()) {
    value = static_cast<double>(static_cast<std::int64_t>(mix64(++i))) * 0x1p-63;
  }
  return directions;
}

/// Sets the diagonal part of `covariance`, for columns whose total variances are `variances`.
void fit_remainder(const Eigen::ArrayXd& variances, ColumnCovariance& covariance) {
  constexpr double kMinShare = 0.05;  // A smaller share would magnify the error of the estimate.
  const Eigen::MatrixXd squares = covariance.directions.array().square();
  const Eigen::ArrayXd explained = product(squares.transpose(), covariance.variances);
  const Eigen::ArrayXd shares = 1.0 - squares.colwise().sum().transpose().array();
  covariance.remaining_variances =
      (variances - explained).max(1e-6 * variances) / shares.max(kMinShare);
  // The Nyström method underestimates eigenvalues that hardly stand out from the rest.
  covariance.variances =
      covariance.variances.cwiseMax(product(squares, covariance.remaining_variances));
}

}  // namespace

ColumnCovariance estimate_covariance(MeanLoss& loss, const Problem& problem) {
  constexpr double kFloatTolerance = 1e-6;
  ColumnCovariance covariance;
  Eigen::ArrayXd variances;
  const auto multiply = [&](const Eigen::MatrixXd& directions, bool is_second_sample) {
    ColumnMoments moments = loss.measure_columns(directions, is_second_sample);
    covariance.mean = std::move(moments.values);
    if (!problem.has_bias) covariance.mean.setZero();
    variances = moments.squares.array() - covariance.mean.col(0).array().square();
    moments.products -= product_transposed(product(directions, covariance.mean), covariance.mean);
    return std::move(moments.products);
  };
  // One sample finds the directions, and another measures them, so that noise is not counted twice.
  const auto features = static_cast<Eigen::Index>(problem.size.features);
  Whitened found = orthonormalize(multiply(make_random_directions(features), false));
  if (found.rows.rows() > 0) {
    const Eigen::MatrixXd image = multiply(found.rows, true);
    found =
        orthonormalize(whiten(image, product_transposed(image, found.rows), kFloatTolerance).rows);
  }
  covariance.directions = std::move(found.rows);
  covariance.variances = std::move(found.eigenvalues);
  // The sample may have missed the few nonzeros of a column.
  fit_remainder(variances.max(std::abs(variances.mean()) / kCovarianceRows), covariance);
  return covariance;
}

void KroneckerPreconditioner::prepare(const LossPoint& point, double l2) {
  if (!covariance_) covariance_ = estimate_covariance(loss_, problem_);
  // A hinge has no curvature at the score 0. Without that of one row, the intercepts would take so
  // long a step that the line search leaves nothing for the weights.
  curvatures_ = point.mean_curvatures.cwiseMax(1.0 / static_cast<double>(problem_.size.rows));
  l2_ = l2;
}

void KroneckerPreconditioner::rescale(const Eigen::VectorXd& /*factors*/) {
  covariance_.reset();  // Other directions lead now.
}

// One curvature for all rows is too rough for this, because categories differ most in theirs.
Eigen::VectorXd KroneckerPreconditioner::estimate_effective_shares(const LossPoint& point,
                                                                   double l2) {
  return DiagonalPreconditioner(problem_, loss_).estimate_effective_shares(point, l2);
}

// On centred columns, the intercepts are independent of the weights. So this converts the vector to
// those columns, and the result back. With the directions U, the variances Λ along them and D
// beside them, and the curvature c, the inverse is Uᵀ(cΛ + l2)⁻¹U + (I − UᵀU)(cD + l2)⁻¹(I − UᵀU).
void KroneckerPreconditioner::solve_into_buffer(std::span<const float> vector) {
  const Eigen::Index outputs = curvatures_.size();
  const Eigen::MatrixXd& directions = covariance_->directions;
  const auto divide = [&](Eigen::MatrixXd& matrix, const Eigen::VectorXd& variances) {
    for (Eigen::Index j = 0; j < matrix.cols(); ++j) {
      double* const column = matrix.data() + j * outputs;
      for (Eigen::Index c = 0; c < outputs; ++c) {
        column[c] /= curvatures_.data()[c] * variances.data()[j] + l2_ + kMinCurvature;
      }
    }
  };
  intercepts_.resize(outputs, 1);
  weights_.resize(outputs, directions.cols());
  std::copy_n(vector.data(), outputs, intercepts_.data());
  std::copy_n(vector.data() + outputs, weights_.size(), weights_.data());
  multiply_transposed(intercepts_, covariance_->mean, scratch_);
  weights_ -= scratch_;
  multiply_transposed(weights_, directions, leading_);
  multiply(leading_, directions, scratch_);
  weights_ -= scratch_;
  divide(weights_, covariance_->remaining_variances);
  divide(leading_, covariance_->variances);
  leading_ -= product_transposed(weights_, directions);
  multiply(leading_, directions, scratch_);
  weights_ += scratch_;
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

}  // namespace hogwild::sgd
