#include "sgd/refinement/solver/separation.hpp"

#include "sgd/refinement/methods/laplace_prior.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if a classifier has separated the rows that it was fitted to, on which it has the
/// `fitted_loss`. Other rows have the `unseen_loss`. The limit is a heuristic.
bool has_separated_rows(double fitted_loss, double unseen_loss) {
  constexpr double kMaxLossRatio = 0.05;
  return fitted_loss < kMaxLossRatio * unseen_loss;
}

}  // namespace

bool has_hard_margin(Loss loss, const LambdaTrial& trial) {
  if (is_regression(loss)) return false;
  if (!traits(loss).has_probabilities()) return has_separated_rows(trial.training_loss, trial.loss);

  // Logistic scores grow like ln(1/λ), so a smaller λ keeps sharpening the probabilities. That ends
  // only where floats can barely distinguish the probabilities of the training rows from 1.
  constexpr double kMinLossRatio = 1e-6;
  return trial.training_loss < kMinLossRatio * trial.loss;
}

bool must_phase_in(const Fit& fit, double objective, double added_loss) {
  return !is_regression(fit.problem().loss) && has_separated_rows(objective, added_loss);
}

void hold_back_new_rows(Fit& fit) {
  const bool is_beginning =
      fit.state().stage == SolverStage::kWidth && fit.state().row_factor == 1.0;
  if (!is_beginning || !fit.problem().prior->is_measured) return;

  const double added_loss =
      fit.point().loss - (1.0 - fit.problem().new_share) * fit.problem().prior->loss;
  const double objective = fit.minimizer().objective(fit.point()) - added_loss;
  if (must_phase_in(fit, objective, added_loss)) fit.set_row_factor(objective / added_loss);
}

void phase_in_rows(Fit& fit) {
  constexpr double kGrowth = 8;
  while (fit.state().row_factor < 1.0) {
    fit.minimizer().minimize(fit.plan().trial);
    fit.set_row_factor(kGrowth * fit.state().row_factor);
  }
}

}  // namespace hogwild::sgd
