#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "sgd/learn/published_sums.hpp"
#include "sgd/learn/sums_layout.hpp"

namespace hogwild::sgd {

/// What this node's workers learned and the node has not published yet (W).
///
/// Workers merge integers into W stripe by stripe; the network thread takes what is there as the
/// node's next deltas. What a crash loses is exactly W.
/// Threads: a stripe of W is touched only by the thread that has claimed it; workers pass over a
/// busy one. Scalars: add_scalar() from any thread, relaxed, since they are sums of independent
/// additions.
/// Invariant: Σ of everything collect() ever returned + W = everything that was merged.
class PendingDelta {
 public:
  static constexpr std::uint32_t kStripeSize = 4096;  ///< positions a claim covers: 16 KiB, half an L1
  static constexpr std::uint32_t kTilesPerStripe = kStripeSize / kTileSize;

  explicit PendingDelta(SumsLayout layout);

  [[nodiscard]] const SumsLayout& layout() const { return layout_; }
  [[nodiscard]] std::uint32_t stripe_count() const { return stripe_count_; }
  /// First position of a stripe of sums, and how many it has.
  [[nodiscard]] std::uint32_t stripe_begin(std::uint32_t stripe) const { return stripe * kStripeSize; }
  [[nodiscard]] std::uint32_t stripe_size(std::uint32_t stripe) const;

  /// The right to touch one stripe; false where another thread has it.
  using StripeLock = std::unique_lock<std::timed_mutex>;

  /// Claims a stripe unless another thread has it. REQUIRES: the caller has not.
  [[nodiscard]] StripeLock try_lock_stripe(std::uint32_t stripe) {
    return {mutexes_[stripe], std::try_to_lock};
  }
  /// Waits for a busy stripe. REQUIRES: the caller has no claim.
  [[nodiscard]] StripeLock lock_stripe(std::uint32_t stripe) { return StripeLock(mutexes_[stripe]); }
  /// W of a claimed stripe. REQUIRES: the caller holds its claim.
  [[nodiscard]] std::span<std::int32_t> unsent(std::uint32_t stripe);

  /// Change counters of the blocks of a claimed stripe. Increase them after adding to unsent().
  /// REQUIRES: the caller holds the stripe's claim.
  [[nodiscard]] std::span<std::uint32_t> versions(std::uint32_t stripe) {
    return std::span(version_).subspan(std::size_t{stripe} * kTilesPerStripe, kTilesPerStripe);
  }

  /// Adds to a counter or intercept. Any thread.
  void add_scalar(std::uint32_t cell, std::int64_t value) {
    merged_scalars_[cell].fetch_add(value, std::memory_order_relaxed);
  }
  /// What of a counter or intercept is merged here but not published. Any thread, perhaps stale.
  [[nodiscard]] std::int64_t unsent_scalar(std::uint32_t cell) const {
    return merged_scalars_[cell].load(std::memory_order_relaxed) -
           sent_scalars_[cell].load(std::memory_order_relaxed);
  }
  /// Examples that this node has merged since it started. Any thread.
  [[nodiscard]] std::uint64_t merged_updates() const {
    return static_cast<std::uint64_t>(
        merged_scalars_[SumsLayout::kUpdatesCell].load(std::memory_order_relaxed));
  }

  /// Takes what is new since the last call: adds it to `published` and appends it to `out`,
  /// ascending by cell. A busy stripe is waited for up to a millisecond, else left for the next
  /// call: small data are trained on hundreds of times between two calls, and sums that old beside
  /// new counters are another model. Network thread only. Cost: one pass over the blocks that have
  /// new work.
  void collect(SharedSums& shared, std::vector<CellDelta>& out);
  /// As collect(), but without adding to `published`. That happens when the round is committed.
  void take(std::vector<CellDelta>& out);
  /// As collect(), for a node without peers: nothing is listed, which is 16 bytes a cell.
  void publish_to(SharedSums& shared);

  /// Forgets all work, as in a new process. REQUIRES: no worker is running.
  void reset();

 private:
  template <class Consumer>
  void drain(const Consumer& consume);
  [[nodiscard]] std::span<const CellDelta> take_tile(std::uint32_t tile);

  // Fixed after construction.
  SumsLayout layout_;
  std::uint32_t stripe_count_;
  // A stripe at a time, by its claimer.
  std::vector<std::int32_t> unsent_;
  std::vector<std::uint32_t> version_;  ///< one per block
  std::unique_ptr<std::timed_mutex[]> mutexes_;
  // Any thread, relaxed.
  std::unique_ptr<std::atomic<std::int64_t>[]> merged_scalars_;
  // Written by the network thread, read by any, relaxed.
  std::unique_ptr<std::atomic<std::int64_t>[]> sent_scalars_;
  // Network thread only.
  std::vector<std::uint32_t> collected_version_;  ///< of version_ at the last collect()
  std::array<CellDelta, kTileSize> tile_deltas_;           ///< of a block
};

}  // namespace hogwild::sgd
