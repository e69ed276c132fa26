#pragma once

// With few rows and many weights, a classifier can separate the training rows perfectly. As λ
// decreases, the training loss and its curvature both approach 0, although the loss on unseen rows
// remains large. The solver must not rely on that curvature:
//
// * The evidence is computed from the curvature, and suggests a λ that is hundreds of times too
//   large. λ is therefore chosen by validation, even if the model is small (Problem::is_few_shot).
// * Adding rows makes the next step overshoot by orders of magnitude, and a tiny λ cannot correct
//   this. The problem affects both validation rows and the new rows of an update. Such rows are
//   therefore phased in with a small factor that grows with each fit (SolverState::row_factor).
//   This is a continuation method.
// * Lowering λ further takes more and more passes, but leads to the same hard-margin boundary. The
//   search for λ therefore stops at that point.

#include "sgd/refinement/solver/fit.hpp"

namespace hogwild::sgd {

/// Returns true if using a smaller λ than in `trial` would give nearly the same model. `loss` is
/// the loss function being minimized.
[[nodiscard]] bool has_hard_margin(Loss loss, const LambdaTrial& trial);

/// Returns true if additional rows must be phased in gradually. `objective` is the minimized
/// objective, and `added_loss` is the amount by which the rows would increase it.
[[nodiscard]] bool must_phase_in(const Fit& fit, double objective, double added_loss);

/// Reduces the weight of the new rows if the --init model separates its earlier rows perfectly. The
/// weight is chosen so that the new rows initially only double the objective.
/// REQUIRES: the problem has a prior.
void hold_back_new_rows(Fit& fit);

/// Alternates between fitting the model and raising SolverState::row_factor until that factor is 1.
/// Test: test_many_classes_with_few_rows_survive_the_last_fit_and_an_update.
void phase_in_rows(Fit& fit);

}  // namespace hogwild::sgd
