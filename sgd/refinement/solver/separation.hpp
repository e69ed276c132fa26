#pragma once

// With few rows and many weights, a classifier can separate its rows. Their loss then approaches 0
// as λ falls, and so does its curvature, while other rows still have a large loss. The solver must
// not rely on that curvature:
//
// * The evidence is computed from it, and asks for a λ that is hundreds of times too large. So
//   validation rows choose the λ of such a model, even if it is small (Problem::is_few_shot).
// * A step for further rows, be they the validation rows or those of an update, overshoots by
//   orders of magnitude, and a tiny λ does not pull it back. So such rows enter with a small
//   factor, which grows from fit to fit (SolverState::row_factor). This is a continuation method.
// * A smaller λ takes ever more passes, but leads to the same boundary: the hard margin. So the
//   search for λ ends there.

#include "sgd/refinement/solver/fit.hpp"

namespace hogwild::sgd {

/// Returns true if a λ below that of `trial` would give nearly the same model for `loss`.
[[nodiscard]] bool has_hard_margin(Loss loss, const LambdaTrial& trial);

/// Returns true if rows that add `added_loss` to a minimal `objective` must enter gradually.
[[nodiscard]] bool must_phase_in(const Fit& fit, double objective, double added_loss);

/// If an --init model has separated its earlier rows, scales the new rows down so that at first
/// they only double the objective. REQUIRES: the problem has a prior.
void hold_back_new_rows(Fit& fit);

/// Alternates between fitting the model and raising SolverState::row_factor until that factor is 1.
/// Test: test_many_classes_with_few_rows_survive_the_last_fit_and_an_update.
void phase_in_rows(Fit& fit);

}  // namespace hogwild::sgd
