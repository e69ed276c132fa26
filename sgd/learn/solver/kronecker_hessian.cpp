#include "sgd/learn/solver/kronecker_hessian.hpp"

#include <Eigen/Eigenvalues>
#include <algorithm>
#include <limits>
#include <vector>

#include "sgd/base/mix64.hpp"
#include "sgd/learn/kernels/dense_products.hpp"
#include "sgd/learn/solver/ordered_sum.hpp"

namespace hogwild::sgd {
namespace {

constexpr Eigen::Index kMaxRank = 64;
constexpr std::uint64_t kCovarianceRows = 4096;
/// Keeps divisions finite for constant columns, without curvature and without regularization.
constexpr double kMinCurvature = 1e-12;

// Eigen instantiates its kernels for each shape of expression, so all products go through these
// two.

/// Returns a·b.
Eigen::MatrixXd product(const Eigen::MatrixXd& a, const Eigen::MatrixXd& b) {
  Eigen::MatrixXd result(a.rows(), b.cols());
  const DenseBlock<double> block{b.data(), static_cast<std::size_t>(b.cols()),
                                 static_cast<std::size_t>(b.rows())};
  kPortableDenseKernels.doubles.multiply(block, a.data(), static_cast<std::size_t>(a.rows()),
                                         result.data());
  return result;
}

/// Returns a·bᵀ.
Eigen::MatrixXd product_transposed(const Eigen::MatrixXd& a, const Eigen::MatrixXd& b) {
  Eigen::MatrixXd result = Eigen::MatrixXd::Zero(a.rows(), b.rows());
  const DenseBlock<double> block{a.data(), static_cast<std::size_t>(a.cols()),
                                 static_cast<std::size_t>(a.rows())};
  kPortableDenseKernels.doubles.add_transposed(block, b.data(), static_cast<std::size_t>(b.rows()),
                                               result.data());
  return result;
}

/// Computes weighted means over a sample of the rows.
class RowSample {
 public:
  RowSample(const TrainingRows& rows, RowSpan sample, const ProductOptions& products,
            unsigned threads)
      : rows_(rows), sample_(sample), products_(products), threads_(threads) {
    for (std::uint64_t row = sample.first; row < sample.last; ++row) total_weight_ += weight(row);
    if (total_weight_ == 0.0) total_weight_ = 1.0;
  }

  /// Returns the mean of each column's values or squares.
  [[nodiscard]] Eigen::VectorXd average_columns(ColumnAccumulator::Terms terms) const {
    return average(1, terms, [](std::uint64_t, Eigen::MatrixXd& factors) { factors.setOnes(); });
  }

  /// Returns `directions` (rank, features) times the covariance around `mean`.
  [[nodiscard]] Eigen::MatrixXd multiply_covariance(const Eigen::MatrixXd& directions,
                                                    const Eigen::VectorXd& mean) const {
    const Eigen::VectorXd offsets = -product(directions, mean);
    // A scorer for each block would convert the weights each time.
    struct Projector {
      const TrainingRows& rows;
      RowScorer scorer;
      void operator()(std::uint64_t first, Eigen::MatrixXd& factors) {
        scorer.score(rows, first, static_cast<std::size_t>(factors.cols()), factors.data());
      }
    };
    const Projector project{rows_, {as_span(directions), as_span(offsets), products_}};
    return average(directions.rows(), ColumnAccumulator::Terms::kValues, project)
        .reshaped(directions.rows(), directions.cols());
  }

 private:
  static std::span<const double> as_span(const auto& matrix) {
    return {matrix.data(), static_cast<std::size_t>(matrix.size())};
  }

  [[nodiscard]] double weight(std::uint64_t row) const {
    return rows_.weights().empty() ? 1.0 : static_cast<double>(rows_.weights()[row]);
  }

  /// Returns the mean of the terms of each column times `outputs` factors for each row. Each range
  /// of rows has its own copy of set_factors(first_row, factors), which fills one column per row.
  template <class SetFactors>
  [[nodiscard]] Eigen::VectorXd average(Eigen::Index outputs, ColumnAccumulator::Terms terms,
                                        const SetFactors& set_factors) const {
    constexpr std::size_t kRanges = 4;
    const auto width = static_cast<std::size_t>(outputs);
    const std::size_t block = choose_block_rows(rows_.feature_count(), width);
    const auto add_rows = [&](RowSpan range, double* sums) {
      SetFactors set_block = set_factors;
      ColumnAccumulator accumulator(sums, width, terms, products_);
      Eigen::MatrixXd factors;
      for (std::uint64_t first = range.first; first < range.last; first += block) {
        const std::size_t count = std::min<std::uint64_t>(block, range.last - first);
        factors.resize(outputs, static_cast<Eigen::Index>(count));
        set_block(first, factors);
        for (std::uint64_t row = first; auto column : factors.colwise()) column *= weight(row++);
        accumulator.add(rows_, first, count, factors.data());
      }
      accumulator.flush();
    };
    return sum_in_order(sample_, kRanges, threads_, outputs * rows_.feature_count(), add_rows) /
           total_weight_;
  }

  const TrainingRows& rows_;
  RowSpan sample_;
  const ProductOptions& products_;
  unsigned threads_;
  double total_weight_ = 0.0;
};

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
    for (auto vector : result.vectors.colwise())
      vector -= factors[k] * reflector.dot(vector) * reflector;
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
  Eigen::MatrixXd directions(std::min(kMaxRank, features), features);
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
  covariance.remaining_shares = (1.0 - squares.colwise().sum().array()).max(0.0).transpose();
  covariance.remaining_variances = (variances - explained).max(1e-6 * variances) /
                                   covariance.remaining_shares.array().max(kMinShare);
  // The Nyström method underestimates eigenvalues that hardly stand out from the rest.
  covariance.variances =
      covariance.variances.cwiseMax(product(squares, covariance.remaining_variances));
}

}  // namespace

ColumnCovariance estimate_covariance(const TrainingRows& rows, bool is_centred,
                                     const ProductOptions& products, unsigned threads) {
  using Terms = ColumnAccumulator::Terms;
  constexpr double kFloatTolerance = 1e-6;
  // One sample finds the directions, and another measures them, so that noise is not counted twice.
  const std::uint64_t count = std::min(kCovarianceRows, rows.row_count());
  const std::uint64_t end = std::min(2 * count, rows.row_count());
  const RowSample search(rows, {0, count}, products, threads);
  const RowSample measured(rows, {end - count, end}, products, threads);

  ColumnCovariance covariance{.mean = measured.average_columns(Terms::kValues)};
  if (!is_centred) covariance.mean.setZero();
  Whitened found = orthonormalize(
      search.multiply_covariance(make_random_directions(rows.feature_count()), covariance.mean));
  if (found.rows.rows() > 0) {
    const Eigen::MatrixXd image = measured.multiply_covariance(found.rows, covariance.mean);
    found =
        orthonormalize(whiten(image, product_transposed(image, found.rows), kFloatTolerance).rows);
  }
  covariance.directions = std::move(found.rows);
  covariance.variances = std::move(found.eigenvalues);
  const Eigen::ArrayXd variances =
      measured.average_columns(Terms::kSquares).array() - covariance.mean.array().square();
  // The sample may have missed the few nonzeros of a column.
  fit_remainder(variances.max(std::abs(variances.mean()) / static_cast<double>(count)), covariance);
  return covariance;
}

KroneckerHessian::KroneckerHessian(const ColumnCovariance& covariance,
                                   const Eigen::VectorXd& curvatures, double rows)
    : covariance_(&covariance), curvatures_(curvatures.cwiseMax(kMinCurvature)), rows_(rows) {}

// On centred columns, the intercepts are independent of the weights. So this converts the vector to
// those columns, and the result back.
Eigen::VectorXd KroneckerHessian::solve(const Eigen::VectorXd& vector, double l2) const {
  const Eigen::Index outputs = curvatures_.size();
  const Eigen::MatrixXd& directions = covariance_->directions;
  const auto divide = [&](const Eigen::MatrixXd& matrix, const Eigen::VectorXd& variances) {
    const Eigen::MatrixXd divisors = product_transposed(curvatures_, variances);
    return Eigen::MatrixXd(matrix.array() / (divisors.array() + l2 + kMinCurvature));
  };
  const Eigen::VectorXd intercepts = vector.head(outputs);
  const Eigen::MatrixXd centred =
      vector.tail(vector.size() - outputs).reshaped(outputs, directions.cols()) -
      product_transposed(intercepts, covariance_->mean);
  const Eigen::MatrixXd leading = product_transposed(centred, directions);
  Eigen::MatrixXd weights =
      divide(centred - product(leading, directions), covariance_->remaining_variances);
  const Eigen::MatrixXd correction =
      divide(leading, covariance_->variances) - product_transposed(weights, directions);
  weights += product(correction, directions);
  Eigen::VectorXd result(vector.size());
  result << intercepts.cwiseQuotient(curvatures_) - product(weights, covariance_->mean),
      weights.reshaped();
  return result;
}

// A direction with the variance v counts as a·v/(a·v + l2) weights. For unlimited rows, a would be
// the curvature. With fewer, it shrinks with the share of the rows that the weights use up, so that
// the count stays below the number of rows (Silverstein 1995).
double KroneckerHessian::count_effective_weights(double l2) const {
  constexpr int kBisections = 10;
  const auto count = [&](double curvature) {
    const auto determined = [&](const Eigen::VectorXd& variances) {
      return curvature * variances.array() / (curvature * variances.array() + l2 + kMinCurvature);
    };
    return determined(covariance_->variances).sum() +
           (covariance_->remaining_shares.array() * determined(covariance_->remaining_variances))
               .sum();
  };
  double total = 0.0;
  for (const double curvature : curvatures_) {
    double low = 0.0;
    double high = std::min(rows_, count(curvature));
    for (int i = 0; i < kBisections; ++i) {
      const double middle = (low + high) / 2.0;
      (count(curvature * (1.0 - middle / rows_)) > middle ? low : high) = middle;
    }
    total += low;
  }
  return total;
}

}  // namespace hogwild::sgd
