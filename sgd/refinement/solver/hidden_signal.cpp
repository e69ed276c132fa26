#include "sgd/refinement/solver/hidden_signal.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/refinement/solver/evidence.hpp"

namespace hogwild::sgd {
namespace {

/// Evaluates point() with `step` added to its leading parameters.
LossPoint evaluate_step(Fit& fit, const Eigen::VectorXd& step) {
  Eigen::VectorXd parameters = to_eigen(fit.point().parameters);
  parameters.head(step.size()) += step;
  return fit.loss().evaluate(
      fit.plan().has_floats() ? PassVector(std::vector<float>(parameters.begin(), parameters.end()))
                              : to_pass_vector(std::move(parameters)));
}

/// Returns a point on the step of `signal` that confirms it, if there is one. The whole step may
/// overshoot far, most of all for rare classes and for counts.
std::optional<LossPoint> confirm(Fit& fit, const HiddenSignal& signal) {
  // A part of the step brings only a part of the gain.
  const double loss_to_beat = fit.point().loss - signal.min_gain / 2.0;

  for (const double length : {1.0, 1.0 / 4, 1.0 / 16, 1.0 / 64}) {
    const Eigen::VectorXd step = length * signal.step;
    LossPoint moved = evaluate_step(fit, step);
    if (moved.loss < loss_to_beat && moved.validation_loss <= fit.point().validation_loss) {
      return moved;
    }

    // The loss is convex, so the tangent at `moved` bounds what any shorter step can reach.
    const double slope = step.dot(to_eigen(moved.gradient).head(step.size()));
    if (moved.loss - slope >= loss_to_beat) break;
  }
  return std::nullopt;
}

}  // namespace

bool reveal_hidden_signal(Fit& fit, double sample_size) {
  // No pass can confirm a long step for the earlier rows of --init, which are approximated too.
  if (fit.problem().prior) return false;
  const std::optional<HiddenSignal> signal =
      predict_hidden_signal(fit.problem(), fit.point(), fit.direction().hessian_head(fit.point()),
                            fit.state().l2, sample_size, fit.loss().instruction_set());
  std::optional<LossPoint> moved = signal ? confirm(fit, *signal) : std::nullopt;
  if (!moved) return false;
  fit.minimizer().move_to(std::move(*moved));

  if (fit.problem().penalty_groups.empty()) {
    fit.set_l2(signal->l2);
  } else {
    std::vector<double> scales = fit.state().scales;
    scales.resize(std::ranges::max(fit.problem().penalty_groups) + 1, 1.0);
    scales[0] = std::min(kMaxPenaltyScale, scales[0] * std::sqrt(fit.state().l2 / signal->l2));
    fit.set_scales(std::move(scales));
  }
  fit.direction().reset();
  return true;
}

}  // namespace hogwild::sgd
