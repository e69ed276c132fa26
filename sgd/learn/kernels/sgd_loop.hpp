#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <limits>
#include <span>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/kernels/row_groups.hpp"
#include "sgd/learn/losses/clipped.hpp"
#include "sgd/learn/losses/multiclass.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/update_rule.hpp"

// The kernels as templates. The few operations that depend on the instruction set come from the
// template parameter Isa, which the including file defines in an unnamed namespace:
//
//     struct Isa {
//       static constexpr const DenseKernels& kDense;
//       static constexpr const BlockKernelTable& kBlocks;
//       /// Returns Σ value[i]·u[feature[i]]. May read and ignore kMaxOverread further entries.
//       static float sparse_dot(const std::uint32_t* feature, const float* value, std::size_t size,
//                               const float* u);
//       /// Like sparse_dot(), with soft_threshold(u[j], threshold·im[j]) in place of u[j].
//       static float soft_dot(const std::uint32_t* feature, const float* value, std::size_t size,
//                             const float* u, const float* im, float threshold);
//       /// Copies kTileSize sums that another thread may be writing. No sum is torn.
//       static void load_sums(const std::int32_t* from, std::int32_t* to);
//     };
//
// avx2.cpp first includes all headers that this file needs, then changes the compilation target,
// and then includes this file. Only the loops below are therefore compiled for AVX2. If an inline
// function of another header were too, the linker could choose that copy for the whole program,
// which would then crash on older CPUs. The formulas of the losses are such functions, so the loops
// are flattened: they inline the formulas, which are thereby vectorized for the loop's target.
// The loops over the outputs of a row are not inlined, so that both layouts of rows share them.

namespace hogwild::sgd {
namespace {

/// The maximum number of units that one exchange adds to a cell. A larger gradient takes several
/// exchanges, because nodes reject deltas with huge values (sgd/replica/delta.hpp).
constexpr float kMaxMergeUnits = 1 << 22;
/// Adding and subtracting 1.5·2²³ rounds a float of magnitude up to 2²² to the nearest integer,
/// because floats of that size are 1 apart. A call to nearbyint() would prevent vectorization.
constexpr float kRoundingConstant = 0x1.8p23F;

/// Holds the terms that one score of a row adds to a window, without the row's sample weight.
struct ScoreTerms {
  float loss;
  float gradient;       ///< The derivative of `loss` by the score.
  float error = 0.0F;   ///< 1 if the score selects the wrong class.
  float weight = 1.0F;  ///< A further factor of the sample weight.
};

/// Evaluates a classification loss for a `target` of +1 or −1.
template <class LossType>
inline ScoreTerms evaluate_label(float target, float score, ClassWeight class_weight,
                                 float max_gradient) {
  const float weight = target > 0.0F ? class_weight.positive : class_weight.negative;
  const Derivatives<float> loss = LossType().evaluate(target, score);
  return {.loss = weight * loss.value,
          .gradient = clip_gradient<LossType>(weight * loss.gradient, max_gradient),
          .error = target * score > 0.0F ? 0.0F : 1.0F};
}

/// Evaluates a regression loss for a `target` that is not yet normalized.
///
/// Under the log link, a large target or prediction becomes a heavy row with a gradient from −1
/// to 1. Its weight is the largest curvature between its score and its best score.
/// limit_row_weight() then keeps the exponential from causing ever longer steps.
template <class LossType>
inline ScoreTerms evaluate_target(float target, float score, const WindowParams& params) {
  if constexpr (LossType::kTraits.has_log_link()) {
    constexpr double kMaxWeight = 1e12;  // Products with it must fit in a float.
    constexpr double kMinSize = std::numeric_limits<double>::min();
    const Derivatives<double> loss =
        LossType().evaluate(double{target}, double{params.centre} + double{score});
    const double size =
        std::max(loss.curvature, std::max(LossType::curvature_at_minimum(target), kMinSize));
    return {.loss = static_cast<float>(loss.value / size),
            .gradient = static_cast<float>(loss.gradient / size),
            .weight = static_cast<float>(std::min(size * params.inverse_loss_scale, kMaxWeight))};
  } else {
    const Derivatives<float> loss =
        LossType().evaluate((target - params.centre) * params.inverse_unit, score);
    return {.loss = loss.value,
            .gradient = clip_gradient<LossType>(loss.gradient, params.max_gradient)};
  }
}

/// Returns the sample weight `weight`, limited so that the step of this row cannot overshoot.
///
/// A heavy row should act like repeated copies, which would stop at their best score
/// (Karampatziakis and Langford 2011). Steps shrink over time, so later in a run the full weight
/// applies.
template <class LossType, class Groups>
inline float limit_row_weight(float weight, const Groups& groups, std::uint64_t row,
                              const WindowParams& params, std::size_t output, float denominator) {
  if (weight <= 1.0F) return weight;
  const float squares = groups.scaled_square(row, output);
  // The change of the row's score that a gradient of −1 causes.
  const float score_change =
      static_cast<float>(params.lookahead) * (squares / denominator + params.bias_step[output]);
  constexpr auto kDenominator = static_cast<float>(LossType::kTraits.initial_denominator);
  return std::clamp(1.0F / (kDenominator * score_change), 1.0F, weight);
}

/// Returns the L1 threshold (0 without L1) once the factors θ of the rows so far sum to `weight`.
inline float l1_threshold(const WindowParams& params, double weight) {
  return static_cast<float>(params.threshold + params.l1 * params.lookahead * weight);
}

/// Trains a model with one output. Computes all scores of a group of rows first, without branches,
/// so that the loads of different rows overlap. Then updates the rows that have a nonzero gradient.
template <class Groups, class LossType>
[[gnu::flatten]] void train_single_output(const TrainingRows& rows, RowRange range,
                                          const WindowParams& params, LocalModelView model,
                                          WindowStats& stats) {
  constexpr const LossTraits& kTraits = LossType::kTraits;
  // The logistic loss updates every row, so a small group keeps the rows in the L1 cache. With the
  // squared losses, similar rows in one group overshoot together, and more so in a larger group.
  constexpr std::uint32_t kGroup = kTraits.is_smooth ? 4 : 16;
  const Groups groups(rows.matrix(), model, stats);
  const auto dot_one =
      params.l1 > 0.0 ? &Groups::template dot_one<true> : &Groups::template dot_one<false>;
  const float* const row_targets = rows.targets().data();
  const float* const sample_weights = rows.weights().empty() ? nullptr : rows.weights().data();
  const auto lookahead = static_cast<float>(params.lookahead);
  const double growth = params.lambda * params.lookahead;
  const ClassWeight weight = params.class_weight[0];
  const std::uint64_t end = range.first + range.count;
  for (std::uint64_t first = range.first; first < end; first += kGroup) {
    const auto size = static_cast<std::uint32_t>(std::min<std::uint64_t>(kGroup, end - first));
    float dot[kGroup] = {};
    float target[kGroup] = {};
    (groups.*dot_one)({first, size}, l1_threshold(params, stats.weight), dot);
    for (std::uint32_t r = 0; r < size; ++r) target[r] = row_targets[first + r];
    const auto denominator = static_cast<float>(params.denominator + growth * stats.weight);
    const double update_weight = params.weight_after(stats.updates);
    const auto row_weight = static_cast<float>(update_weight);
    const auto row_growth = static_cast<float>(growth * update_weight);
    const float bias =
        params.bias[0] + bias_increment(stats.bias[0], params.bias_step[0], lookahead);
    float gradient[kGroup];
    float loss[kGroup];
    float error[kGroup];
    float own_weight[kGroup];
#pragma GCC unroll 1  // The compiler would unroll so short a loop first, and then not vectorize it.
    for (std::uint32_t r = 0; r < kGroup; ++r) {
      const float score = dot[r] / (denominator + row_growth * static_cast<float>(r)) + bias;
      const ScoreTerms terms =
          kTraits.is_regression()
              ? evaluate_target<LossType>(target[r], score, params)
              : evaluate_label<LossType>(target[r], score, weight, params.max_gradient);
      gradient[r] = row_weight * terms.gradient;
      loss[r] = terms.loss;
      error[r] = terms.error;
      own_weight[r] = terms.weight;
    }
    const bool has_weights = sample_weights != nullptr || kTraits.has_log_link();
    for (std::uint32_t r = 0; has_weights && r < size; ++r) {
      float sample_weight =
          sample_weights != nullptr ? sample_weights[first + r] * params.inverse_mean_weight : 1.0F;
      if constexpr (kTraits.has_log_link()) sample_weight *= own_weight[r];
      if (gradient[r] != 0.0F) {
        gradient[r] *= limit_row_weight<LossType>(sample_weight, groups, first + r, params, 0,
                                                  denominator + row_growth * static_cast<float>(r));
      }
      loss[r] *= sample_weight;
      error[r] *= sample_weight;
    }
    for (std::uint32_t r = 0; params.validation != nullptr && r < size; ++r) {
      if (params.validation->contains(rows, first + r)) gradient[r] = 0.0F;
    }
    float step[kGroup];
    float loss_sum = 0.0F;
    float squared_gradients = 0.0F;
    float bias_gradient = 0.0F;
    float errors = 0.0F;
    for (std::uint32_t r = 0; r < size; ++r) {
      loss_sum += loss[r];
      squared_gradients += gradient[r] * gradient[r];
      bias_gradient += gradient[r];
      errors += error[r];
      step[r] = -lookahead * gradient[r];
    }
    stats.updates += size;
    stats.weight += update_weight * size;
    stats.nonzeros += groups.count_entries({first, size});
    stats.errors[0] += static_cast<double>(errors);
    stats.loss[0] += static_cast<double>(loss_sum);
    stats.squared_gradients[0] += static_cast<double>(squared_gradients);
    stats.bias[0] -= static_cast<double>(bias_gradient);
    groups.template update_one<kGroup>({first, size}, step);
  }
}

/// Writes the `gradients` of a row of the class `label`, and adds its loss and its error to
/// `stats`.
template <class LossType>
[[gnu::noinline, gnu::flatten]] void evaluate_class_row(
    std::uint32_t label, float sample_weight, float one_vs_rest, const WindowParams& params,
    const float* __restrict scores, float* __restrict gradients, WindowStats& stats) {
  const auto classes = static_cast<std::uint32_t>(params.bias.size());
  const float weight = params.class_weight[label].positive;
  float loss = 0.0F;
  evaluate_classes(Clipped<LossType>{{}, params.max_gradient / weight},
                   ClassBlock<float>{.rows = 1,
                                     .classes = classes,
                                     .labels = &label,
                                     .scores = scores,
                                     .one_vs_rest = one_vs_rest,
                                     .values = &loss,
                                     .gradients = gradients,
                                     .curvatures = stats.scratch.data()});
  stats.loss[label] += static_cast<double>(sample_weight * (weight * loss));
  const float own = scores[label];
  std::uint32_t better = 0;  // Ties go to the first class.
  for (std::uint32_t c = 0; c < classes; ++c) {
    gradients[c] *= weight;
    better += (scores[c] > own) | ((scores[c] == own) & (c < label)) ? 1U : 0U;
  }
  if (better == 0) return;
  for (double& errors : stats.errors) {
    errors += double{sample_weight};  // It counts for every output.
  }
}

/// Writes the `gradients` of a multilabel row, and adds its losses and its errors to `stats`.
template <class LossType>
[[gnu::noinline, gnu::flatten]] void evaluate_label_row(
    std::span<const std::uint32_t> labels, float sample_weight, const WindowParams& params,
    const float* __restrict scores, float* __restrict gradients, WindowStats& stats) {
  const std::size_t outputs = params.bias.size();
  const float max_gradient = params.max_gradient;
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

/// Turns the dot products of `row`, in `scores`, into its scores. Then writes the step of each
/// output to `steps`, and adds the row to `stats`.
template <class LossType, class Groups>
inline void compute_row_steps(const TrainingRows& rows, const Groups& groups, std::uint64_t row,
                              const WindowParams& params, float* __restrict scores,
                              float* __restrict steps, WindowStats& stats) {
  const std::size_t outputs = params.bias.size();
  const auto lookahead = static_cast<float>(params.lookahead);
  const bool is_multiclass = !rows.labels().is_multilabel();
  const double row_weight = params.weight_after(stats.updates);
  const float sample_weight =
      rows.weights().empty() ? 1.0F : rows.weights()[row] * params.inverse_mean_weight;
  const double growth = params.lambda * params.lookahead;
  const auto inverse = static_cast<float>(1.0 / (params.denominator + growth * stats.weight));
  const std::uint32_t true_class = is_multiclass ? rows.positives(row)[0] : 0;
  const bool is_skipped = params.validation != nullptr && params.validation->contains(rows, row);
  const float step_weight =
      (is_skipped ? 0.0F : static_cast<float>(row_weight)) *
      limit_row_weight<LossType>(sample_weight, groups, row, params, true_class, 1.0F / inverse);
  for (std::size_t c = 0; c < outputs; ++c) {
    const float bias =
        params.bias[c] + bias_increment(stats.bias[c], params.bias_step[c], lookahead);
    scores[c] = scores[c] * inverse + bias;
  }
  if (is_multiclass) {
    const float one_vs_rest = one_vs_rest_weight(rows.feature_count(), outputs);
    evaluate_class_row<LossType>(true_class, sample_weight, one_vs_rest, params, scores, steps,
                                 stats);
  } else {
    evaluate_label_row<LossType>(rows.positives(row), sample_weight, params, scores, steps, stats);
  }
  for (std::size_t c = 0; c < outputs; ++c) {
    const float gradient = step_weight * steps[c];
    stats.squared_gradients[c] += static_cast<double>(gradient * gradient);
    stats.bias[c] -= static_cast<double>(gradient);
    steps[c] = -lookahead * gradient;
  }
  stats.updates += 1;
  stats.weight += row_weight;
}

/// Trains a model with several outputs. One pass over a group of rows computes all their scores,
/// and a second pass updates the weights.
template <class Groups, class LossType>
[[gnu::flatten]] void train_multi_output(const TrainingRows& rows, RowRange range,
                                         const WindowParams& params, LocalModelView model,
                                         WindowStats& stats) {
  const Groups groups(rows.matrix(), model, stats);
  const std::size_t outputs = params.bias.size();
  const auto dot_many =
      params.l1 > 0.0 ? &Groups::template dot_many<true> : &Groups::template dot_many<false>;
  const std::uint32_t group_size = groups.group_size();
  float* const dots = stats.scratch.data() + outputs;
  float* const steps = dots + group_size * outputs;
  for (std::uint32_t done = 0; done < range.count; done += group_size) {
    const RowRange group{range.first + done, std::min(group_size, range.count - done)};
    (groups.*dot_many)(group, l1_threshold(params, stats.weight), dots);
    for (std::uint32_t r = 0; r < group.count; ++r) {
      compute_row_steps<LossType>(rows, groups, group.first + r, params, dots + r * outputs,
                                  steps + r * outputs, stats);
    }
    stats.nonzeros += groups.count_entries(group);
    groups.update_many(group, steps);
  }
}

template <class Groups>
void dispatch_by_loss(const TrainingRows& rows, RowRange range, Loss loss,
                      const WindowParams& params, LocalModelView model, WindowStats& stats) {
  visit_loss(loss, [&]<class LossType>(LossType) {
    if constexpr (!LossType::kTraits.is_regression()) {  // a regression has one output
      if (params.bias.size() > 1) {
        return train_multi_output<Groups, LossType>(rows, range, params, model, stats);
      }
    }
    train_single_output<Groups, LossType>(rows, range, params, model, stats);
  });
}

template <class Isa>
void train_window(const TrainingRows& rows, RowRange range, Loss loss, const WindowParams& params,
                  LocalModelView model, WindowStats& stats) {
  (rows.matrix().is_dense()
       ? dispatch_by_loss<DenseGroups<Isa>>
       : dispatch_by_loss<SparseGroups<Isa>>)(rows, range, loss, params, model, stats);
}

/// Implements exchange_tile(). The arrays do not alias and no branch depends on the data, so the
/// compiler can vectorize the loop. Integer additions wrap.
inline TileResult exchange_arrays(const TileExchange& tile, float* __restrict u,
                                  float* __restrict start, float* __restrict inverse_scale,
                                  const float* __restrict preconditioner,
                                  const float* __restrict rho, std::int32_t* __restrict unsent,
                                  const std::int32_t* __restrict shared) {
  constexpr auto kUnit = static_cast<float>(kSumUnit);
  constexpr auto kUnits = static_cast<float>(1.0 / kSumUnit);
  const float inverse_built = 1.0F / tile.built_lookahead;
  const float lookahead = tile.lookahead;
  const float cluster_lookahead = tile.cluster_lookahead;
  std::int32_t changed = 0;
  std::int32_t more = 0;
  std::uint32_t overflow = 0;
  for (std::uint32_t i = 0; i < kTileSize; ++i) {
    const float learned = (u[i] - start[i]) / inverse_scale[i] * inverse_built;
    // These comparisons turn NaN into the lower bound, so that NaN is never cast to an integer.
    const float scaled = learned * kUnits;
    const float above = scaled > -kMaxMergeUnits ? scaled : -kMaxMergeUnits;
    const float units =
        ((above < kMaxMergeUnits ? above : kMaxMergeUnits) + kRoundingConstant) - kRoundingConstant;
    const auto add = static_cast<std::int32_t>(units);
    changed |= add;
    more |= std::abs(add) == static_cast<std::int32_t>(kMaxMergeUnits) ? 1 : 0;
    const auto new_unsent = static_cast<std::uint32_t>(unsent[i]) + static_cast<std::uint32_t>(add);
    unsent[i] = static_cast<std::int32_t>(new_unsent);
    const std::uint32_t sum = new_unsent + static_cast<std::uint32_t>(shared[i]);
    static_assert(SharedSums::kMaxSum == 1 << 30);
    overflow |= sum ^ (sum << 1U);  // the top two bits differ outside [−2³⁰, 2³⁰)
    const float base =
        kUnit * (static_cast<float>(shared[i]) + cluster_lookahead * static_cast<float>(unsent[i]));
    const float new_inverse_scale = 1.0F / (1.0F + rho[i] * preconditioner[i]);
    inverse_scale[i] = new_inverse_scale;
    start[i] = base * new_inverse_scale;
    u[i] = (base + lookahead * (learned - units * kUnit)) * new_inverse_scale;
  }
  return {
      .has_changed = changed != 0, .has_more = more != 0, .has_overflowed = (overflow >> 31U) != 0};
}

template <class Isa>
TileResult exchange_tile(const TileExchange& tile) {
  std::int32_t shared[kTileSize];
  Isa::load_sums(tile.shared, shared);
  return exchange_arrays(tile, tile.u, tile.start, tile.inverse_scale, tile.preconditioner,
                         tile.rho, tile.unsent, shared);
}

template <class Isa>
constexpr Kernels make_kernels(InstructionSet instruction_set) {
  return {instruction_set, Isa::kDense,       Isa::kBlocks,
          Isa::sparse_dot, train_window<Isa>, exchange_tile<Isa>};
}

}  // namespace
}  // namespace hogwild::sgd
