#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/learn/published_sums.hpp"
#include "sgd/learn/rule.hpp"

namespace hogwild::sgd {

/// A linear model on the rows as they are trained: scaled, features in the run's order.
///
/// A feature's weights lie together, one per column, so that one read of a row's entry serves the
/// scores of all columns.
struct Weights {
  std::vector<double> w;           ///< of feature j, column c: w[j·K + c]
  std::vector<double> bias = {0};  ///< one per column
  double unit = 1.0;               ///< of numbers: see Target. Scores are in that of the labels.
  /// With λ₁, else empty. One per weight, from −1 to 1: its sum over the threshold. It shows how
  /// near a weight of 0 is to becoming another number.
  std::vector<float> subgradient{};

  /// K.
  [[nodiscard]] std::uint32_t output_count() const {
    return static_cast<std::uint32_t>(bias.size());
  }
};

/// The model that a state stands for; in each column c:
/// w_jc = soft(S_jc·q, λ₁·t) / (δ + λ·t + sv_j·√(A_c + 1)), b_c = its increments (see Rule). Where
/// labels are numbers both are then put into their unit.
///
/// Every node computes it alike to the last bit from equal images: doubles, + × ÷ √ in this order,
/// in a unit compiled without fused operations and never dispatched by instruction set.
/// REQUIRES: image has rule.feature_count() sums a column.
[[nodiscard]] Weights compute_weights(const SumsSnapshot& snapshot, const UpdateRule& rule);

/// Weights that training starts from.
struct InitialWeights {
  Weights weights;
  std::vector<double> mean_squared_gradient;  ///< the mean of ℓ′² of rows there, one per column
  std::vector<float> preconditioner{};        ///< see RunInfo::old_metric
};

/// The inverse of weights_of(): a state without examples whose weights
/// are those of `start`, to within half a unit of its sums. Nothing if these cannot hold a weight.
[[nodiscard]] std::optional<SumsSnapshot> make_initial_sums(const InitialWeights& start, const UpdateRule& rule);

}  // namespace hogwild::sgd
