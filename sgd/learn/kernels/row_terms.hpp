#pragma once

// Per-score formulas, shared by the single-output and multi-output SGD loops. sgd_loop.hpp explains
// the symbols.
//
// Include this header only through kernel_table.hpp, which explains how it is compiled.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/losses/clipped.hpp"

namespace hogwild::sgd {
namespace {

/// The contribution of one score of a row to the window's statistics, before the row's sample
/// weight is applied.
struct ScoreTerms {
  float loss;
  float gradient;      ///< The derivative of `loss` with respect to the score.
  float error = 0.0F;  ///< 1 if the score predicts the wrong class, and 0 otherwise.
  /// A weight that has been factored out of `loss` and `gradient`, and is applied as an extra
  /// factor on the sample weight.
  float implicit_weight = 1.0F;
};

/// Evaluates a classification loss for a `target` of +1 or −1.
template <class LossType>
inline ScoreTerms evaluate_label(float target, float score, ClassWeight class_weights,
                                 float max_gradient) {
  const float class_weight = target > 0.0F ? class_weights.positive : class_weights.negative;
  const Derivatives<float> loss = LossType().evaluate(target, score);
  return {.loss = class_weight * loss.value,
          .gradient = clip_gradient<LossType>(class_weight * loss.gradient, max_gradient),
          .error = target * score > 0.0F ? 0.0F : 1.0F};
}

/// Evaluates a loss with the log link, whose prediction is μ = exp(centre + score).
///
/// The gradient grows exponentially with the score, so each overshoot would cause an even larger
/// step. The gradient is therefore split into a factor between −1 and 1 and an implicit weight,
/// which limit_sample_weight() can cap. The implicit weight is the largest curvature between the
/// score and the best score. For the Poisson loss, μ − y becomes (μ − y)/max(μ, y) with the weight
/// max(μ, y).
template <class LossType>
inline ScoreTerms evaluate_count(float target, float score, const WindowParams& params) {
  constexpr double kMaxImplicitWeight = 1e12;  // Products with this value must fit in a float.
  constexpr double kMinCurvature = std::numeric_limits<double>::min();

  const Derivatives<double> loss =
      LossType().evaluate(double{target}, double{params.centre} + double{score});
  const double curvature =
      std::max(loss.curvature, std::max(LossType::curvature_at_minimum(target), kMinCurvature));
  const double implicit_weight =
      std::min(curvature * params.inverse_loss_scale, kMaxImplicitWeight);
  return {.loss = static_cast<float>(loss.value / curvature),
          .gradient = static_cast<float>(loss.gradient / curvature),
          .implicit_weight = static_cast<float>(implicit_weight)};
}

/// Evaluates a regression loss for a `target` that is not yet normalized.
template <class LossType>
inline ScoreTerms evaluate_target(float target, float score, const WindowParams& params) {
  if constexpr (LossType::kTraits.has_log_link()) {
    return evaluate_count<LossType>(target, score, params);
  } else {
    const Derivatives<float> loss =
        LossType().evaluate((target - params.centre) * params.inverse_unit, score);
    return {.loss = loss.value,
            .gradient = clip_gradient<LossType>(loss.gradient, params.max_gradient)};
  }
}

/// Returns `sample_weight`, capped so that the step for `row` cannot overshoot. `denominator` is
/// the denominator d of the update rule.
///
/// A heavily weighted row should behave like repeated copies of the row, whose updates would stop
/// at the optimal score (Karampatziakis and Langford 2011). Steps shrink over time, so later in a
/// run the full sample weight applies.
template <class LossType, class Groups>
inline float limit_sample_weight(float sample_weight, const Groups& groups, std::uint64_t row,
                                 const WindowParams& params, std::size_t output,
                                 float denominator) {
  if (sample_weight <= 1.0F) return sample_weight;

  // A gradient of −1 raises the row's own score by s·(Σ x_j²·im_j / d + the intercept's step size).
  const float squares = groups.scaled_square(row, output);
  const float score_change =
      static_cast<float>(params.lookahead) * (squares / denominator + params.bias_step[output]);

  // Allow the score to change by up to 1/δ per unit of the gradient, as in the first step of a run.
  constexpr auto kDelta = static_cast<float>(LossType::kTraits.initial_denominator);
  return std::clamp(1.0F / (kDelta * score_change), 1.0F, sample_weight);
}

/// Returns the L1 threshold λ₁·t after the rows in `stats` have been trained on. Each row counts as
/// s updates, where s is the look-ahead.
inline float compute_l1_threshold(const WindowParams& params, const WindowStats& stats) {
  return static_cast<float>(params.threshold +
                            params.l1 * params.lookahead * stats.decayed_updates);
}

}  // namespace
}  // namespace hogwild::sgd
