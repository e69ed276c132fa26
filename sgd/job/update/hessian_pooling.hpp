#pragma once

// Keeps single rows out of the Hessian that a model stores for --init.
//
// The dense head of that Hessian is Σ ℓ″·x·xᵀ. If a feature occurs in one row, its line of the head
// is a multiple of that row. The same holds for any combination of features that is nonzero in one
// row, so erasing the line is not enough: the intercept minus the other categories restores it.
//
// So the features are examined from the most frequent to the rarest. A feature is *hidden* if one
// row dominates it, or if it differs from a combination of the kept features in only a row or two.
// The hidden features of a column form a *pool*. Each is replaced by its share of the pool's sum,
// plus independent noise that restores its diagonal entry. For categories, the result is the
// expected Hessian after the pooled categories have been shuffled among their rows. It stays
// positive semidefinite, and the sums over a column stay exact.

#include <span>

#include "sgd/job/run_spec.hpp"

namespace hogwild::sgd {

/// Pools the entries in the head of `expansion` that would reveal a single row of the run `spec`.
/// `expansion` is in the units of the run. `curvature_sums` are the scalars of the
/// PassKind::kCurvature that has measured it. Takes O(head size³) time, and no pass.
void pool_single_rows(const RunSpec& spec, std::span<const double> curvature_sums,
                      LossExpansion& expansion);

}  // namespace hogwild::sgd
