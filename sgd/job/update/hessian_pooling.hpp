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
//
// Measurements differ from each other in all rows, so that rule would hide too many of them. Only
// the error of a relation that a single row breaks (broken_relations.hpp) is replaced by noise.

#include <vector>

#include "sgd/job/run_spec.hpp"
#include "sgd/refinement/solver/solver.hpp"

namespace hogwild::sgd {

/// Follows the passes of a solver, and then pools the single rows in the Hessian of its solution.
/// Thread safety: none.
class HessianPooler {
 public:
  /// Records a `pass` of the solver, and its `sums`.
  void observe(const SolverPass& pass, const PassSums& sums);

  /// Pools the entries in the head of `expansion` that would reveal a single row of the run `spec`.
  /// `expansion` is in the units of the run. Takes O(head size³) time. If some measurements nearly
  /// depend on each other, it also calls `sum` for one pass over half of the rows. Returns false if
  /// that pass has failed; `expansion` must then be discarded.
  /// REQUIRES: observe() has seen the pass that has measured `expansion`, and all later ones.
  [[nodiscard]] bool pool(const RunSpec& spec, const PassFunction& sum,
                          LossExpansion& expansion) const;

 private:
  /// The latest PassKind::kCurvature, with the state of the latest pass of any kind. A coordinator
  /// that takes over after this pass has been repeated therefore loses no progress.
  SolverPass pass_{};
  std::vector<double> curvature_sums_{};  ///< The scalars of that PassKind::kCurvature.
};

}  // namespace hogwild::sgd
