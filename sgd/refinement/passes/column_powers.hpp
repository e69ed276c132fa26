#pragma once

#include <array>
#include <cstddef>
#include <span>

namespace hogwild::sgd {

/// Sums over the rows of a Hessian's head, for one of its columns. They show how many rows
/// determine the column's entries. The scalars of a PassKind::kCurvature end with these sums for
/// each column of the head, starting with the constant 1.
///
/// x is a row's value in the column, and q is its sample weight times the trace of the Hessian of
/// its loss. The *mass* of the row, q·(x − centre)², is its contribution to the diagonal entry.
class ColumnPowers {
 public:
  /// The number of sums per column: q·x, q·x², and q²·xᵏ for k from 1 to 4.
  static constexpr std::size_t kCount = 6;

  /// Adds a row to the kCount `sums` of a column. A row with x = 0 adds nothing. `Number` is
  /// double, or a vector of doubles with one lane for each of several columns.
  template <class Number>
  static void add_row(double q, Number x, Number* sums) {
    const Number qx = q * x;
    const Number squared = qx * qx;
    sums[0] += qx;
    sums[1] += qx * x;
    sums[2] += q * qx;
    sums[3] += squared;
    sums[4] += squared * x;
    sums[5] += squared * x * x;
  }

  /// Takes the sums of `column` from `all`, which has those of every column.
  ColumnPowers(std::span<const double> all, std::size_t column)
      : constant_(all.first<kCount>()), sums_(all.subspan(column * kCount).first<kCount>()) {}

  /// Returns the sum of the masses of the rows.
  [[nodiscard]] double sum_masses(double centre) const {
    return sums_[1] - (2 * centre * sums_[0]) + (centre * centre * constant_[0]);
  }

  /// Returns the sum of the squared masses of the rows, Σ q²·(x − centre)⁴.
  [[nodiscard]] double sum_squared_masses(double centre) const {
    // Expand the binomial, and evaluate it as a polynomial in `centre` by Horner's rule.
    const std::array coefficients{constant_[2], -4 * sums_[2], 6 * sums_[3], -4 * sums_[4],
                                  sums_[5]};
    double sum = 0.0;
    for (const double coefficient : coefficients) sum = (sum * centre) + coefficient;
    return sum;
  }

 private:
  std::span<const double, kCount> constant_;
  std::span<const double, kCount> sums_;
};

}  // namespace hogwild::sgd
