#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/kernels/row_groups.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/update_rule.hpp"

// The kernels as templates. The few operations that depend on the instruction set come from the
// template parameter Isa, which the including file defines in an unnamed namespace:
//
//     struct Isa {
//       static constexpr const DenseKernels& kDense;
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
// which would then crash on older CPUs.

namespace hogwild::sgd {
namespace {

/// The maximum number of units that one exchange adds to a cell. A larger gradient takes several
/// exchanges, because nodes reject deltas with huge values (sgd/replica/delta.hpp).
constexpr float kMaxMergeUnits = 1 << 22;
/// Adding and subtracting 1.5·2²³ rounds a float of magnitude up to 2²² to the nearest integer,
/// because floats of that size are 1 apart. A call to nearbyint() would prevent vectorization.
constexpr float kRoundingConstant = 0x1.8p23F;

/// Returns −ℓ′(margin)·class_weight. For the squared hinge loss, it is clipped at `max_slope`.
inline float margin_slope(Loss loss, float margin, float class_weight, float max_slope) {
  if (loss == Loss::kLogistic) return class_weight / (1.0F + std::exp(margin));
  if (loss == Loss::kHinge) return margin < 1.0F ? class_weight : 0.0F;
  const float slope = class_weight * 2.0F * (1.0F - margin);
  return margin < 1.0F ? (slope < max_slope ? slope : max_slope) : 0.0F;
}

/// Returns ℓ(margin). A NaN margin gives a NaN loss, which makes the worker stop.
float margin_loss(Loss loss, float margin) {
  if (loss == Loss::kLogistic) {
    return (margin < 0.0F ? -margin : 0.0F) + std::log1p(std::exp(-std::abs(margin)));
  }
  const float gap = margin >= 1.0F ? 0.0F : 1.0F - margin;
  return loss == Loss::kHinge ? gap : gap * gap;
}

/// Returns `residual` clipped to ±max_slope, or to ±kHuberWidth for the Huber loss.
inline float residual_slope(Loss loss, float residual, float max_slope) {
  const float limit = loss == Loss::kHuber ? kHuberWidth : max_slope;
  const float above = residual > -limit ? residual : -limit;
  return above < limit ? above : limit;
}

/// Returns residual_loss() in single precision.
inline float residual_loss_float(Loss loss, float residual) {
  const float size = std::abs(residual);
  return loss == Loss::kHuber && size > kHuberWidth ? kHuberWidth * (size - kHuberWidth / 2)
                                                    : residual * residual / 2;
}

/// The Poisson loss of a row and its slope y − μ, both divided by `weight`.
struct PoissonTerms {
  float loss;
  float slope;   ///< From −1 to 1.
  float weight;  ///< The largest curvature between the score and the row's best score.
};

/// Expresses a large count or prediction as a heavy row with a bounded slope. limit_row_weight()
/// then keeps the exponential from causing ever longer steps.
inline PoissonTerms split_poisson_loss(double target, float score, const WindowParams& params) {
  constexpr double kMaxWeight = 1e12;  // Products with it must fit in a float.
  const double log_rate = double{params.centre} + double{score};
  const double rate = to_rate(log_rate);
  const double size = std::max({target, rate, std::numeric_limits<double>::min()});
  return {.loss = static_cast<float>(poisson_loss(target, log_rate) / size),
          .slope = static_cast<float>((target - rate) / size),
          .weight = static_cast<float>(std::min(size * params.inverse_loss_scale, kMaxWeight))};
}

/// Returns the sample weight `weight`, limited so that the step of this row cannot overshoot.
///
/// A heavy row should act like repeated copies, which would stop at their best score
/// (Karampatziakis and Langford 2011). Steps shrink over time, so later in a run the full weight
/// applies.
template <class Groups>
inline float limit_row_weight(Loss loss, float weight, const Groups& groups, std::uint64_t row,
                              const WindowParams& params, std::size_t output, float denominator) {
  if (weight <= 1.0F) return weight;
  const float squares = groups.scaled_square(row, output);
  // The change of the row's score that a slope of 1 causes.
  const float score_change =
      static_cast<float>(params.lookahead) * (squares / denominator + params.bias_step[output]);
  return std::clamp(1.0F / (static_cast<float>(initial_denominator(loss)) * score_change), 1.0F,
                    weight);
}

/// Returns the L1 threshold (0 without L1) once the factors θ of the rows so far sum to `weight`.
inline float l1_threshold(const WindowParams& params, double weight) {
  return static_cast<float>(params.threshold + params.l1 * params.lookahead * weight);
}

/// Trains a model with one output. Computes all margins of a group of rows first, without branches,
/// so that the loads of different rows overlap. Then updates the rows that have a nonzero slope.
template <class Groups, Loss kLoss>
void train_single_output(const TrainingRows& rows, RowRange range, const WindowParams& params,
                         LocalModelView model, WindowStats& stats) {
  // The logistic loss updates every row, so a small group keeps the rows in the L1 cache. With the
  // squared losses, similar rows in one group overshoot together, and more so in a larger group.
  constexpr std::uint32_t kGroup = kLoss == Loss::kHinge ? 16 : 4;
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
    float slope[kGroup];
    float loss[kGroup];
    float error[kGroup];
    [[maybe_unused]] float count_weight[kGroup];
    for (std::uint32_t r = 0; r < kGroup; ++r) {
      const float score = dot[r] / (denominator + row_growth * static_cast<float>(r)) + bias;
      if constexpr (kLoss == Loss::kPoisson) {
        const PoissonTerms terms = split_poisson_loss(target[r], score, params);
        slope[r] = row_weight * terms.slope;
        loss[r] = terms.loss;
        count_weight[r] = terms.weight;
        error[r] = 0.0F;
        target[r] = 1.0F;
        continue;
      } else if constexpr (is_regression(kLoss)) {
        const float residual = (target[r] - params.centre) * params.inverse_unit - score;
        slope[r] = row_weight * residual_slope(kLoss, residual, params.max_slope);
        loss[r] = residual_loss_float(kLoss, residual);
        error[r] = 0.0F;
        target[r] = 1.0F;  // the slope already has the sign of the residual
        continue;
      }
      const float margin = target[r] * score;
      const float class_weight = target[r] > 0.0F ? weight.positive : weight.negative;
      slope[r] = row_weight * margin_slope(kLoss, margin, class_weight, params.max_slope);
      loss[r] = class_weight * margin_loss(kLoss, margin);
      error[r] = margin > 0.0F ? 0.0F : 1.0F;
    }
    const bool has_weights = sample_weights != nullptr || kLoss == Loss::kPoisson;
    for (std::uint32_t r = 0; has_weights && r < size; ++r) {
      float sample_weight =
          sample_weights != nullptr ? sample_weights[first + r] * params.inverse_mean_weight : 1.0F;
      if constexpr (kLoss == Loss::kPoisson) sample_weight *= count_weight[r];
      if (slope[r] != 0.0F) {
        slope[r] *= limit_row_weight(kLoss, sample_weight, groups, first + r, params, 0,
                                     denominator + row_growth * static_cast<float>(r));
      }
      loss[r] *= sample_weight;
      error[r] *= sample_weight;
    }
    for (std::uint32_t r = 0; params.validation != nullptr && r < size; ++r) {
      if (params.validation->contains(rows, first + r)) slope[r] = 0.0F;
    }
    float step[kGroup];
    float loss_sum = 0.0F;
    float squared_gradients = 0.0F;
    float bias_slopes = 0.0F;
    float errors = 0.0F;
    for (std::uint32_t r = 0; r < size; ++r) {
      loss_sum += loss[r];
      squared_gradients += slope[r] * slope[r];
      bias_slopes += target[r] * slope[r];
      errors += error[r];
      step[r] = lookahead * target[r] * slope[r];
    }
    stats.updates += size;
    stats.weight += update_weight * size;
    stats.nonzeros += groups.count_entries({first, size});
    stats.errors[0] += static_cast<double>(errors);
    stats.loss[0] += static_cast<double>(loss_sum);
    stats.squared_gradients[0] += static_cast<double>(squared_gradients);
    stats.bias[0] += static_cast<double>(bias_slopes);
    groups.template update_one<kGroup>({first, size}, step);
  }
}

/// Returns the weighted multiclass loss of a row: the softmax loss −ln(e^score / Σ e^score) for
/// kLogistic, and otherwise the loss described at one_vs_rest_weight(). Writes the weighted −ℓ′ of
/// each class to `slope`, without the sign of its target.
template <Loss kLoss>
inline float multiclass_loss(const float* score, std::size_t classes, std::size_t true_class,
                             float weight, float one_vs_rest, float max_slope, float* slope) {
  if constexpr (kLoss == Loss::kLogistic) {
    const float max_score = *std::max_element(score, score + classes);
    float others = 0.0F;
    for (std::size_t c = 0; c < classes; ++c) {
      slope[c] = std::exp(score[c] - max_score);
      others += c == true_class ? 0.0F : slope[c];
    }
    const float all = others + slope[true_class];
    slope[true_class] = others;
    for (std::size_t c = 0; c < classes; ++c) slope[c] *= weight / all;
    return weight * (std::log(all) + max_score - score[true_class]);
  } else {
    std::size_t best_other = true_class == 0 ? 1 : 0;
    float loss = 0.0F;
    for (std::size_t c = 0; c < classes; ++c) {
      if (c != true_class && score[c] > score[best_other]) best_other = c;
      const float margin = c == true_class ? score[c] : -score[c];
      slope[c] = one_vs_rest * margin_slope(kLoss, margin, weight, max_slope);
      loss += one_vs_rest * margin_loss(kLoss, margin);
    }
    const float margin = score[true_class] - score[best_other];
    const float gain = margin_slope(kLoss, margin, weight, max_slope);
    slope[true_class] += gain;
    slope[best_other] += gain;
    return weight * (loss + margin_loss(kLoss, margin));
  }
}

/// Turns the dot products of `row`, in `margin`, into its scores. Then writes the step of each
/// output to `step`, and adds the row to `stats`.
template <Loss kLoss, class Groups>
inline void compute_row_steps(const TrainingRows& rows, const Groups& groups, std::uint64_t row,
                              const WindowParams& params, float* margin, float* step,
                              WindowStats& stats) {
  const std::size_t outputs = params.bias.size();
  const auto lookahead = static_cast<float>(params.lookahead);
  const bool is_multiclass = !rows.labels().is_multilabel();
  float* const target = stats.scratch.data();
  std::fill(target, target + outputs, -1.0F);
  for (const std::uint32_t output : rows.positives(row)) target[output] = 1.0F;
  const double row_weight = params.weight_after(stats.updates);
  const float sample_weight =
      rows.weights().empty() ? 1.0F : rows.weights()[row] * params.inverse_mean_weight;
  const double growth = params.lambda * params.lookahead;
  const auto inverse = static_cast<float>(1.0 / (params.denominator + growth * stats.weight));
  const std::size_t true_class = is_multiclass ? rows.positives(row)[0] : 0;
  const bool is_skipped = params.validation != nullptr && params.validation->contains(rows, row);
  const float step_weight =
      (is_skipped ? 0.0F : static_cast<float>(row_weight)) *
      limit_row_weight(kLoss, sample_weight, groups, row, params, true_class, 1.0F / inverse);
  for (std::size_t c = 0; c < outputs; ++c) {
    const float bias =
        params.bias[c] + bias_increment(stats.bias[c], params.bias_step[c], lookahead);
    margin[c] = margin[c] * inverse + bias;
  }
  bool is_wrong = false;  // a multiclass error is counted for every output
  if (is_multiclass) {
    is_wrong = std::max_element(margin, margin + outputs) != margin + true_class;
    const float weight = params.class_weight[true_class].positive;
    const float one_vs_rest = one_vs_rest_weight(rows.feature_count(), outputs);
    stats.loss[true_class] += static_cast<double>(
        sample_weight * multiclass_loss<kLoss>(margin, outputs, true_class, weight, one_vs_rest,
                                               params.max_slope, step));
  }
  for (std::size_t c = 0; c < outputs; ++c) {
    const float m = target[c] * margin[c];
    const ClassWeight weight = params.class_weight[c];
    const float class_weight = target[c] > 0.0F ? weight.positive : weight.negative;
    const float slope =
        step_weight *
        (is_multiclass ? step[c] : margin_slope(kLoss, m, class_weight, params.max_slope));
    if (!is_multiclass)
      stats.loss[c] += static_cast<double>(sample_weight * class_weight * margin_loss(kLoss, m));
    stats.squared_gradients[c] += static_cast<double>(slope * slope);
    stats.bias[c] += static_cast<double>(target[c] * slope);
    stats.errors[c] += (is_multiclass ? is_wrong : !(m > 0.0F)) ? double{sample_weight} : 0.0;
    step[c] = lookahead * target[c] * slope;
  }
  stats.updates += 1;
  stats.weight += row_weight;
}

/// Trains a model with several outputs. One pass over a group of rows computes all their scores,
/// and a second pass updates the weights.
template <class Groups, Loss kLoss>
void train_multi_output(const TrainingRows& rows, RowRange range, const WindowParams& params,
                        LocalModelView model, WindowStats& stats) {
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
      compute_row_steps<kLoss>(rows, groups, group.first + r, params, dots + r * outputs,
                               steps + r * outputs, stats);
    }
    stats.nonzeros += groups.count_entries(group);
    groups.update_many(group, steps);
  }
}

template <class Groups, Loss kLoss>
void dispatch_by_outputs(const TrainingRows& rows, RowRange range, const WindowParams& params,
                         LocalModelView model, WindowStats& stats) {
  if constexpr (!is_regression(kLoss)) {  // a regression has one output
    if (params.bias.size() > 1) {
      return train_multi_output<Groups, kLoss>(rows, range, params, model, stats);
    }
  }
  train_single_output<Groups, kLoss>(rows, range, params, model, stats);
}

template <class Groups>
void dispatch_by_loss(const TrainingRows& rows, RowRange range, Loss loss,
                      const WindowParams& params, LocalModelView model, WindowStats& stats) {
  switch (loss) {
    case Loss::kHinge:
      return dispatch_by_outputs<Groups, Loss::kHinge>(rows, range, params, model, stats);
    case Loss::kLogistic:
      return dispatch_by_outputs<Groups, Loss::kLogistic>(rows, range, params, model, stats);
    case Loss::kSquaredHinge:
      return dispatch_by_outputs<Groups, Loss::kSquaredHinge>(rows, range, params, model, stats);
    case Loss::kSquared:
      return dispatch_by_outputs<Groups, Loss::kSquared>(rows, range, params, model, stats);
    case Loss::kHuber:
      return dispatch_by_outputs<Groups, Loss::kHuber>(rows, range, params, model, stats);
    case Loss::kPoisson:
      return dispatch_by_outputs<Groups, Loss::kPoisson>(rows, range, params, model, stats);
  }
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
  return {instruction_set, Isa::kDense, Isa::sparse_dot, train_window<Isa>, exchange_tile<Isa>};
}

}  // namespace
}  // namespace hogwild::sgd
