#include "sgd/refinement/solver/model_conversion.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

#include "sgd/refinement/methods/temperature.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if the loss depends only on the differences between the scores of the classes.
bool ignores_shifts(const Problem& problem) {
  return problem.is_multiclass &&
         (traits(problem.loss).has_probabilities() ||
          one_vs_rest_weight(problem.size.features, problem.size.outputs) == 0.0F);
}

double compute_mean(std::span<const double> values) {
  return std::reduce(values.begin(), values.end()) / static_cast<double>(values.size());
}

/// Returns the intercepts and then the weights of `model` as the solver's parameters. The solver
/// fits the targets (y − target.centre)/target.unit, so each parameter is
/// (value − shift)/target.unit.
template <class T>
PassVector normalize(const Weights& model, const Problem& problem, const ArrayPool& pool) {
  const std::size_t outputs = model.bias.size();
  Array<T> parameters = pool.take<T>(outputs + model.w.size());
  T* next = parameters.data();
  const auto append = [&](std::span<const double> values, double shift) {
    for (const double value : values) {
      *next++ = static_cast<T>((value - shift) / problem.target.unit);
    }
  };

  // If the loss ignores a shift that all classes share, its gradient would never remove that shift,
  // so the mean over the classes is subtracted here. With an L1 term, the weights stay as they are,
  // because their best shift is not the mean.
  append(model.bias, ignores_shifts(problem) ? compute_mean(model.bias) : problem.target.centre);
  if (ignores_shifts(problem) && problem.l1 == 0.0) {
    for (std::size_t j = 0; j < model.feature_count(); ++j) {
      // The pairs without a weight stay 0, so only a full row can be shifted.
      append(model.of(j), model.row(j).is_full() ? compute_mean(model.of(j)) : 0.0);
    }
  } else {
    append(model.w, 0.0);
  }

  // If SGD has diverged, the solver starts from zero.
  if (!std::ranges::all_of(parameters.span(), [](T value) { return std::isfinite(value); })) {
    std::ranges::fill(parameters.span(), T{0});
  }
  return PassVector(std::move(parameters));
}

/// Returns the gradient g that the loss would have if `point` were exactly the minimum. There g
/// cancels the gradient of the penalty. For the scaled weights w of `point`,
///
///     g_j = −l2·w_j/scale_j − l1·sign(w_j),   or |g_j| ≤ l1 if w_j = 0
///
/// The measured gradient differs by a small residual, which the incomplete Hessian of a later
/// update would turn into a wrong step.
std::vector<float> balance_penalty(const LossPoint& point, const Problem& problem,
                                   const SolverState& state, const Eigen::VectorXd& scales) {
  std::vector<float> slopes(problem.size.parameters());
  const double l1 = problem.l1;
  for (std::size_t i = problem.size.outputs; i < slopes.size(); ++i) {
    const double w = point.parameters[i];
    const double scale = scales.size() == 0 ? 1.0 : scales.data()[i];
    slopes[i] = static_cast<float>(w == 0.0 ? std::clamp(point.gradient[i] / scale, -l1, l1)
                                            : -state.l2 * w / scale - std::copysign(l1, w));
  }
  return slopes;
}

Weights to_weights(const PassVector& parameters, const Problem& problem, double width) {
  const TargetScale& target = problem.target;
  Weights weights = parameters.visit([&](auto values) {
    const auto first_weight = values.begin() + static_cast<std::ptrdiff_t>(problem.size.outputs);
    return Weights{{first_weight, values.end()},
                   {values.begin(), first_weight},
                   target.unit,
                   problem.size.pattern};
  });

  // Undo the normalization of the targets.
  const double shift = ignores_shifts(problem) ? compute_mean(weights.bias) : 0.0;
  for (double& weight : weights.w) weight *= target.unit;
  for (double& bias : weights.bias) bias = (bias - shift) * target.unit + target.centre;

  // A model stores the width of a robust loss through its unit, as kHuberWidth·unit.
  if (traits(problem.loss).is_robust()) weights.unit *= width / double{kHuberWidth};
  return weights;
}

// Returns the quadratic approximation of the loss around the minimum `point`, or nullopt if it
// overflows. It is saved with the model, and stands in for these rows in a later run with --init.
// At a minimum, the slopes of the loss are those that cancel the slopes of the penalty.
std::optional<LossExpansion> to_expansion(const LossPoint& point, LossHessian hessian,
                                          const Problem& problem, const SolverState& state,
                                          const Eigen::VectorXd& scales) {
  const std::size_t parameters = problem.size.parameters();
  LossExpansion expansion{.unit = problem.target.unit,
                          .width = state.function.width,
                          .loss = point.loss,
                          .squared_slope = point.mean_squared_gradient,
                          .slopes = balance_penalty(point, problem, state, scales),
                          .spreads = std::vector<float>(parameters),
                          .centres = std::vector<float>(parameters),
                          .head_size = static_cast<std::uint32_t>(hessian.head.rows())};

  // Convert the Hessian from the solver's parameters, weight/scale, to the model's weights. Store
  // one triangle of the dense matrix of the leading parameters (the head). For each other
  // parameter, store the root of its diagonal entry, and the mean of its column.
  if (scales.size() > 0) hessian.rescale(scales.cwiseInverse());
  for (std::uint32_t a = 0; a < expansion.head_size; ++a) {
    for (std::uint32_t b = 0; b <= a; ++b) expansion.head.push_back(hessian.head(b, a));
  }
  for (std::size_t i = expansion.head_size; i < parameters; ++i) {
    expansion.spreads[i] = std::sqrt(hessian.diagonal[i]);
    expansion.centres[i] = hessian.centres[i];
  }

  if (!expansion.is_valid(parameters)) return std::nullopt;
  return expansion;
}

/// Returns ‖w/scale‖²/‖w‖². A single L2 strength of λ times this factor would give the weights w
/// the same total penalty as the strengths λ/scale² of their groups do.
double compute_mean_penalty_factor(const Fit& fit) {
  if (fit.loss().scales().size() == 0) return 1.0;

  const auto weight_count = static_cast<Eigen::Index>(fit.problem().size.weights());
  const double mean_factor =
      to_eigen(fit.point().parameters).tail(weight_count).squaredNorm() /
      to_eigen(fit.loss().to_model(fit.point().parameters)).tail(weight_count).squaredNorm();
  return std::isnormal(mean_factor) ? mean_factor : 1.0;
}

/// Returns the Hessian at point() for the expansion. The caller must not take further steps.
LossHessian find_final_hessian(Fit& fit) {
  // A quadratic loss has the same Hessian everywhere, unless validation has left out some rows.
  const SolverPlan& plan = fit.plan();
  if (plan.method == Method::kNewton && traits(fit.problem().loss).is_quadratic &&
      plan.selection != L2Selection::kValidation) {
    return {.head = fit.direction().hessian_head(fit.point()),
            .tail = fit.problem().size.parameters()};
  }
  fit.direction().reset();  // Frees memory for the Hessian.

  // A hinge has curvature only where its corner is rounded. A later run moves the margins far
  // beyond a narrow corner, so measure the curvature with a wide one.
  if (!fit.minimizer().is_smooth()) {
    fit.loss().set_function({.loss = fit.problem().loss, .width = 1.0});
  }
  return fit.loss().compute_hessian(fit.point().parameters);
}

}  // namespace

PassVector to_parameters(const Weights& model, const Problem& problem, bool to_floats,
                         const ArrayPool& pool) {
  return to_floats ? normalize<float>(model, problem, pool)
                   : normalize<double>(model, problem, pool);
}

Solution to_solution(const Fit& fit) {
  // Report λ relative to its initial value, and averaged over the groups of features.
  const double l2_ratio = fit.problem().chooses_l2 ? fit.state().l2 / fit.problem().l2 : 1.0;
  Solution solution;
  solution.weights = to_weights(fit.loss().to_model(fit.point().parameters), fit.problem(),
                                fit.state().function.width);
  solution.lambda_ratio = l2_ratio * compute_mean_penalty_factor(fit);
  solution.is_lambda_at_bound = fit.state().is_l2_at_bound;
  solution.passes = fit.loss().passes();

  solution.score_factor = fit.state().score_factor;
  scale_scores(solution.score_factor, fit.problem().log_priors, solution.weights);
  return solution;
}

std::optional<LossExpansion> expand_loss(Fit& fit, const ArrayPool& pool) {
  LossHessian hessian = find_final_hessian(fit);
  pool.release();

  auto expansion = to_expansion(fit.point(), std::move(hessian), fit.problem(), fit.state(),
                                fit.loss().scales());
  if (!expansion) return std::nullopt;

  // Each group of features has the L2 strength λ/scale². The model stores λ·m in place of λ, for
  // the mean penalty factor m, so multiply the scales by √m to keep these strengths.
  const double factor = std::sqrt(compute_mean_penalty_factor(fit));
  for (const double scale : fit.state().scales) {
    expansion->penalty_scales.push_back(
        std::clamp(factor * scale, kMinPenaltyScale, kMaxPenaltyScale));
  }
  return expansion;
}

}  // namespace hogwild::sgd
