#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/learn/rule/weights.hpp"

namespace hogwild::sgd {

/// The valid range of a penalty scale s. A group of weights with scale s has the L2 strength λ/s².
inline constexpr double kMinPenaltyScale = 1e-6;
inline constexpr double kMaxPenaltyScale = 1e6;

/// Returns true if `scale` lies between kMinPenaltyScale and kMaxPenaltyScale.
[[nodiscard]] constexpr bool is_penalty_scale(double scale) {
  return scale >= kMinPenaltyScale && scale <= kMaxPenaltyScale;
}

/// Returns true if `factor` is a valid Solution::score_factor. The factors that the solver produces
/// are far below the upper limit.
[[nodiscard]] constexpr bool is_score_factor(double factor) { return factor >= 1 && factor <= 100; }

/// A second-order Taylor expansion of the mean loss of a set of rows, around a given model. It is
/// used in place of these rows when training is continued later. For a parameter change d, its
/// value is
///
///     loss + slopes·d + ½·Σ (spreads_i·z_i)² + ½·zᵀ·head·z
///
/// z equals d, except that each output's intercept is increased by Σ centres_i·d_i, summed over the
/// weights of that output. The vectors are in parameter order: the intercepts come first, followed
/// by the weights in the order of Weights::w.
struct LossExpansion {
  double unit = 1.0;  ///< The divisor applied to regression parameters and residuals.
  /// The width parameter of a Huber loss, or the smoothing width of a hinge loss.
  double width = 1.0;
  double loss = 0.0;
  /// The mean squared derivative ℓ′² of the loss, for the first output.
  double squared_slope = 0.0;
  /// The gradient of the loss. May be empty if it can be derived from the weights.
  std::vector<float> slopes{};
  std::vector<float> spreads{};
  std::vector<float> centres{};
  std::uint32_t head_size = 0;  ///< The number of leading parameters included in `head`.
  /// The lower triangle of the matrix `head` in the formula above, stored row by row.
  std::vector<double> head{};
  /// The penalty scale of each group of weights, which adjusts the model's λ for that group. The
  /// gradient of the resulting penalty cancels `slopes`. Missing scales default to 1.
  std::vector<double> penalty_scales{};

  /// Returns true if all numbers are finite, and the sizes match a model with the given number of
  /// `parameters`.
  [[nodiscard]] bool is_valid(std::size_t parameters) const;
  /// Like is_valid(), but does not check `slopes`. Used for expansions that are stored without
  /// slopes.
  [[nodiscard]] bool is_valid_except_slopes(std::size_t parameters) const;
  friend bool operator==(const LossExpansion&, const LossExpansion&) = default;
};

/// A model computed by the exact solver (sgd/refinement/solver/), with its convergence status.
struct Solution {
  Weights weights{};
  /// The L2 strength of this solution divided by the strength used by SGD. The ratio is 1 unless
  /// the solver chose the strength. If the strength varies between features, its mean is used,
  /// weighted by the squared weights.
  double lambda_ratio = 1.0;
  /// The factor that temperature scaling has applied to `weights`; see temperature.hpp.
  /// The penalty and the expansion refer to the weights without this factor.
  double score_factor = 1.0;
  std::uint64_t passes = 0;  ///< The total number of passes over the rows, of any kind.
  /// A proven upper bound on (objective − minimum)/objective. Unset if the bound is too loose to be
  /// useful, the loss is not smooth, or the model is unregularized.
  std::optional<double> gap{};
  /// True if the solver converged. It is false if the pass limit was reached, or if `is_cancelled`
  /// or `is_lambda_at_bound` is true.
  bool has_converged = false;
  bool is_cancelled = false;
  bool is_lambda_at_bound = false;  ///< True if the search for λ ended at the limit of its range.
  /// The expansion of the loss around `weights`. Unset if the solver was cancelled.
  std::optional<LossExpansion> expansion{};
};

/// Returns a hash of all fields of `solution`. Takes O(weights) time, but copies nothing.
[[nodiscard]] std::uint64_t hash_solution(const Solution& solution);

}  // namespace hogwild::sgd
