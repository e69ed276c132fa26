#pragma once

// The positions of the sums that answer each kind of PassRequest. pass.cpp writes the sums, and
// mean_loss.cpp reads their totals. Every row counts by its sample weight.

#include <algorithm>
#include <cmath>
#include <cstddef>

#include "sgd/learn/solver/problem.hpp"

namespace hogwild::sgd {

/// Returns the position of the entry (a, b) of a symmetric matrix in its packed lower triangle.
constexpr std::size_t packed_index(std::size_t a, std::size_t b) {
  return triangle_size(std::max(a, b)) + std::min(a, b);
}

/// The sums of PassKind::kGradient. They begin with the gradient.
struct GradientLayout {
  const ProblemSize& size;
  std::size_t curvatures = size.parameters();  ///< ℓ″ of each output.
  std::size_t weight = curvatures + size.outputs;
  std::size_t loss = weight + 1;
  std::size_t squared_slope = loss + 1;  ///< ℓ′² of the first output.
  std::size_t validation_weight = squared_slope + 1;
  std::size_t validation_rows = validation_weight + 1;  ///< Each positive weight counts as 1.
  std::size_t validation_loss = validation_rows + 1;
  std::size_t overconfidence = validation_loss + 1;  ///< See LossPoint.
  std::size_t count = overconfidence + 1;
};

/// The sums of PassKind::kCurvature. They begin with the diagonal of the Hessian.
///
/// The head has a block for each pair of leading columns, of which the intercept is the first: the
/// sum of x_a·x_b times the row's Hessian by scores. Pairs and blocks are packed triangles.
struct CurvatureLayout {
  const ProblemSize& size;
  std::size_t columns = size.head_columns();
  std::size_t block = triangle_size(size.outputs);
  std::size_t intercept_row = size.parameters();  ///< See LossHessian::centres.
  std::size_t weight = intercept_row + size.parameters();
  std::size_t sample_weight = weight + 1;
  std::size_t head = sample_weight + 1;
  std::size_t count = head + triangle_size(columns) * block;
};

/// The sums of PassKind::kCovariance. They begin with x·xᵀ·directions, shaped like the directions.
struct CovarianceLayout {
  static constexpr std::uint64_t kSampleRows = 4096;

  const ProblemSize& size;
  std::size_t values;  ///< The size of the directions.
  std::size_t squares = values + size.features;
  std::size_t weight = squares + size.features;
  std::size_t count = weight + 1;
};

/// The sums of PassKind::kResiduals: the weight in each logarithmic bin of absolute residuals.
/// A row divides its weight between the two nearest bins, so the sums are continuous in the model.
struct ResidualLayout {
  static constexpr double kBinsPerOctave = 32;
  static constexpr double kMinExponent = -20;
  static constexpr std::size_t kCount = 1280;

  /// Returns the position of `residual` among the bins, from 0 to kCount − 2.
  [[nodiscard]] static double to_bin(double residual) {
    const double bin = kBinsPerOctave * (std::log2(std::abs(residual)) - kMinExponent);
    return bin < kCount - 2 ? std::max(bin, 0.0) : kCount - 2;
  }
  [[nodiscard]] static double to_residual(double bin) {
    return std::exp2(bin / kBinsPerOctave + kMinExponent);
  }
};

}  // namespace hogwild::sgd
