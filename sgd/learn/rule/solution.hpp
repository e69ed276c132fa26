#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/learn/rule/weights.hpp"

namespace hogwild::sgd {

/// The range of the scale s by which a group of weights has the L2 strength λ/s².
inline constexpr double kMinPenaltyScale = 1e-6;
inline constexpr double kMaxPenaltyScale = 1e6;

/// Returns true if `scale` lies between kMinPenaltyScale and kMaxPenaltyScale.
[[nodiscard]] constexpr bool is_penalty_scale(double scale) {
  return scale >= kMinPenaltyScale && scale <= kMaxPenaltyScale;
}

/// Returns true if `factor` is a valid Solution::score_factor. The solver stays far below the
/// limit.
[[nodiscard]] constexpr bool is_score_factor(double factor) { return factor >= 1 && factor <= 100; }

/// The second-order expansion of the mean loss of some rows around a model. It stands in for these
/// rows when training continues. For a change d of the parameters, it is
///
///     loss + slopes·d + ½·Σ (spreads_i·z_i)² + ½·zᵀ·head·z
///
/// z is d, except that each intercept also has Σ centres_i·d_i over the weights of its output. The
/// vectors have the order of the parameters: the intercepts, and then the weights as in Weights::w.
struct LossExpansion {
  double unit = 1.0;   ///< Divides the parameters and the residuals of a regression.
  double width = 1.0;  ///< The width of a Huber loss, or of the corners of a hinge.
  double loss = 0.0;
  double squared_slope = 0.0;   ///< The mean of ℓ′² of the first output.
  std::vector<float> slopes{};  ///< May be left empty if they follow from the weights.
  std::vector<float> spreads{};
  std::vector<float> centres{};
  std::uint32_t head_size = 0;  ///< The number of leading parameters that `head` covers.
  std::vector<double> head{};   ///< The lower triangle, row by row.
  /// The scale of the penalty of each group of weights that the slopes balance, relative to the λ
  /// of the model. Absent scales are 1.
  std::vector<double> penalty_scales{};

  /// Returns true if all numbers are finite, and the sizes suit a model with so many `parameters`.
  [[nodiscard]] bool is_valid(std::size_t parameters) const;
  /// Checks all other fields like is_valid(), for an expansion that omits `slopes`.
  [[nodiscard]] bool is_valid_except_slopes(std::size_t parameters) const;
  friend bool operator==(const LossExpansion&, const LossExpansion&) = default;
};

/// A model that the exact solver (sgd/refinement/solver/) has computed, and how far it got.
struct Solution {
  Weights weights{};
  /// The L2 strength that `weights` are optimal for, divided by the one that SGD used. It is 1
  /// unless the solver chose the strength. If features differ in strength, it is their mean,
  /// weighted by the squares of the weights.
  double lambda_ratio = 1.0;
  /// The factor that temperature scaling has applied to `weights`; see temperature.hpp.
  /// The penalty and the expansion refer to the weights without this factor.
  double score_factor = 1.0;
  std::uint64_t passes = 0;  ///< The number of sums over the rows, of any kind.
  /// A proven upper bound on (objective − minimum)/objective, if it is tight enough to inform.
  /// There is none for a loss that is not smooth, or without regularization.
  std::optional<double> gap{};
  bool has_converged = false;  ///< False if the passes ran out, or in either of the next two cases.
  bool is_cancelled = false;
  bool is_lambda_at_bound = false;  ///< True if the search for λ ended at the limit of its range.
  std::optional<LossExpansion> expansion{};  ///< Around `weights`. Unset if it is cancelled.
};

/// Returns a hash of all fields of `solution`. Takes O(weights) time, but copies nothing.
[[nodiscard]] std::uint64_t hash_solution(const Solution& solution);

}  // namespace hogwild::sgd
