#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/update_rule.hpp"

namespace hogwild::sgd {

/// A dense linear model for the training rows, which are scaled and use the run's feature indices.
///
/// The weights of a feature are adjacent, so that one pass over a row computes all its scores.
struct Weights {
  std::vector<double> w;           ///< Feature j, output c is at w[j·output_count() + c].
  std::vector<double> bias = {0};  ///< The intercept of each output.
  /// The scale by which training divided the regression targets, which the Huber loss needs. `w`
  /// and `bias` are already multiplied by it.
  double unit = 1.0;

  [[nodiscard]] std::uint32_t output_count() const {
    return static_cast<std::uint32_t>(bias.size());
  }
};

/// Computes the model's weights. `snapshot` supplies the learned gradient sums, and `rule` the
/// run's constants, such as the regularization strengths. For regression, the weights and
/// intercepts are converted back to the unit of the targets.
///
/// All nodes get the same bits from equal snapshots: the code uses doubles in a fixed order of
/// operations, and is compiled once for all CPUs, without fused multiply-add.
/// REQUIRES: `snapshot` has rule.feature_count() sums per output.
[[nodiscard]] Weights compute_weights(const SumsSnapshot& snapshot, const UpdateRule& rule);

/// Returns `factor` times each of `values`.
[[nodiscard]] std::vector<double> widen(std::span<const float> values, double factor);
/// Returns the floats from which widen() restores exactly `values`, or nullopt if there are none.
/// REQUIRES: factor > 0.
[[nodiscard]] std::optional<std::vector<float>> try_narrow(std::span<const double> values,
                                                           double factor);

}  // namespace hogwild::sgd
