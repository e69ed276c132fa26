#pragma once

// Factorizes the symmetric matrices of small models, which takes time cubic in their size.
//
// The choice of λ needs dozens of factorizations, so they are compiled for each instruction set.
// Eigen's versions copy blocks for its general matrix product, which pays off only for larger
// matrices. Here, a matrix is stored once in the order in which the inner loops read it, and half
// of 512 × 512 doubles fits into the L2 cache.
//
// All results depend only on the arguments and the instruction set.

#include <boost/align/aligned_allocator.hpp>
#include <cstddef>
#include <span>
#include <vector>

#include "sgd/learn/kernels/kernels.hpp"

namespace hogwild::sgd {

/// A symmetric matrix, whose diagonal is given separately so that a penalty needs no copy.
struct SymmetricView {
  const double* entries;  ///< All (size, size) entries. Those on the diagonal are ignored.
  std::span<const double> diagonal;
};

/// An array that starts on a cache line, so that no vector load has to read two lines.
using AlignedDoubles = std::vector<double, boost::alignment::aligned_allocator<double, 64>>;

/// The lower triangle of a matrix, in *panels* of kRows rows. A panel is stored column by column,
/// up to and including its square block on the diagonal.
class LowerPanels {
 public:
  static constexpr std::size_t kRows = 8;

  /// Copies `matrix`, and fills the last panel with rows of the identity matrix.
  explicit LowerPanels(SymmetricView matrix);

  /// Returns the number of rows, which is a multiple of kRows.
  [[nodiscard]] std::size_t size() const { return size_; }
  /// Returns the start of the row `index`, which has its entry for the column k at [k·kRows].
  [[nodiscard]] double* row(std::size_t index) { return &entries_[locate_row(index)]; }
  [[nodiscard]] const double* row(std::size_t index) const { return &entries_[locate_row(index)]; }

 private:
  [[nodiscard]] static std::size_t locate_row(std::size_t index) {
    const std::size_t panel = index / kRows;
    return (panel * (panel + 1) / 2 * kRows * kRows) + (index % kRows);
  }

  std::size_t size_;
  AlignedDoubles entries_;
};

/// The lower triangular factor L of a positive definite matrix A = L·Lᵀ.
class CholeskyFactor {
 public:
  /// Factorizes `matrix`, in size³/6 multiplications. If rounding leaves a pivot that is not
  /// positive, the diagonal entry of `matrix` takes its place.
  CholeskyFactor(SymmetricView matrix, InstructionSet instruction_set);

  /// Returns the pivot L_jj². The product of all pivots is the determinant of A.
  [[nodiscard]] double pivot(std::size_t j) const {
    return 1.0 / (inverse_diagonal_[j] * inverse_diagonal_[j]);
  }
  /// Replaces `vector` by A⁻¹·vector.
  void solve(std::span<double> vector) const;
  /// Returns the diagonal of A⁻¹, in size³/6 multiplications.
  [[nodiscard]] std::vector<double> compute_diagonal_of_inverse() const;

 private:
  InstructionSet instruction_set_;
  std::size_t size_;
  LowerPanels factor_;
  std::vector<double> inverse_diagonal_;  ///< 1/L_jj, for each row of `factor_`.
};

/// A symmetric matrix A in the form Q·T·Qᵀ, where Q is orthogonal and T is tridiagonal. Q leaves
/// the first coordinate alone, so adding a constant to all other diagonal entries of A adds it to
/// the same entries of T.
/// Source: Householder's method (Golub and Van Loan 2013, section 8.3.1).
class TridiagonalForm {
 public:
  /// Reduces `matrix`, in 2·size³/3 multiplications. REQUIRES: `matrix` is not empty.
  TridiagonalForm(SymmetricView matrix, InstructionSet instruction_set);

  [[nodiscard]] std::span<const double> diagonal() const { return diagonal_; }
  /// Returns the entries T(j + 1, j), followed by a 0.
  [[nodiscard]] std::span<const double> subdiagonal() const { return subdiagonal_; }
  /// Replaces `vector` by Qᵀ·vector.
  void rotate(std::span<double> vector) const;

 private:
  std::vector<double> diagonal_;
  std::vector<double> subdiagonal_;
  /// Q is the product of the reflections I − u·uᵀ. Each u is stored without its leading zeros.
  std::vector<std::vector<double>> reflectors_;
};

}  // namespace hogwild::sgd
