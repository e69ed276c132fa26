#pragma once

// The exchange loop, which merges a worker's new gradients and picks up the updates from all other
// workers. Each call handles one tile of kTileSize consecutive weights. kernels.hpp explains the
// symbols.
//
// Include this header only through kernel_table.hpp, which explains how it is compiled.

#include <algorithm>
#include <cstdint>
#include <cstdlib>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/update_rule.hpp"

namespace hogwild::sgd {
namespace {

/// The maximum number of fixed-point units that one exchange adds to a cell. A larger gradient is
/// spread over several exchanges, because nodes reject deltas with huge values
/// (sgd/cluster/replica/delta.hpp).
constexpr float kMaxMergeUnits = 1 << 22;

/// Rounds `units` to the nearest integer and clamps it to ±kMaxMergeUnits. NaN is mapped to the
/// lower bound, so the result can always be cast to an integer.
inline float round_to_merge(float units) {
  const float above_min = units > -kMaxMergeUnits ? units : -kMaxMergeUnits;
  const float clamped = above_min < kMaxMergeUnits ? above_min : kMaxMergeUnits;

  // Adding and subtracting 1.5·2²³ rounds a float of magnitude up to 2²² to the nearest integer,
  // because floats of that size are 1 apart. A call to nearbyint() would prevent vectorization.
  constexpr float kRoundingConstant = 0x1.8p23F;
  return (clamped + kRoundingConstant) - kRoundingConstant;
}

/// Merges a worker's new gradients for kTileSize weights, and rebuilds its private copy of them as
/// u = (kUnit·(S + cluster_lookahead·W) + lookahead·P)·inverse_scale.
///
///   S   `shared`: the gradient sums that all nodes have published, as multiples of kUnit
///   W   `unsent`: the sums that this node has yet to publish, also as multiples of kUnit
///   P   the worker's new gradients, which move into W here; `start` is u without them
///
/// The two look-aheads scale up W and P to approximate the concurrent updates of other workers. If
/// kHasOverlap is true, the look-aheads are reduced for features that are rare on the other nodes.
/// The reduction is folded into `inverse_scale`, so the SGD loop applies it at no extra cost.
///
/// To let the compiler vectorize the loop, the arrays of `tile` are also passed as separate
/// __restrict pointers, and no branch depends on the data.
template <bool kHasOverlap>
inline TileResult exchange_arrays(const TileExchange& tile, float* __restrict u,
                                  float* __restrict start, float* __restrict inverse_scale,
                                  const float* __restrict preconditioner,
                                  const float* __restrict rho,
                                  const std::int32_t* __restrict shared,
                                  const std::int32_t* __restrict unsent,
                                  std::int32_t* __restrict new_unsent,
                                  const float* __restrict overlap) {
  constexpr auto kUnit = static_cast<float>(kSumUnit);
  constexpr auto kInverseUnit = static_cast<float>(1.0 / kSumUnit);
  const float inverse_old_lookahead = 1.0F / tile.built_lookahead;
  const float lookahead = tile.lookahead;
  const float cluster_lookahead = tile.cluster_lookahead;
  const float own_share = 1.0F / tile.node_lookahead;

  std::int32_t changed_bits = 0;
  std::int32_t max_merged = 0;  // GCC would not vectorize the loop with a flag in its place.
  std::uint32_t overflow_bits = 0;
  for (std::uint32_t i = 0; i < kTileSize; ++i) {
    // Training has added (old look-ahead)·P·inverse_scale to u. Recover P, round it to a whole
    // number of units, and clamp it to ±kMaxMergeUnits.
    const float gradient = (u[i] - start[i]) / inverse_scale[i] * inverse_old_lookahead;
    const float units = round_to_merge(gradient * kInverseUnit);
    const auto merged = static_cast<std::int32_t>(units);
    changed_bits |= merged;
    max_merged = std::max(max_merged, std::abs(merged));

    // Add the units to W. Unsigned integers wrap, whereas a signed overflow would be undefined.
    const auto total_unsent =
        static_cast<std::uint32_t>(unsent[i]) + static_cast<std::uint32_t>(merged);
    new_unsent[i] = static_cast<std::int32_t>(total_unsent);

    // The top two bits of S + W differ if and only if that sum is outside [−2³⁰, 2³⁰).
    static_assert(SharedSums::kMaxSum == 1 << 30);
    const std::uint32_t sum = total_unsent + static_cast<std::uint32_t>(shared[i]);
    overflow_bits |= sum ^ (sum << 1U);

    // The feature's look-ahead is 1 + (s_cluster − 1)·overlap, which equals s_cluster·reduction.
    const float reduction = kHasOverlap ? overlap[i] + (1.0F - overlap[i]) * own_share : 1.0F;

    // Rebuild u with the weight's new step size. The rounding remainder stays in P.
    const float cluster_sum =
        kUnit * (static_cast<float>(shared[i]) +
                 reduction * cluster_lookahead * static_cast<float>(new_unsent[i]));
    const float new_inverse_scale = 1.0F / (1.0F + rho[i] * preconditioner[i]);
    inverse_scale[i] = reduction * new_inverse_scale;
    start[i] = cluster_sum * new_inverse_scale;
    u[i] = (cluster_sum + reduction * lookahead * (gradient - units * kUnit)) * new_inverse_scale;
  }

  return {.has_changed = changed_bits != 0,
          .has_more = max_merged == static_cast<std::int32_t>(kMaxMergeUnits),
          .has_overflowed = (overflow_bits >> 31U) != 0};
}

/// Implements Kernels::exchange_tile.
inline TileResult exchange_tile(const TileExchange& tile) {
  const auto exchange = tile.overlap != nullptr ? exchange_arrays<true> : exchange_arrays<false>;
  return exchange(tile, tile.u, tile.start, tile.inverse_scale, tile.preconditioner, tile.rho,
                  tile.shared, tile.unsent, tile.new_unsent, tile.overlap);
}

}  // namespace
}  // namespace hogwild::sgd
