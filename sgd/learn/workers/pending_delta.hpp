#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/sums_layout.hpp"
#include "sgd/learn/workers/atomic_tiles.hpp"
#include "sgd/learn/workers/pending_scalars.hpp"

namespace hogwild::sgd {

/// Accumulates the gradients that this node's workers have computed but the node has not yet
/// published (W in docs/internals/algorithm.md).
///
/// Workers add integers to it, and the network thread drains it to build the node's next deltas.
/// Every integer is drained exactly once, unless the node crashes first. While collect() moves an
/// integer to the SharedSums, a worker sees it either here or there.
///
/// Thread safety: lock-free; see AtomicTiles and PendingScalars. Only the network thread may drain.
class PendingDelta {
 public:
  /// The number of gradient sums in a stripe, the unit in which exchanges and drains advance.
  static constexpr std::uint32_t kStripeSize = 4096;
  /// The number of tiles (groups of kTileSize gradient sums) in a stripe.
  static constexpr std::uint32_t kTilesPerStripe = kStripeSize / kTileSize;

  /// Creates an all-zero accumulator for a state with the given `layout`, and for `workers` worker
  /// threads. `access` is usually Kernels::tile_access.
  PendingDelta(SumsLayout layout, std::uint32_t workers, TileAccess access);

  [[nodiscard]] const SumsLayout& layout() const { return layout_; }
  /// Returns the number of stripes. Only the last stripe may be short.
  [[nodiscard]] std::uint32_t stripe_count() const {
    return static_cast<std::uint32_t>(may_have_changed_.size());
  }
  /// Returns the stripe at which `worker` should start to merge. The workers start at different
  /// stripes, so that they rarely change the same tile at the same time.
  [[nodiscard]] std::uint32_t first_stripe(std::uint32_t worker) const {
    return static_cast<std::uint32_t>(std::uint64_t{stripe_count()} * worker / worker_count_);
  }

  /// Returns the counters and intercepts.
  [[nodiscard]] PendingScalars& scalars() { return scalars_; }
  [[nodiscard]] const PendingScalars& scalars() const { return scalars_; }
  /// Returns the number of rows whose gradients the workers have merged. Any thread may call it.
  [[nodiscard]] std::uint64_t merged_updates() const {
    return static_cast<std::uint64_t>(scalars_.merged(SumsLayout::kUpdatesCell));
  }
  /// Returns the number of merged rows that have not been drained. Network thread only.
  [[nodiscard]] std::uint64_t unsent_updates() const {
    return static_cast<std::uint64_t>(scalars_.unsent(SumsLayout::kUpdatesCell));
  }

  /// Returns the unpublished gradient sums. Their base is the array of the shared sums.
  [[nodiscard]] const AtomicTiles& tiles() const { return tiles_; }
  /// Merges the gradients of `worker` into `tile`, so that the next drain publishes them. See
  /// AtomicTiles::update() for the arguments and the result.
  std::uint32_t merge(std::uint32_t worker, std::uint32_t tile, const AtomicTiles::Copy& before,
                      const AtomicTiles::Tile& after);

  /// Drains all pending values, adds them to `shared`, and appends them to `out` in cell order.
  /// Reads only the tiles that have changed.
  ///
  /// Stops early, at the end of a stripe, once the number of drained gradient sums reaches
  /// `max_sums`. The next call then processes only the remaining stripes.
  void collect(SharedSums& shared, std::vector<CellDelta>& out, std::size_t max_sums = SIZE_MAX) {
    drain(&shared, &out, max_sums);
  }
  /// Returns true if the last collect() paused before reaching the last stripe.
  [[nodiscard]] bool is_partly_drained() const { return next_stripe_ > 0; }
  /// Drains all pending values and appends them to `out` in cell order. Unlike collect(), it leaves
  /// the shared sums unchanged, because a synchronous round must not change them before its commit.
  void take(std::vector<CellDelta>& out) { drain(nullptr, &out, SIZE_MAX); }
  /// Drains all pending values and adds them to `shared`. Unlike collect(), it does not build a
  /// list of deltas to send. This saves 16 bytes per cell on a node without peers.
  void publish_to(SharedSums& shared) { drain(&shared, nullptr, SIZE_MAX); }

 private:
  void drain(SharedSums* shared, std::vector<CellDelta>* out, std::size_t max_sums);
  [[nodiscard]] std::span<const CellDelta> drain_tile(std::uint32_t tile, SharedSums* shared);

  SumsLayout layout_;
  std::uint32_t worker_count_;  ///< Also the network thread's index as a writer of `tiles_`.
  PendingScalars scalars_;
  AtomicTiles tiles_;
  /// For each stripe, true if it may have changed. A worker updates a tile and then tests the flag,
  /// and a drain clears the flag and then reads the tiles. All four accesses are sequentially
  /// consistent, so either the drain sees the update, or the worker sets the flag again.
  std::vector<std::atomic<bool>> may_have_changed_;
  // Network thread only.
  std::uint32_t next_stripe_ = 0;                 ///< The stripe at which the next drain begins.
  std::vector<std::uint32_t> drained_version_;    ///< Each tile's latest version that a drain saw.
  std::array<CellDelta, kTileSize> tile_deltas_;  ///< Output buffer for drain_tile().
};

}  // namespace hogwild::sgd
