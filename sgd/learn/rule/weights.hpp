#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/update_rule.hpp"
#include "sgd/learn/rule/weight_pattern.hpp"

namespace hogwild::sgd {

/// A linear model in the run's internal representation: it operates on the scaled training
/// rows and uses the run's feature indices.
///
/// The weights of a feature are adjacent, so that one pass over a row computes all its scores.
struct Weights {
  std::vector<double> w;           ///< The weights, in the order of `pattern`.
  std::vector<double> bias = {0};  ///< The intercept of each output.
  /// The scale by which the regression targets were divided during training. `w` and `bias` have
  /// already been multiplied by this scale, but the Huber loss still depends on it.
  double unit = 1.0;
  WeightPattern pattern{};

  [[nodiscard]] std::uint32_t output_count() const {
    return static_cast<std::uint32_t>(bias.size());
  }
  [[nodiscard]] std::size_t feature_count() const {
    return pattern.count_features(w.size(), bias.size());
  }
  /// Returns the positions in `w` and the outputs of the weights of `feature`.
  [[nodiscard]] WeightPattern::Row row(std::size_t feature) const {
    return pattern.row(feature, bias.size());
  }
  /// Returns the weights of `feature`.
  [[nodiscard]] std::span<const double> of(std::size_t feature) const {
    const WeightPattern::Row found = row(feature);
    return std::span(w).subspan(found.first, found.size);
  }
};

/// Computes the model's weights. `snapshot` supplies the learned gradient sums, and `rule` the
/// run's constants, such as the regularization strengths. For regression, the weights and
/// intercepts are converted back to the unit of the targets.
///
/// All nodes compute bit-identical weights from the same snapshot: the code uses doubles in a fixed
/// order of operations, and is compiled once for all CPUs, without fused multiply-add.
/// REQUIRES: `snapshot` has one sum for each weight of rule.pattern.
[[nodiscard]] Weights compute_weights(const SumsSnapshot& snapshot, const UpdateRule& rule);

/// Converts `values` to doubles and multiplies them by `factor`.
[[nodiscard]] std::vector<double> widen(std::span<const float> values, double factor);
/// The inverse of widen(). Returns nullopt if the conversion to floats would be lossy.
/// REQUIRES: factor > 0.
[[nodiscard]] std::optional<std::vector<float>> try_narrow(std::span<const double> values,
                                                           double factor);

}  // namespace hogwild::sgd
