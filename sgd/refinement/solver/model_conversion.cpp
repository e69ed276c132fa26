#include "sgd/refinement/solver/model_conversion.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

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

/// Returns the intercepts and then the weights of `model` as the solver's
/// parameters. The solver fits the targets (y − target.centre)/target.unit, so each
/// parameter is (value − shift)/target.unit.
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
    for (std::size_t first = 0; first < model.w.size(); first += outputs) {
      const std::span<const double> by_output = std::span(model.w).subspan(first, outputs);
      append(by_output, compute_mean(by_output));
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

}  // namespace

PassVector to_parameters(const Weights& model, const Problem& problem, bool to_floats,
                         const ArrayPool& pool) {
  return to_floats ? normalize<float>(model, problem, pool)
                   : normalize<double>(model, problem, pool);
}

Weights to_weights(const PassVector& parameters, const Problem& problem, double width) {
  const TargetScale& target = problem.target;
  Weights weights = parameters.visit([&](auto values) {
    const auto first_weight = values.begin() + static_cast<std::ptrdiff_t>(problem.size.outputs);
    return Weights{{first_weight, values.end()}, {values.begin(), first_weight}, target.unit};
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

}  // namespace hogwild::sgd
