#pragma once

// The multi-output version of the loop in sgd_loop.hpp. It uses the same steps and symbols, but is
// vectorized over the outputs of a row. The model has one output per class, or one per label for
// multilabel data.
//
// Include this header only through kernel_table.hpp, which explains how it is compiled.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/kernels/row_terms.hpp"
#include "sgd/learn/losses/clipped.hpp"
#include "sgd/learn/losses/multiclass.hpp"

namespace hogwild::sgd {
namespace {

/// Computes the `gradients` of a multiclass row whose true class is `label`, and adds the row's
/// loss and error to `stats`. The function is not inlined, so that sparse and dense rows share one
/// copy of its code.
template <class LossType>
[[gnu::noinline, gnu::flatten]] void evaluate_class_row(
    std::uint32_t label, float sample_weight, float one_vs_rest, const WindowParams& params,
    const float* __restrict scores, float* __restrict gradients, WindowStats& stats) {
  const auto classes = static_cast<std::uint32_t>(params.bias.size());
  const float class_weight = params.class_weight[label].positive;

  // The clipping limit applies to the weighted gradients, so divide it by the class weight.
  float loss = 0.0F;
  evaluate_classes(Clipped<LossType>{{}, params.max_gradient / class_weight},
                   ClassBlock<float>{.rows = 1,
                                     .classes = classes,
                                     .labels = &label,
                                     .scores = scores,
                                     .one_vs_rest = one_vs_rest,
                                     .values = &loss,
                                     .gradients = gradients,
                                     .curvatures = stats.scratch.data()});
  stats.loss[label] += static_cast<double>(sample_weight * (class_weight * loss));

  // A single branch-free loop applies the weight to the gradients and counts the classes that score
  // higher than the true class. Ties are broken in favour of the lower class index.
  const float true_score = scores[label];
  std::uint32_t better_classes = 0;
  for (std::uint32_t c = 0; c < classes; ++c) {
    gradients[c] *= class_weight;
    better_classes +=
        (scores[c] > true_score) | ((scores[c] == true_score) & (c < label)) ? 1U : 0U;
  }

  // The error rate is averaged over the outputs, so a misclassified row is counted as an error for
  // every output.
  if (better_classes == 0) return;
  for (double& errors : stats.errors) errors += double{sample_weight};
}

/// Computes the `gradients` of a multilabel row, and adds the row's losses and errors to `stats`.
template <class LossType>
[[gnu::noinline, gnu::flatten]] void evaluate_label_row(
    std::span<const std::uint32_t> labels, float sample_weight, const WindowParams& params,
    const float* __restrict scores, float* __restrict gradients, WindowStats& stats) {
  const std::size_t outputs = params.bias.size();
  const float max_gradient = params.max_gradient;

  // Each output is a binary problem, whose target is +1 if the row has the output's label.
  float* const targets = stats.scratch.data();
  std::fill(targets, targets + outputs, -1.0F);
  for (const std::uint32_t output : labels) targets[output] = 1.0F;

  for (std::size_t c = 0; c < outputs; ++c) {
    const ScoreTerms terms =
        evaluate_label<LossType>(targets[c], scores[c], params.class_weight[c], max_gradient);
    gradients[c] = terms.gradient;
    stats.loss[c] += static_cast<double>(sample_weight * terms.loss);
    stats.errors[c] += static_cast<double>(sample_weight * terms.error);
  }
}

/// Computes the SGD step of one `row` for each output, and adds the row to `stats`.
///
/// The weights are stored as u = d·w, so that increasing the denominator d applies the L2 penalty.
/// On entry, `scores` holds Σ x_j·u_j, and on return it holds the actual scores. `steps` is set to
/// −s·gradient. Multiplying by the look-ahead s approximates the updates of the other workers.
template <class LossType, class Groups>
inline void compute_row_steps(const TrainingRows& rows, const Groups& groups, std::uint64_t row,
                              const WindowParams& params, float* __restrict scores,
                              float* __restrict steps, WindowStats& stats) {
  const std::size_t outputs = params.bias.size();
  const auto lookahead = static_cast<float>(params.lookahead);
  const bool is_multiclass = !rows.labels().is_multilabel();
  const std::uint32_t true_class = is_multiclass ? rows.positives(row)[0] : 0;

  // `params` holds the value of d at the worker's last merge. Each row since then has increased d
  // by λ·s·decay.
  const double denominator_growth = params.lambda * params.lookahead;
  const auto inverse_denominator =
      static_cast<float>(1.0 / (params.denominator + denominator_growth * stats.decayed_updates));

  // All gradients of the row are multiplied by decay · sample weight. The decay factor is 1 for
  // most of the run, and decreases near the end. A large sample weight is capped here, so that the
  // step cannot overshoot the row's optimal score. The multiplier is 0 for validation rows, which
  // must not be trained on.
  const double decay = params.decay_after(stats.updates);
  const float sample_weight =
      rows.weights().empty() ? 1.0F : rows.weights()[row] * params.inverse_mean_weight;
  const bool is_validation_row =
      params.validation != nullptr && params.validation->contains(rows, row);
  const float gradient_factor =
      (is_validation_row ? 0.0F : static_cast<float>(decay)) *
      limit_sample_weight<LossType>(sample_weight, groups, row, params, true_class,
                                    1.0F / inverse_denominator);

  // Score: z = Σ x_j·u_j / d + b. The intercept b is its value at the last merge, plus the step
  // from the gradients accumulated since then.
  for (std::size_t c = 0; c < outputs; ++c) {
    const float intercept = params.bias[c] + bias_increment(stats.negative_gradient_sums[c],
                                                            params.bias_step[c], lookahead);
    scores[c] = scores[c] * inverse_denominator + intercept;
  }

  // Gradient: for now, `steps` receives ℓ′(y, z) · class weight. These calls do not apply
  // `sample_weight` to the gradient, only to the loss and the errors that they add to `stats`.
  if (is_multiclass) {
    const float one_vs_rest = one_vs_rest_weight(rows.feature_count(), outputs);
    evaluate_class_row<LossType>(true_class, sample_weight, one_vs_rest, params, scores, steps,
                                 stats);
  } else {
    evaluate_label_row<LossType>(rows.positives(row), sample_weight, params, scores, steps, stats);
  }

  // Step: update the sum of −gradient, which determines the intercept for the next row. The caller
  // applies `steps` to the weights.
  for (std::size_t c = 0; c < outputs; ++c) {
    const float gradient = gradient_factor * steps[c];
    stats.squared_gradients[c] += static_cast<double>(gradient * gradient);
    stats.negative_gradient_sums[c] -= static_cast<double>(gradient);
    steps[c] = -lookahead * gradient;
  }
  stats.updates += 1;
  stats.decayed_updates += decay;
}

/// Trains a model with several outputs. One pass over a group of rows computes all their scores,
/// and a second pass updates the weights.
template <class Groups, class LossType>
[[gnu::flatten]] void train_multi_output(const TrainingRows& rows, RowRange range,
                                         const WindowParams& params, LocalModelView model,
                                         WindowStats& stats) {
  const Groups groups(rows.matrix(), model, stats);
  const std::size_t outputs = params.bias.size();
  // NOLINTBEGIN(misc-redundant-expression): the check overlooks the template arguments.
  const auto compute_dots = params.l1 > 0.0 ? &Groups::template dot_multi_output<true>
                                            : &Groups::template dot_multi_output<false>;
  // NOLINTEND(misc-redundant-expression)

  // The first `outputs` floats of the scratch space are reserved for evaluating the loss. Two
  // [rows, outputs] arrays follow.
  const std::uint32_t group_size = groups.group_size();
  float* const dots = stats.scratch.data() + outputs;
  float* const steps = dots + group_size * outputs;

  for (std::uint32_t done = 0; done < range.count; done += group_size) {
    const RowRange group{range.first + done, std::min(group_size, range.count - done)};
    (groups.*compute_dots)(group, compute_l1_threshold(params, stats), dots);

    for (std::uint32_t r = 0; r < group.count; ++r) {
      compute_row_steps<LossType>(rows, groups, group.first + r, params, dots + r * outputs,
                                  steps + r * outputs, stats);
    }

    stats.nonzeros += groups.count_entries(group);
    groups.update_multi_output(group, steps);
  }
}

}  // namespace
}  // namespace hogwild::sgd
