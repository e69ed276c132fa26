#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/rule/sums_layout.hpp"

namespace hogwild::sgd {

/// Accumulates the gradients that this node's workers have computed but the node has not yet
/// published (W in docs/internals/algorithm.md).
///
/// Workers add integers to it, and the network thread drains it to build the node's next deltas.
/// Every integer is drained exactly once, unless the node crashes first.
///
/// Thread safety: the gradient sums are divided into stripes, each guarded by its own mutex.
/// Counters and intercepts are relaxed atomics, because their additions are independent.
class PendingDelta {
 public:
  /// The number of gradient sums that one mutex guards: 16 KiB, half of an L1 cache.
  static constexpr std::uint32_t kStripeSize = 4096;
  /// The number of tiles (groups of kTileSize gradient sums) that one mutex guards.
  static constexpr std::uint32_t kTilesPerStripe = kStripeSize / kTileSize;

  /// Creates an all-zero accumulator for a state with the given `layout`.
  explicit PendingDelta(SumsLayout layout);

  [[nodiscard]] const SumsLayout& layout() const { return layout_; }
  /// Returns the number of stripes. A stripe is a range of gradient sums with its own lock.
  [[nodiscard]] std::uint32_t stripe_count() const { return stripe_count_; }
  /// Returns the index of the first gradient sum in `stripe`.
  [[nodiscard]] std::uint32_t stripe_begin(std::uint32_t stripe) const {
    return stripe * kStripeSize;
  }
  /// Returns the number of gradient sums in `stripe`. Only the last stripe may be short.
  [[nodiscard]] std::uint32_t stripe_size(std::uint32_t stripe) const;

  /// A lock on one stripe of the gradient sums. It converts to false if locking failed.
  using StripeLock = std::unique_lock<std::timed_mutex>;

  /// Tries to lock `stripe` without blocking. The returned lock converts to false if another thread
  /// holds the mutex.
  /// REQUIRES: the caller has not already locked `stripe`.
  [[nodiscard]] StripeLock try_lock_stripe(std::uint32_t stripe) {
    StripeLock lock(mutexes_[stripe], std::try_to_lock);
    if (lock) may_have_changed_[stripe].store(true, std::memory_order_relaxed);
    return lock;
  }
  /// Locks `stripe`, blocking until the lock is available.
  /// REQUIRES: the caller holds no stripe lock.
  [[nodiscard]] StripeLock lock_stripe(std::uint32_t stripe) {
    StripeLock lock(mutexes_[stripe]);
    may_have_changed_[stripe].store(true, std::memory_order_relaxed);
    return lock;
  }
  /// Returns the unpublished gradient sums of `stripe`.
  /// REQUIRES: the caller holds its lock.
  [[nodiscard]] std::span<std::int32_t> unsent(std::uint32_t stripe);

  /// Returns one change counter for each tile (kTileSize sums) of the locked range `stripe`.
  /// The caller must increment a tile's counter after adding to unsent(); otherwise the tile is not
  /// published.
  /// REQUIRES: the caller holds the stripe's lock.
  [[nodiscard]] std::span<std::uint32_t> versions(std::uint32_t stripe) {
    return std::span(version_).subspan(std::size_t{stripe} * kTilesPerStripe, kTilesPerStripe);
  }

  /// Adds `value` to a counter or intercept cell (see SumsLayout). Any thread may call it.
  void add_scalar(std::uint32_t cell, std::int64_t value) {
    merged_scalars_[cell].fetch_add(value, std::memory_order_relaxed);
  }
  /// Returns the unpublished part of a counter or intercept. Thread-safe, but may be stale.
  [[nodiscard]] std::int64_t unsent_scalar(std::uint32_t cell) const {
    return merged_scalars_[cell].load(std::memory_order_relaxed) -
           sent_scalars_[cell].load(std::memory_order_relaxed);
  }
  /// Returns the number of rows whose gradients the workers have merged. Any thread may call it.
  [[nodiscard]] std::uint64_t merged_updates() const {
    return static_cast<std::uint64_t>(
        merged_scalars_[SumsLayout::kUpdatesCell].load(std::memory_order_relaxed));
  }

  /// Drains all pending values, adds them to `shared`, and appends them to `out` in cell order.
  ///
  /// Reads only the tiles that have changed. If a stripe is locked, waits up to 1 ms for it, and
  /// defers the stripe to the next call if it is still locked. The wait matters for small data
  /// sets, where hundreds of epochs can pass between two calls. In that case, publishing the new
  /// counters without the matching sums would change the model. Network thread only.
  ///
  /// Stops early, at the end of a stripe, once the number of drained gradient sums reaches
  /// `max_sums`. The next call then processes only the remaining stripes.
  void collect(SharedSums& shared, std::vector<CellDelta>& out, std::size_t max_sums = SIZE_MAX);
  /// Returns true if the last collect() paused before reaching the last stripe. Network thread
  /// only.
  [[nodiscard]] bool is_partly_drained() const { return next_stripe_ > 0; }
  /// Drains all pending values and appends them to `out` in cell order. Unlike collect(), it leaves
  /// the shared sums unchanged, because a synchronous round must not change them before its commit.
  /// Network thread only.
  void take(std::vector<CellDelta>& out);
  /// Drains all pending values and adds them to `shared`. Unlike collect(), it does not build a
  /// list of deltas to send. This saves 16 bytes per cell on a node without peers. Network thread
  /// only.
  void publish_to(SharedSums& shared);

 private:
  template <class Consumer>
  void drain(const Consumer& consume, std::size_t max_sums = SIZE_MAX);
  template <class Consumer>
  void drain_scalars(const Consumer& consume);
  template <class Consumer>
  [[nodiscard]] std::size_t drain_stripe(std::uint32_t stripe, const Consumer& consume);
  [[nodiscard]] std::span<const CellDelta> take_tile(std::uint32_t tile);

  // Fixed after construction.
  SumsLayout layout_;
  std::uint32_t stripe_count_;
  // Each stripe of these vectors is guarded by its entry in mutexes_.
  std::vector<std::int32_t> unsent_;
  std::vector<std::uint32_t> version_;  ///< One change counter per tile.
  std::unique_ptr<std::timed_mutex[]> mutexes_;
  /// For each stripe, true if it may have changed. The flag is written under the stripe's lock, but
  /// a drain reads it without the lock. Relaxed ordering is sufficient, because a missed flag is
  /// seen by the next drain, and the last drain happens after the workers have exited.
  std::vector<std::atomic<bool>> may_have_changed_;
  // Written and read by any thread, with relaxed memory ordering.
  std::unique_ptr<std::atomic<std::int64_t>[]> merged_scalars_;
  // Written by the network thread and read by any thread, with relaxed memory ordering.
  std::unique_ptr<std::atomic<std::int64_t>[]> sent_scalars_;
  // Network thread only.
  std::uint32_t next_stripe_ = 0;                 ///< The stripe at which the next drain begins.
  std::vector<std::uint32_t> collected_version_;  ///< The values of version_ at the last drain.
  std::array<CellDelta, kTileSize> tile_deltas_;  ///< Output buffer for take_tile().
};

}  // namespace hogwild::sgd
