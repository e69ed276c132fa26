#pragma once

// sgd/learn/rule/ contains the mathematics of the learner: the replicated state, and the rule that
// turns this state into weights. See docs/internals/algorithm.md for the derivation and the
// sources.
//
// Nodes share sums of gradients instead of weights (dual averaging). The sums are integers, so
// nodes that apply the same deltas in any order compute the same weights. The numerator and the
// denominator of each weight are both linear in the state. As a result, if two groups of nodes
// train separately and then add their deltas, their models are averaged instead of added.
//
//   SumsLayout    numbers the cells of the state: counters, intercepts and gradient sums.
//   SharedSums    holds the cells. The network thread adds deltas, and workers read the sums.
//   UpdateRule    holds the constants of a run: Loss, λ, preconditioner, ClassWeight, TargetScale.
//   WeightPattern lists the pairs of a feature and an output that have a weight, unless all do.
//   Weights       is the model that compute_weights() derives from a SumsSnapshot and the rule.
//   Solution      is the model after the refinement (sgd/refinement/).
//   ValidationRows selects the rows that SGD skips, so that the refinement can choose λ on them.
//
// Terms and symbols that are used throughout sgd/learn/:
//
//   update     one training row processed; t is the number of updates, weighted by their decay
//   output     one score of the model: one per class or label, but only one for two classes
//   position   an index into the gradient sums or the weights; see WeightPattern
//   tile       kTileSize consecutive positions, the unit of change tracking
//   gradient   ℓ′, the derivative of the loss with respect to the score
//   S_j, q     the gradient sum of feature j, and its unit kSumUnit
//   A          the squared-gradient sum Σ ℓ′² of an output
//   G          the gradient norm √(A + 1), which is replicated in place of A
//   sv_j       the preconditioner of feature j

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "sgd/learn/losses/loss.hpp"
#include "sgd/learn/rule/class_weight.hpp"
#include "sgd/learn/rule/target_scale.hpp"
#include "sgd/learn/rule/weight_pattern.hpp"

namespace hogwild::sgd {

class ValidationRows;

/// Fixed-point units of the integers that nodes exchange (docs/internals/algorithm.md, "State").
inline constexpr double kSumUnit = 1.0 / 64.0;                ///< Unit of a gradient sum.
inline constexpr double kGradientNormUnit = 1.0 / (1 << 24);  ///< Unit of a gradient norm.
inline constexpr double kDiscountUnit = 1.0 / 256.0;          ///< Unit of the discount.
inline constexpr double kLossUnit = 1.0 / 256.0;              ///< Unit of the summed training loss.
/// Unit of the product of an intercept and its gradient norm.
inline constexpr double kBiasUnit = 1.0 / (1 << 20);

/// Converts `units`, the value of SumsLayout::gradient_norm_cell(), to the gradient norm G.
[[nodiscard]] constexpr double to_gradient_norm(double units) {
  return 1.0 + std::max(0.0, units) * kGradientNormUnit;
}

/// Returns the sum of the decay factors of all rows trained on so far, given the values of
/// SumsLayout::kUpdatesCell and SumsLayout::kDiscountCell.
[[nodiscard]] constexpr double to_weighted_updates(double updates, double discount_units) {
  return std::max(0.0, updates - discount_units * kDiscountUnit);
}

/// Holds the constants of the formula that turns gradient sums into weights:
///
///     w_j = soft(S_j·q, λ₁·t) / (δ + λ·t + sv_j·G),  soft(z, τ) = sign(z)·max(0, |z| − τ)
///
/// S_j is the integer gradient sum of feature j, q is kSumUnit, t is the weighted number of updates
/// (trained rows), and G is the gradient norm. λ₁, δ, λ and sv are the fields `l1`, `delta`,
/// `lambda` and `preconditioner`.
struct UpdateRule {
  Loss loss = Loss::kHinge;
  bool has_bias = false;  ///< True if the model has an intercept.
  /// The L2 strength λ, adjusted for the scaling of the training rows.
  double lambda = 1e-4;
  /// The initial denominator δ of the weight formula. See initial_denominator().
  double delta = 1.0;
  /// The preconditioner sv: each feature's root mean square. Larger values give smaller steps.
  std::vector<float> preconditioner;
  double l1 = 0.0;  ///< The L1 strength λ₁, adjusted for the scaling of the training rows.
  /// The class weights of each output. If empty, all class weights are 1.
  std::vector<ClassWeight> class_weight{};
  /// Training divides the objective by this value, so that the steps do not depend on the overall
  /// scale of the objective. `lambda` and `l1` have already been divided by it. For classification,
  /// the value is the largest weighted −ℓ′ at margin 0. For regression, it is the square of
  /// `target.unit`. With the log link, it is `target.rate`·mean(y²)/mean(y)², which is 1 for rare
  /// events, and the typical count when counts are large.
  double loss_scale = 1.0;
  TargetScale target{};  ///< The normalization of regression targets.
  /// The total number of updates in the run. A value of 0 disables the final decay.
  double total_updates = 0.0;
  double epoch_updates = 1.0;  ///< The total number of training rows across all nodes.
  /// Validation rows, which SGD skips. May be null.
  std::shared_ptr<const ValidationRows> validation{};
  WeightPattern pattern{};  ///< The pairs of a feature and an output that have a weight.

  [[nodiscard]] std::uint32_t feature_count() const {
    return static_cast<std::uint32_t>(preconditioner.size());
  }
  /// Returns the length of the final decay phase, in updates. The decay factor decreases during
  /// this phase, which averages out the noise from individual rows. Returns 0 if `total_updates` is
  /// 0.
  [[nodiscard]] double decay_updates() const { return total_updates / 10.0; }
  /// Returns δ + λ·t, the part of the weight formula's denominator that is common to all features.
  /// It grows during training, so steps become smaller. `weighted_updates` comes from
  /// to_weighted_updates().
  [[nodiscard]] double denominator(double weighted_updates) const {
    return delta + lambda * weighted_updates;
  }
  /// Returns the L1 threshold. A feature whose gradient sum is smaller in magnitude gets the weight
  /// 0. `weighted_updates` comes from to_weighted_updates().
  [[nodiscard]] double threshold(double weighted_updates) const { return l1 * weighted_updates; }
};

/// Returns δ, the initial denominator of the update rule. The initial step size is 1/δ.
///
/// With a quadratic loss, δ increases with `nodes`, the number of training nodes. Each node
/// multiplies its steps by `nodes` to approximate the updates of the other nodes. Without a larger
/// δ, these steps could overshoot, and each overshoot would cause an even larger step.
[[nodiscard]] constexpr double initial_denominator(Loss loss, std::size_t nodes = 1) {
  return std::max(traits(loss).initial_denominator,
                  traits(loss).is_quadratic ? static_cast<double>(nodes) / 6 : 0.0);
}

/// Returns the staleness limit of a regression run, which is the number of updates that nodes may
/// make without seeing each other's work. `updates` is the cluster's total so far. Classification
/// tolerates more staleness, because only some of its rows change the model.
[[nodiscard]] constexpr double max_regression_staleness(double updates) {
  return std::max(256.0, updates / 64);
}

/// Returns each feature's root mean square, √max(mean_square[j], 0.01/rows), which is used to scale
/// down that feature's steps. mean_square[j] is the mean squared value of feature j, and `rows` is
/// the number of training rows.
[[nodiscard]] std::vector<float> compute_preconditioner(const std::vector<double>& mean_square,
                                                        std::size_t rows);

}  // namespace hogwild::sgd
