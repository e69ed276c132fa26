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

#include "sgd/learn/losses/loss.hpp"
#include "sgd/refinement/solver/lambda_search.hpp"

namespace hogwild::sgd {

/// Returns true if a classifier has separated the rows that it was fitted to, on which it has the
/// `fitted_loss`. Other rows have the `unseen_loss`. The limit is a judgement.
[[nodiscard]] inline bool has_separated_rows(double fitted_loss, double unseen_loss) {
  constexpr double kMaxLossRatio = 0.05;
  return fitted_loss < kMaxLossRatio * unseen_loss;
}

/// Returns true if a smaller λ than that of `trial` would give nearly the same model for `loss`.
[[nodiscard]] inline bool has_hard_margin(Loss loss, const LambdaTrial& trial) {
  if (is_regression(loss)) return false;
  if (!traits(loss).has_probabilities()) return has_separated_rows(trial.training_loss, trial.loss);

  // Logistic scores grow like ln(1/λ), so a smaller λ keeps sharpening the probabilities. That
  // ends only where floats can hardly tell the probabilities of the training rows from 1.
  constexpr double kMinLossRatio = 1e-6;
  return trial.training_loss < kMinLossRatio * trial.loss;
}

}  // namespace hogwild::sgd
