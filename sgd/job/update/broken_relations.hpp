#pragma once

// Finds the linear relations between measurements that all rows but one obey.
//
// If `paid` equals `billed` in all rows but one, the Hessian's line for `paid` − `billed` is a
// multiple of that row. The Hessian alone cannot show this, because small differences in all rows
// give a matrix of the same kind. But if the rows are divided into two halves, the relation is
// exact in one half, and the other half has all of its mass.
//
// The functions take Gram matrices Σ q·x·xᵀ, in which column 0 is the intercept. The *mass* of a
// combination c of the columns is cᵀ·gram·c.

#include <Eigen/Core>
#include <span>
#include <vector>

namespace hogwild::sgd {

/// Returns true if some column j differs from a combination of the earlier columns, but by less
/// than `max_row_masses[j]`, so that the difference could belong to a single row.
[[nodiscard]] bool has_nearly_exact_relation(const Eigen::MatrixXd& gram,
                                             std::span<const double> max_row_masses);

/// Returns the combinations of columns that are nearly 0 in all rows of `gram` but the `suspects`.
/// The `witnesses` are the other half of the run's own rows; an update has earlier rows too.
/// Each combination has coefficients for the first few columns, and its last coefficient is 1.
/// Takes O(columns³) time.
/// REQUIRES: apart from the suspects, there are several times as many rows as columns.
[[nodiscard]] std::vector<Eigen::VectorXd> find_broken_relations(const Eigen::MatrixXd& gram,
                                                                 const Eigen::MatrixXd& suspects,
                                                                 const Eigen::MatrixXd& witnesses);

}  // namespace hogwild::sgd
