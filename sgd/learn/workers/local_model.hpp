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

/// The factors with which LocalModel::exchange() rebuilds a worker's private model for the rows
/// that it trains on next (docs/internals/algorithm.md, "The worker").
struct ExchangeFactors {
  /// The worker's look-ahead s (see worker.hpp), which multiplies its unmerged gradients.
  float lookahead = 1.0F;
  /// The node's look-ahead s_cluster, which multiplies the node's unpublished gradients to stand in
  /// for the rest of the cluster. It is 0 in synchronous rounds.
  float cluster_lookahead = 1.0F;
  float node_lookahead = 1.0F;  ///< The value of s_cluster, also in synchronous rounds.
  /// For each output, √(squared-gradient sum + 1)/UpdateRule::denominator(). Larger values shorten
  /// the steps of frequent features.
  std::vector<float> rho;
};

/// The part of a wide model's rare weights that one exchange covers, by default all of them.
///
/// Both fields are fractions of the rare weights. A slice that passes the last rare weight
/// continues with the first, so consecutive slices sweep over the model again and again.
struct RareSlice {
  double start = 0.0;  ///< Not negative. Its whole part counts the completed sweeps.
  double size = 1.0;

  [[nodiscard]] bool is_whole() const { return size >= 1.0; }
  [[nodiscard]] double end() const { return start + size; }
};

/// Selects whether a worker that merges its gradients skips or waits for a range of the
/// PendingDelta that another thread has locked.
enum class WhenBusy : std::uint8_t { kSkip, kWait };

/// One worker's private floating-point copy of the model, on which it trains without locks.
///
/// The kernels write gradients into the copy through view(). exchange() moves these gradients, as
/// integers, into the node's PendingDelta, and rebuilds the copy from the SharedSums. Rounding
/// remainders stay in the copy, so no gradient is lost.
///
/// The first 2¹⁷ weights belong to the most frequent features, and take part in every exchange. A
/// model with further weights is *wide*, and these weights are *rare*. An exchange covers only a
/// RareSlice of them, and skips each tile that is unchanged and whose step scale is within 2 %.
///
/// Thread safety: only its worker may use it. Memory: 12 bytes per feature and output.
class LocalModel {
 public:
  /// Allocates the model, which the first exchange() fills. `rule`, `kernels` and `overlap` must
  /// outlive it. See WorkerContext for `overlap`.
  LocalModel(const UpdateRule& rule, SumsLayout layout, const Kernels& kernels,
             std::span<const float> overlap = {});

  /// Returns the arrays that Kernels::train_window updates. REQUIRES: exchange() has been called.
  [[nodiscard]] LocalModelView view() {
    return {u_.data(), inverse_scale_.data(), is_wide_ ? is_dirty_.data() : nullptr};
  }

  /// Moves the worker's new gradients into `pending`, the node's unpublished sums. Then rebuilds
  /// the model with `factors` from these and from `shared`, the replicated sums of all nodes.
  /// Returns the number of stripes (separately locked ranges of `pending`) that it skipped.
  ///
  /// It visits the stripes of the frequent features cyclically from `first_stripe`, and then those
  /// of `slice`. The first call visits all stripes. `when_busy` says whether to skip a locked one.
  /// If a look-ahead in `factors` has changed, the call takes O(weights) time for any `slice`.
  std::uint32_t exchange(PendingDelta& pending, const SharedSums& shared,
                         const ExchangeFactors& factors, RareSlice slice,
                         std::uint32_t first_stripe, WhenBusy when_busy = WhenBusy::kSkip);

  /// Returns true if the model has rare weights.
  [[nodiscard]] bool is_wide() const { return is_wide_; }
  /// Returns true if the last exchange() may have left gradients in this copy, because it covered
  /// only some rare weights, skipped a locked range,
  /// or met a value that was too large to merge at once.
  [[nodiscard]] bool has_unmerged() const { return has_unmerged_; }
  /// Returns true if an exchange has found a sum outside ±SharedSums::kMaxSum. Training must stop.
  [[nodiscard]] bool has_overflowed() const { return has_overflowed_; }

 private:
  /// The inputs from which a tile was last built.
  struct TileState {
    std::uint32_t pending_version = 0;
    std::uint32_t shared_version = 0;
    float drift = 0.0F;               ///< FactorTracker::drift at that time.
    float max_preconditioner = 0.0F;  ///< The maximum over the tile's features; constant.
  };

  /// Tracks the current factors, and how far they have drifted over all exchanges.
  struct FactorTracker {
    ExchangeFactors factors;
    float built_lookahead = 1.0F;  ///< The look-ahead of the previous window.
    bool must_rebuild = true;      ///< True if the change of factors invalidates every tile.
    float drift = 0.0F;            ///< The sum over all exchanges of max |ln(ρ / previous ρ)|.
    float max_rho = 0.0F;          ///< The maximum of ρ over the outputs.

    void advance(const ExchangeFactors& next);
    [[nodiscard]] bool is_stale(const TileState& state) const;
  };

  /// Fills the arrays. It runs in the first exchange, so that the workers do this in parallel.
  void initialize();
  void exchange_stripe(std::uint32_t stripe, PendingDelta& pending, const GradientSums& shared);
  [[nodiscard]] TileResult rebuild(std::uint32_t tile, PendingDelta& pending, std::uint32_t stripe,
                                   const GradientSums& shared);
  /// Returns the value in `by_feature` for each of the kTileSize positions from `begin`. The result
  /// may point into `buffer`.
  [[nodiscard]] const float* expand_to_tile(std::span<const float> by_feature, std::uint32_t begin,
                                            std::span<float> buffer) const;
  void rescale_stripe(std::uint32_t stripe, const PendingDelta& pending);

  // Fixed after construction.
  const UpdateRule& rule_;
  SumsLayout layout_;
  const Kernels& kernels_;
  std::span<const float> overlap_;
  bool is_wide_;  ///< True above 2¹⁷ weights. Changed tiles are then tracked, to merge only those.
  // One entry per position.
  Array<float> u_;
  Array<float> u_start_;        ///< u without the worker's unmerged gradients.
  Array<float> inverse_scale_;  ///< im = 1/(1 + ρ·sv), reduced by TileExchange::overlap.
  // One entry per tile.
  std::vector<std::uint8_t> is_dirty_;
  std::vector<TileState> tiles_;
  // Updated by each exchange.
  FactorTracker tracker_;
  bool has_unmerged_ = false;
  bool has_overflowed_ = false;
  /// The outputs' ρ, repeated so that each tile is a slice.
  std::vector<float> repeated_rho_;
  // The buffers for expand_to_tile().
  std::vector<float> tile_preconditioner_;
  std::vector<float> tile_overlap_;
};

}  // namespace hogwild::sgd
