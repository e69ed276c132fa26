#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/update_rule.hpp"

// The kernels as templates. The few operations that depend on the instruction set come from the
// template parameter Isa, which the including file defines in an unnamed namespace:
//
//     struct Isa {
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
/// The prefetch distance in rows. It exceeds the reach of the hardware prefetcher.
constexpr std::uint64_t kPrefetchRows = 20;

/// The number of entries past the end of a row that a dot product may read.
constexpr std::uint64_t kMaxOverread = 8;

/// The CSR arrays of the training rows, as raw pointers.
struct RowArrays {
  const std::uint64_t* start;
  const std::uint32_t* feature;
  const float* value;
  std::uint64_t row_count;

  [[nodiscard]] std::size_t size(std::uint64_t row) const { return start[row + 1] - start[row]; }

  void prefetch(std::uint64_t row) const {
    if (row >= row_count) return;
    for (std::uint64_t i = start[row]; i < start[row + 1]; i += 64 / sizeof(float)) {
      __builtin_prefetch(feature + i);
      __builtin_prefetch(value + i);
    }
  }
};

RowArrays get_row_arrays(const TrainingRows& rows) {
  const RowMatrix& sparse = rows.unverified();  // the worker has verified the checksums
  return {sparse.starts().data(), sparse.all_features().data(), sparse.all_values().data(),
          rows.row_count()};
}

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

/// Returns sign(u)·max(0, |u| − threshold).
inline float soft_threshold(float u, float threshold) {
  return std::copysign(std::max(std::abs(u) - threshold, 0.0F), u);
}

/// Returns Σ x_j·u_j for `row`. With kL1, each u_j is first soft-thresholded by threshold·im_j.
/// The last rows use a scalar loop, because the Isa functions could read past the arrays.
template <class Isa, bool kL1>
inline float row_dot(const RowArrays& arrays, std::uint64_t row, const LocalModelView& model,
                     float threshold) {
  const std::uint32_t* const feature = arrays.feature + arrays.start[row];
  const float* const value = arrays.value + arrays.start[row];
  const std::size_t size = arrays.size(row);
  if (arrays.start[row + 1] + kMaxOverread <= arrays.start[arrays.row_count]) {
    if constexpr (kL1) {
      return Isa::soft_dot(feature, value, size, model.u, model.inverse_scale, threshold);
    } else {
      return Isa::sparse_dot(feature, value, size, model.u);
    }
  }
  float sum = 0.0F;
  for (std::size_t i = 0; i < size; ++i) {
    const std::uint32_t j = feature[i];
    const float u =
        kL1 ? soft_threshold(model.u[j], threshold * model.inverse_scale[j]) : model.u[j];
    sum += value[i] * u;
  }
  return sum;
}

/// Adds step·im_j·x_j to u_j for each entry of a row. With kMarkDirty, also flags the changed
/// tiles.
///
/// Four entries are read before any is written, which is safe because a row has no duplicate
/// features. Otherwise each load waits until the CPU knows that it does not alias the previous
/// store, and the loop takes 1.9 times as long.
template <bool kMarkDirty>
inline void add_row(const std::uint32_t* feature, const float* value, std::size_t size, float step,
                    LocalModelView model) {
  float* const u = model.u;
  const float* const inverse_scale = model.inverse_scale;
  std::size_t i = 0;
  for (; i + 4 <= size; i += 4) {
    float updated[4];
    for (std::size_t k = 0; k < 4; ++k) {
      const std::uint32_t j = feature[i + k];
      updated[k] = u[j] + step * inverse_scale[j] * value[i + k];
    }
    for (std::size_t k = 0; k < 4; ++k) {
      u[feature[i + k]] = updated[k];
      if constexpr (kMarkDirty) model.is_dirty[feature[i + k] / kTileSize] = 1;
    }
  }
  for (; i < size; ++i) {
    u[feature[i]] += step * inverse_scale[feature[i]] * value[i];
    if constexpr (kMarkDirty) model.is_dirty[feature[i] / kTileSize] = 1;
  }
}

/// Returns the sample weight `weight`, limited so that the step of this row cannot overshoot.
///
/// A heavy row should act like repeated copies, which would stop at their best score
/// (Karampatziakis and Langford 2011). Steps shrink over time, so later in a run the full weight
/// applies.
inline float limit_row_weight(Loss loss, float weight, const RowArrays& arrays, std::uint64_t row,
                              const WindowParams& params, const LocalModelView& model,
                              std::size_t output, float denominator) {
  if (weight <= 1.0F) return weight;
  const std::size_t outputs = params.bias.size();
  float squares = 0.0F;
  for (std::uint64_t i = arrays.start[row]; i < arrays.start[row + 1]; ++i) {
    squares += arrays.value[i] * arrays.value[i] *
               model.inverse_scale[arrays.feature[i] * outputs + output];
  }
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
template <class Isa, Loss kLoss, bool kMarkDirty, bool kL1>
void train_single_output(const TrainingRows& rows, RowRange range, const WindowParams& params,
                         LocalModelView model, WindowStats& stats) {
  // The logistic loss updates every row, so a small group keeps the rows in the L1 cache. With the
  // squared losses, similar rows in one group overshoot together, and more so in a larger group.
  constexpr std::uint32_t kGroup = kLoss == Loss::kHinge ? 16 : 4;
  const RowArrays arrays = get_row_arrays(rows);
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
    const float threshold = l1_threshold(params, stats.weight);
    for (std::uint32_t r = 0; r < size; ++r) {
      const std::uint64_t row = first + r;
      arrays.prefetch(row + kPrefetchRows);
      dot[r] = row_dot<Isa, kL1>(arrays, row, model, threshold);
      target[r] = row_targets[row];
    }
    const auto denominator = static_cast<float>(params.denominator + growth * stats.weight);
    const double update_weight = params.weight_after(stats.updates);
    const auto row_weight = static_cast<float>(update_weight);
    const auto row_growth = static_cast<float>(growth * update_weight);
    const float bias =
        params.bias[0] + bias_increment(stats.bias[0], params.bias_step[0], lookahead);
    float slope[kGroup];
    float loss[kGroup];
    std::uint32_t is_error[kGroup];
    for (std::uint32_t r = 0; r < kGroup; ++r) {
      const float score = dot[r] / (denominator + row_growth * static_cast<float>(r)) + bias;
      if constexpr (is_regression(kLoss)) {
        const float residual = (target[r] - params.centre) * params.inverse_unit - score;
        slope[r] = row_weight * residual_slope(kLoss, residual, params.max_slope);
        loss[r] = residual_loss_float(kLoss, residual);
        is_error[r] = 0;
        target[r] = 1.0F;  // the slope already has the sign of the residual
        continue;
      }
      const float margin = target[r] * score;
      const float class_weight = target[r] > 0.0F ? weight.positive : weight.negative;
      slope[r] = row_weight * margin_slope(kLoss, margin, class_weight, params.max_slope);
      loss[r] = class_weight * margin_loss(kLoss, margin);
      is_error[r] = margin > 0.0F ? 0 : 1;
    }
    for (std::uint32_t r = 0; sample_weights != nullptr && r < size; ++r) {
      const float sample_weight = sample_weights[first + r] * params.inverse_mean_weight;
      if (slope[r] != 0.0F) {
        slope[r] *= limit_row_weight(kLoss, sample_weight, arrays, first + r, params, model, 0,
                                     denominator + row_growth * static_cast<float>(r));
      }
      loss[r] *= sample_weight;
    }
    std::uint32_t active[kGroup];
    std::uint32_t active_count = 0;
    float loss_sum = 0.0F;
    float squared_gradients = 0.0F;
    float bias_slopes = 0.0F;
    std::uint32_t errors = 0;
    for (std::uint32_t r = 0; r < size; ++r) {
      loss_sum += loss[r];
      squared_gradients += slope[r] * slope[r];
      bias_slopes += target[r] * slope[r];
      errors += is_error[r];
      active[active_count] = r;
      active_count += slope[r] != 0.0F ? 1U : 0U;
    }
    stats.updates += size;
    stats.weight += update_weight * size;
    stats.nonzeros += arrays.start[first + size] - arrays.start[first];
    stats.errors[0] += errors;
    stats.loss[0] += static_cast<double>(loss_sum);
    stats.squared_gradients[0] += static_cast<double>(squared_gradients);
    stats.bias[0] += static_cast<double>(bias_slopes);
    for (std::uint32_t k = 0; k < active_count; ++k) {
      const std::uint64_t row = first + active[k];
      const float step = lookahead * target[active[k]] * slope[active[k]];
      add_row<kMarkDirty>(arrays.feature + arrays.start[row], arrays.value + arrays.start[row],
                          arrays.size(row), step, model);
    }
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

/// Trains a model with several outputs. One pass over a row computes all its scores. A second pass
/// updates the weights, and skips the outputs with a zero slope if at most 1 in 8 is nonzero.
template <class Isa, Loss kLoss, bool kL1>
void train_multi_output(const TrainingRows& rows, RowRange range, const WindowParams& params,
                        LocalModelView model, WindowStats& stats) {
  const RowArrays arrays = get_row_arrays(rows);
  const std::size_t outputs = params.bias.size();
  float* const margin = stats.scratch.data();
  float* const target = margin + outputs;
  float* const step = target + outputs;
  const auto lookahead = static_cast<float>(params.lookahead);
  const bool is_multiclass = !rows.labels().is_multilabel();
  const float one_vs_rest = one_vs_rest_weight(rows.feature_count(), outputs);
  for (std::uint64_t row = range.first; row < range.first + range.count; ++row) {
    arrays.prefetch(row + kPrefetchRows);
    const std::uint32_t* const feature = arrays.feature + arrays.start[row];
    const float* const value = arrays.value + arrays.start[row];
    const std::size_t nonzeros = arrays.size(row);
    std::fill(margin, margin + outputs, 0.0F);
    std::fill(target, target + outputs, -1.0F);
    for (const std::uint32_t output : rows.positives(row)) target[output] = 1.0F;
    const float threshold = l1_threshold(params, stats.weight);
    for (std::size_t i = 0; i < nonzeros; ++i) {
      const float* const cell = model.u + std::size_t{feature[i]} * outputs;
      if constexpr (kL1) {
        const float* const inverse_scale = model.inverse_scale + std::size_t{feature[i]} * outputs;
        for (std::size_t c = 0; c < outputs; ++c) {
          margin[c] += value[i] * soft_threshold(cell[c], threshold * inverse_scale[c]);
        }
      } else {
        for (std::size_t c = 0; c < outputs; ++c) margin[c] += value[i] * cell[c];
      }
    }
    const double row_weight = params.weight_after(stats.updates);
    const float sample_weight =
        rows.weights().empty() ? 1.0F : rows.weights()[row] * params.inverse_mean_weight;
    std::size_t active = 0;
    const double growth = params.lambda * params.lookahead;
    const auto inverse = static_cast<float>(1.0 / (params.denominator + growth * stats.weight));
    const std::size_t true_class = is_multiclass ? rows.positives(row)[0] : 0;
    const float step_weight =
        static_cast<float>(row_weight) * limit_row_weight(kLoss, sample_weight, arrays, row, params,
                                                          model, true_class, 1.0F / inverse);
    for (std::size_t c = 0; c < outputs; ++c) {
      const float bias =
          params.bias[c] + bias_increment(stats.bias[c], params.bias_step[c], lookahead);
      margin[c] = margin[c] * inverse + bias;
    }
    bool is_wrong = false;  // a multiclass error is counted for every output
    if (is_multiclass) {
      is_wrong = std::max_element(margin, margin + outputs) != margin + true_class;
      const float weight = params.class_weight[true_class].positive;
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
      stats.errors[c] += (is_multiclass ? is_wrong : !(m > 0.0F)) ? 1U : 0U;
      step[c] = lookahead * target[c] * slope;
      active += slope != 0.0F ? 1U : 0U;
    }
    stats.updates += 1;
    stats.weight += row_weight;
    stats.nonzeros += nonzeros;
    if (active == 0) continue;
    const bool is_sparse = active * 8 <= outputs;
    if (is_sparse) {
      std::size_t count = 0;
      for (std::uint32_t c = 0; c < outputs; ++c) {
        if (step[c] != 0.0F) stats.active[count++] = c;
      }
    }
    for (std::size_t i = 0; i < nonzeros; ++i) {
      const std::size_t begin = std::size_t{feature[i]} * outputs;
      float* const cell = model.u + begin;
      const float* const inverse_scale = model.inverse_scale + begin;
      if (is_sparse) {
        for (std::size_t k = 0; k < active; ++k) {
          const std::uint32_t c = stats.active[k];
          cell[c] += step[c] * inverse_scale[c] * value[i];
          if (model.is_dirty != nullptr) model.is_dirty[(begin + c) / kTileSize] = 1;
        }
      } else {
        for (std::size_t c = 0; c < outputs; ++c) cell[c] += step[c] * inverse_scale[c] * value[i];
        if (model.is_dirty == nullptr) continue;
        for (std::size_t b = begin / kTileSize; b <= (begin + outputs - 1) / kTileSize; ++b) {
          model.is_dirty[b] = 1;
        }
      }
    }
  }
}

template <class Isa, Loss kLoss, bool kL1>
void dispatch_by_outputs(const TrainingRows& rows, RowRange range, const WindowParams& params,
                         LocalModelView model, WindowStats& stats) {
  if constexpr (!is_regression(kLoss)) {  // a regression has one output
    if (params.bias.size() > 1) {
      return train_multi_output<Isa, kLoss, kL1>(rows, range, params, model, stats);
    }
  }
  if (model.is_dirty != nullptr) {
    train_single_output<Isa, kLoss, true, kL1>(rows, range, params, model, stats);
  } else {
    train_single_output<Isa, kLoss, false, kL1>(rows, range, params, model, stats);
  }
}

template <class Isa, Loss kLoss>
void dispatch_by_l1(const TrainingRows& rows, RowRange range, const WindowParams& params,
                    LocalModelView model, WindowStats& stats) {
  (params.l1 > 0.0 ? dispatch_by_outputs<Isa, kLoss, true>
                   : dispatch_by_outputs<Isa, kLoss, false>)(rows, range, params, model, stats);
}

template <class Isa>
void train_window(const TrainingRows& rows, RowRange range, Loss loss, const WindowParams& params,
                  LocalModelView model, WindowStats& stats) {
  switch (loss) {
    case Loss::kHinge:
      return dispatch_by_l1<Isa, Loss::kHinge>(rows, range, params, model, stats);
    case Loss::kLogistic:
      return dispatch_by_l1<Isa, Loss::kLogistic>(rows, range, params, model, stats);
    case Loss::kSquaredHinge:
      return dispatch_by_l1<Isa, Loss::kSquaredHinge>(rows, range, params, model, stats);
    case Loss::kSquared:
      return dispatch_by_l1<Isa, Loss::kSquared>(rows, range, params, model, stats);
    case Loss::kHuber:
      return dispatch_by_l1<Isa, Loss::kHuber>(rows, range, params, model, stats);
  }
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
  return {instruction_set, Isa::sparse_dot, train_window<Isa>, exchange_tile<Isa>};
}

}  // namespace
}  // namespace hogwild::sgd
