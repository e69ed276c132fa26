#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "sgd/base/array.hpp"
#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/update_rule.hpp"
#include "sgd/learn/workers/pending_delta.hpp"

namespace hogwild::sgd {

/// The factors used by LocalModel::exchange() to rebuild a worker's private model for the next
/// window of rows (docs/internals/algorithm.md, "The worker").
struct ExchangeFactors {
  /// The worker's look-ahead s (see worker.hpp), which multiplies its unmerged gradients.
  float lookahead = 1.0F;
  /// The node's look-ahead s_cluster. The node's unpublished gradients are multiplied by it to
  /// approximate the updates from the rest of the cluster. It is 0 in synchronous rounds.
  float cluster_lookahead = 1.0F;
  /// Same as `cluster_lookahead`, except that it is not set to 0 in synchronous rounds.
  float node_lookahead = 1.0F;
  /// The factor ρ for each output, √(squared-gradient sum + 1)/UpdateRule::denominator().
  /// Larger values reduce the step size of frequent features.
  std::vector<float> rho;
};

/// The range of rare weights that a single exchange processes in a wide model (see LocalModel). The
/// default range contains all rare weights.
///
/// Both fields are expressed as fractions of the number of rare weights. A slice wraps around from
/// the last rare weight to the first, so consecutive slices sweep over the model repeatedly.
struct RareSlice {
  /// The start of the slice. It is never negative, and its integer part is the number of completed
  /// sweeps.
  double start = 0.0;
  double size = 1.0;

  [[nodiscard]] bool is_whole() const { return size >= 1.0; }
  [[nodiscard]] double end() const { return start + size; }
};

/// One worker's private floating-point copy of the model, on which it trains without locks.
///
/// The kernels write gradients into the copy through view(). exchange() moves these gradients, as
/// integers, into the node's PendingDelta, and rebuilds the copy from the SharedSums. Rounding
/// remainders stay in the copy, so no gradient is lost.
///
/// The first 2¹⁷ weights belong to the most frequent features, and take part in every exchange. A
/// model with more weights is called *wide*, and the additional weights are called *rare*. An
/// exchange processes only a RareSlice of the rare weights. It skips a tile if the tile is
/// unchanged and its step sizes are still accurate to within 2 %.
///
/// Thread safety: only the owning worker may use this object. Memory: 12 bytes per weight.
class LocalModel {
 public:
  /// Allocates the model of the worker with the index `worker`. It is initialized by the first call
  /// to exchange(). `rule`, `kernels` and `overlap` must outlive this object. See WorkerContext for
  /// the meaning of `overlap`.
  LocalModel(std::uint32_t worker, const UpdateRule& rule, SumsLayout layout,
             const Kernels& kernels, std::span<const float> overlap = {});

  /// Returns the arrays that Kernels::train_window updates. REQUIRES: exchange() has been called.
  [[nodiscard]] LocalModelView view() {
    return {u_.data(), inverse_scale_.data(), is_wide_ ? is_dirty_.data() : nullptr,
            &rule_.pattern};
  }

  /// Moves the worker's new gradients into `pending`, the node's unpublished sums. Then rebuilds
  /// the model from `pending` and `shared`, using `factors`. Lock-free.
  ///
  /// Visits the weights of the frequent features, and then those in `slice`. The first call visits
  /// all weights. If a look-ahead in `factors` has changed, the call takes O(weights) time
  /// regardless of `slice`.
  void exchange(PendingDelta& pending, const SharedSums& shared, const ExchangeFactors& factors,
                RareSlice slice);

  /// Returns true if the model has rare weights.
  [[nodiscard]] bool is_wide() const { return is_wide_; }
  /// Returns true if the last exchange() may have left gradients in this copy. That happens if the
  /// exchange processed only some of the rare weights, or found a value
  /// too large to merge in one step.
  [[nodiscard]] bool has_unmerged() const { return has_unmerged_; }
  /// Returns true if an exchange has found a sum outside ±SharedSums::kMaxSum. Training must stop.
  [[nodiscard]] bool has_overflowed() const { return has_overflowed_; }

 private:
  /// The inputs from which a tile was last built.
  struct TileState {
    std::uint32_t pending_version = 0;
    std::uint32_t shared_version = 0;
    float drift = 0.0F;  ///< The value of FactorTracker::drift when the tile was built.
    /// The largest preconditioner value in the tile. It never changes.
    float max_preconditioner = 0.0F;
  };

  /// Tracks the current factors, and how far they have drifted over all exchanges.
  struct FactorTracker {
    ExchangeFactors factors;
    float built_lookahead = 1.0F;  ///< The look-ahead of the previous window.
    bool must_rebuild = true;      ///< True if the new factors invalidate every tile.
    float drift = 0.0F;            ///< The sum over all exchanges of max |ln(ρ / previous ρ)|.
    float max_rho = 0.0F;          ///< The maximum of ρ over the outputs.

    void advance(const ExchangeFactors& next);
    [[nodiscard]] bool is_stale(const TileState& state) const;
  };

  /// Initializes the arrays. Called by the first exchange, so that the workers initialize their
  /// models in parallel.
  void initialize();
  void exchange_stripe(std::uint32_t stripe, PendingDelta& pending, const GradientSums& shared);
  [[nodiscard]] TileResult rebuild(std::uint32_t tile, const AtomicTiles::Copy& sums,
                                   AtomicTiles::Tile& new_unsent);
  /// Expands the per-feature array `by_feature` to one value per weight, for the kTileSize weights
  /// starting at `begin`. The result may point into `buffer`.
  [[nodiscard]] const float* expand_to_tile(std::span<const float> by_feature, std::uint32_t begin,
                                            std::span<float> buffer) const;
  /// Returns the ρ of each of the kTileSize weights starting at `begin`.
  [[nodiscard]] const float* gather_rho(std::uint32_t begin);
  void rescale_stripe(std::uint32_t stripe);

  // Fixed after construction.
  std::uint32_t worker_;
  const UpdateRule& rule_;
  SumsLayout layout_;
  const Kernels& kernels_;
  std::span<const float> overlap_;
  /// True if the model has more than 2¹⁷ weights. In that case, only changed tiles are merged.
  bool is_wide_;
  // These arrays have one entry per weight.
  Array<float> u_;
  Array<float> u_start_;  ///< The values of u, excluding the worker's unmerged gradients.
  /// The step size factor im = 1/(1 + ρ·sv) of each weight, reduced according to
  /// TileExchange::overlap.
  Array<float> inverse_scale_;
  // One entry per tile.
  std::vector<std::uint8_t> is_dirty_;
  std::vector<TileState> tiles_;
  // Updated by each exchange.
  FactorTracker tracker_;
  bool has_unmerged_ = false;
  bool has_overflowed_ = false;
  /// The per-output ρ values, repeated so that the values for any tile of a full pattern are
  /// contiguous.
  std::vector<float> repeated_rho_;
  // The buffers for gather_rho() and expand_to_tile().
  std::vector<float> tile_rho_;
  std::vector<float> tile_preconditioner_;
  std::vector<float> tile_overlap_;
};

}  // namespace hogwild::sgd
