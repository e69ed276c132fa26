#include "sgd/refinement/solver/width_schedule.hpp"

#include <algorithm>

namespace hogwild::sgd {
namespace {

/// Returns n/(n − p − 1), for n rows and p effective weights. Residuals on new rows are larger than
/// the training residuals by about this factor. Only Newton's method computes p; the other methods
/// assume 0.
double estimate_residual_optimism(Fit& fit) {
  const double effective_weights =
      fit.plan().method == Method::kNewton
          ? fit.newton().hessian(fit.point()).measure_effective_shares().sum()
          : 0.0;
  const double rows = fit.plan().selection == L2Selection::kEvidence
                          ? fit.effective_sample_size()
                          : static_cast<double>(fit.problem().size.rows);
  return rows / std::max(1.0, rows - effective_weights - 1.0);
}

/// Approaches the true hinge through smoothed hinges with ever narrower corners, until the
/// smoothing adds too little to the loss to matter.
/// Test: the_hinge_ends_within_a_ten_thousandth_of_its_sharp_minimum.
void sharpen_corners(Fit& fit) {
  constexpr double kMinWidth = 1.0 / 64;
  // Most of the excess loss does not move the minimum, so it may be well above the tolerance.
  constexpr double kExcessPerGain = 20;
  if (fit.problem().fixed_width) return;

  while (fit.state().function.width > kMinWidth) {
    fit.minimizer().minimize(fit.plan().trial);

    // Rows within a corner have the curvature 1/width, and other rows have none. So the fraction
    // (mean curvature)·width is within a corner, where the loss is on average width/24 too high.
    const double width = fit.state().function.width;
    const double excess_loss = fit.point().mean_curvatures.sum() * width * width / 24.0;
    if (excess_loss <= kExcessPerGain * fit.plan().last.min_gain * fit.minimizer().scale()) return;

    fit.set_width(width / 4.0);
  }
}

}  // namespace

bool revise_robust_width(Fit& fit) {
  if (!traits(fit.problem().loss).is_robust() || fit.problem().fixed_width) return false;
  const std::optional<double> median = fit.loss().find_median_residual(fit.point().parameters);
  if (!median) return false;

  constexpr double kMinWidth = 1e-4;  // The residuals may be zero.
  const double optimism = estimate_residual_optimism(fit);
  const double width =
      std::max(kMinWidth, kHuberTuningConstant * kMadToStddev * optimism * *median);
  if (!differs(width, fit.state().function.width, fit.plan().min_width_factor)) return false;

  fit.set_width(width);
  return true;
}

void settle_robust_width(Fit& fit) {
  if (!traits(fit.problem().loss).is_robust()) return;

  for (int i = 0; i < kMaxRevisions; ++i) {
    fit.minimizer().minimize(fit.plan().trial);
    const bool has_new_width = revise_robust_width(fit);
    if (!has_new_width) return;
  }
}

void settle_width(Fit& fit) {
  const bool is_validated = !fit.state().best_step_by_fold.empty();
  if (fit.minimizer().is_smooth()) {
    if (!is_validated) settle_robust_width(fit);
  } else if (!is_validated || fit.plan().method == Method::kNewton) {
    sharpen_corners(fit);
  }
}

}  // namespace hogwild::sgd
