#pragma once

// Defines the layout of the sums for each kind of PassRequest. sum_rows() writes the sums, and
// MeanLoss reads their totals. In PassSums::vectors, a row x begins with a 1 for the intercept, or
// with a 0 if the model has none.

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>

namespace hogwild::sgd {

/// Returns the number of entries in the lower triangle of a matrix of `size` rows.
constexpr std::size_t triangle_size(std::size_t size) { return size * (size + 1) / 2; }

/// Returns the position of the entry (a, b) of a symmetric matrix in its packed lower triangle.
constexpr std::size_t packed_index(std::size_t a, std::size_t b) {
  return triangle_size(std::max(a, b)) + std::min(a, b);
}

/// If LossFunction::tries_score_factors is set, a pass evaluates the score factors
/// kScoreFactorRatio^k, for k from 0 to kScoreFactorCount − 1.
inline constexpr double kScoreFactorRatio = 1.5;
inline constexpr std::size_t kScoreFactorCount = 4;

/// The layout of the scalar sums in a PassKind::kGradient pass. The pass also returns one vector,
/// the gradient.
struct GradientLayout {
  enum : std::uint8_t {
    kWeight,  ///< The total sample weight of the training rows.
    kLoss,
    kSquaredGradient,  ///< The sum of ℓ′² for the first output.
    kValidationWeight,
    kValidationRows,  ///< The number of validation rows with a positive sample weight.
    /// The start of the validation losses. There is one loss per score factor, and the first factor
    /// is 1.
    kValidationLoss,
    /// The derivative of the validation loss with respect to ln(score factor), at each score
    /// factor.
    kOverconfidence = kValidationLoss + kScoreFactorCount,
    /// The start of the sums of ℓ″. There is one sum per output.
    kCurvatures = kOverconfidence + kScoreFactorCount,
  };
};

/// The layout of the scalar sums in a PassKind::kCurvature pass. The pass also returns two vectors,
/// the sums of ℓ″·x and of ℓ″·x².
///
/// The head contains one block for each pair (a, b) of leading columns. The block is the sum over
/// all sampled rows of x_a·x_b times the Hessian of the row's loss with respect to its scores. The
/// matrix of blocks is stored as a packed lower triangle, and so is each block. The ColumnPowers
/// of these columns follow the head.
struct CurvatureLayout {
  enum : std::uint8_t { kDiagonalWeight, kHeadWeight, kHead };
};

/// Returns the number of sums in a head with the given number of `columns`.
constexpr std::size_t count_head_sums(std::size_t columns, std::size_t outputs) {
  return triangle_size(columns) * triangle_size(outputs);
}

/// The number of rows sampled by PassKind::kCovariance. This heuristic value trades the cost of the
/// pass against the quality of the preconditioner. The pass returns the sums of x·xᵀ·directions, x
/// and x² as vectors, and the total weight as its only scalar.
inline constexpr std::uint64_t kCovarianceRows = 4096;

/// The layout of the scalar sums in a PassKind::kResiduals pass. They form a weighted histogram of
/// the absolute residuals, with logarithmic bins. Each row's weight is split between the two
/// nearest bins, so the sums are continuous functions of the model's parameters.
struct ResidualLayout {
  static constexpr double kBinsPerOctave = 32;
  static constexpr double kMinExponent = -20;
  static constexpr std::size_t kCount = 1280;

  /// Returns the fractional bin index of `residual`, which is between 0 and kCount − 2.
  [[nodiscard]] static double to_bin(double residual) {
    const double bin = kBinsPerOctave * (std::log2(std::abs(residual)) - kMinExponent);
    return bin < kCount - 2 ? std::max(bin, 0.0) : kCount - 2;
  }
  /// Returns the absolute residual at the fractional index `bin`. This is the inverse of to_bin().
  [[nodiscard]] static double to_residual(double bin) {
    return std::exp2(bin / kBinsPerOctave + kMinExponent);
  }
};

}  // namespace hogwild::sgd
