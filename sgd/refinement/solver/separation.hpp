#pragma once

// With few rows and many weights, a classifier can separate its rows. Their loss then approaches 0
// as λ falls, and so does its curvature, while unseen rows still have a large loss. The solver must
// not rely on that curvature:
//
// * The evidence is computed from the curvature, and suggests a λ that is hundreds of times too
//   large. λ is therefore chosen by validation, even if the model is small (Problem::is_few_shot).
// * When rows are added, whether validation rows or the new rows of an update, the next step
//   overshoots by orders of magnitude, and a tiny λ does not pull it back. Such rows are therefore
//   phased in with a small factor that grows with each fit (SolverState::row_factor). This is a
//   continuation method.
// * Lowering λ further takes more and more passes, but leads to the same hard-margin boundary. The
//   search for λ therefore stops at that point.

#include "sgd/refinement/solver/fit.hpp"

namespace hogwild::sgd {

/// Returns true if lowering λ further than in `trial` would give nearly the same model for `loss`.
[[nodiscard]] bool has_hard_margin(Loss loss, const LambdaTrial& trial);

/// Returns true if additional rows must be phased in gradually, given that they add `added_loss` to
/// the minimized `objective`.
[[nodiscard]] bool must_phase_in(const Fit& fit, double objective, double added_loss);

/// If an --init model has separated its earlier rows, scales the new rows down so that at first
/// they only double the objective. REQUIRES: the problem has a prior.
void hold_back_new_rows(Fit& fit);

/// Alternates between fitting the model and raising SolverState::row_factor until that factor is 1.
/// Test: test_many_classes_with_few_rows_survive_the_last_fit_and_an_update.
void phase_in_rows(Fit& fit);

}  // namespace hogwild::sgd
