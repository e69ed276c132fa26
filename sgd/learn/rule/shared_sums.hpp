#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "sgd/base/mix64.hpp"
#include "sgd/learn/rule/gradient_sums.hpp"
#include "sgd/learn/rule/sums_layout.hpp"

namespace hogwild::sgd {

/// An integer to add to one cell of the replicated state. SumsLayout defines the cell numbers.
struct CellDelta {
  std::uint32_t cell = 0;
  std::int64_t value = 0;

  friend bool operator==(const CellDelta&, const CellDelta&) = default;
};

/// A copy of all cells of SharedSums at one point in time.
struct SumsSnapshot {
  std::vector<std::int64_t> scalars;  ///< Counters and intercepts, indexed by cell.
  std::vector<std::int32_t> sums;     ///< Gradient sums, indexed by feature·outputs + output.

  /// Returns the number of training rows that the snapshot includes.
  [[nodiscard]] std::uint64_t updates() const { return static_cast<std::uint64_t>(scalars[0]); }
};

/// Returns the pseudo-random multiplier of `cell` in the digest (checksum) of SharedSums. It is
/// odd, so any change to a single cell changes the digest.
[[nodiscard]] constexpr std::uint64_t digest_weight(std::uint32_t cell) { return mix64(cell) | 1U; }
/// Returns the checksum of `snapshot`, which equals SharedSums::digest() for the same cell values.
[[nodiscard]] std::uint64_t compute_digest(const SumsSnapshot& snapshot);

/// Holds the replicated state of a run: integer gradient sums, intercepts and counters.
///
/// Integer addition is commutative, so nodes that have applied the same deltas hold the same cells
/// and the same digest, regardless of the order in which the deltas arrived. compute_weights()
/// derives the model from the cells.
///
/// Thread safety: only the network thread may modify the sums or read the digest. Any thread may
/// call scalar(), updates(), gradient_sums() and has_replaced(), which are lock-free. The result
/// may be stale, which has the same effect as a delayed message. Cells are stored with release
/// ordering and loaded with acquire ordering, so that a PendingDelta can detect a drain that
/// overlaps with a read. Source: dual averaging for sparse data (Duchi, Jordan and McMahan 2013).
class SharedSums {
 public:
  /// The maximum magnitude of a gradient sum. A run stops if a sum exceeds this limit, well before
  /// the sum would wrap around.
  static constexpr std::int32_t kMaxSum = 1 << 30;

  /// Creates a state in which all cells are 0.
  explicit SharedSums(SumsLayout layout);

  [[nodiscard]] const SumsLayout& layout() const { return layout_; }

  /// Adds `delta` to its cell and updates the digest. REQUIRES: delta.cell < layout().cell_count().
  void add(CellDelta delta) { add(std::span(&delta, 1)); }

  /// Adds each of `deltas` to its cell and updates the digest. This is fastest if the deltas are
  /// sorted by cell.
  /// REQUIRES: every cell is below layout().cell_count().
  void add(std::span<const CellDelta> deltas);

  /// Returns a counter or intercept, which may be stale. REQUIRES: cell < layout().scalar_count().
  [[nodiscard]] std::int64_t scalar(std::uint32_t cell) const {
    return std::atomic_ref(scalars_[cell]).load(std::memory_order_acquire);
  }
  /// Returns the gradient sum at `index` = feature·outputs + output, in units of kSumUnit.
  /// Network thread only. REQUIRES: index < layout().sum_count().
  [[nodiscard]] std::int32_t sum(std::uint32_t index) const { return gradients_.get().sums[index]; }
  /// Returns the kTileSize gradient sums of `tile`. Network thread only.
  [[nodiscard]] const std::int32_t* tile_sums(std::uint32_t tile) const {
    return &gradients_.get().sums[std::size_t{tile} * kTileSize];
  }
  /// Returns the number of training rows that the sums include, from all nodes. It may be stale.
  [[nodiscard]] std::uint64_t updates() const {
    return static_cast<std::uint64_t>(scalar(SumsLayout::kUpdatesCell));
  }
  /// Returns the current gradient sums, for a worker to read during one exchange.
  [[nodiscard]] ReplaceableSums::Lease gradient_sums() const { return gradients_.lease(); }
  /// Returns true if install() has replaced `sums`, which are a result of gradient_sums().
  [[nodiscard]] bool has_replaced(const GradientSums& sums) const {
    return !gradients_.is_current(sums);
  }

  /// Returns a checksum of all cells, Σ digest_weight(cell)·value mod 2⁶⁴. It is linear, so it does
  /// not depend on the order of additions. Network thread only.
  [[nodiscard]] std::uint64_t digest() const { return digest_; }
  /// Returns the index of the sum that most recently exceeded ±kMaxSum, or -1 if none has. Network
  /// thread only.
  [[nodiscard]] std::int64_t overflowed_index() const { return overflowed_index_; }
  /// Returns true if SGD must stop because, in a long run, a sum has grown beyond half of kMaxSum.
  /// This is not an error: with a fixed penalty, a sum grows in proportion to the number of updates
  /// even though its weight stays the same. The remaining half is headroom for updates that are
  /// still in flight. Network thread only.
  [[nodiscard]] bool is_full() const {
    // A row adds up to about 2⁶ units, or somewhat more with a large sample weight. A sum that
    // grows 64 times as fast indicates divergence. In that case, the sums are not reported as full,
    // and the run continues until they overflow.
    constexpr std::uint64_t kMinUpdates = kMaxSum / 2 >> 12U;
    return has_large_sum_ && updates() >= kMinUpdates;
  }

  /// Returns a copy of the counters and intercepts. Network thread only.
  [[nodiscard]] std::vector<std::int64_t> copy_scalars() const { return scalars_; }
  /// Returns a copy of all cells. Network thread only.
  [[nodiscard]] SumsSnapshot snapshot() const {
    const std::int32_t* const sums = gradients_.get().sums.data();
    return {scalars_, {sums, sums + layout_.sum_count()}};
  }
  /// An incremental version of snapshot(). Each call copies about `max_bytes` bytes, and returns
  /// nullopt until the copy is complete. Deltas that are added between calls are also applied to
  /// the partial copy, so the result matches the cells at the time of the last call. Network thread
  /// only.
  [[nodiscard]] std::optional<SumsSnapshot> try_snapshot(std::size_t max_bytes);
  /// Replaces all cells with `snapshot`. The gradient sums are moved rather than copied if their
  /// vector has a capacity of SumsLayout::padded_sum_count(). Network thread only.
  /// REQUIRES: `snapshot` has the sizes of layout(), and `digest` is compute_digest(snapshot).
  void install(SumsSnapshot snapshot, std::uint64_t digest);

 private:
  // Fixed after construction.
  SumsLayout layout_;
  // Written by the network thread and read by any thread. The scalars are mutable because
  // std::atomic_ref cannot refer to a const object before C++26.
  mutable std::vector<std::int64_t> scalars_;
  ReplaceableSums gradients_;
  // Network thread only.
  std::uint64_t digest_ = 0;
  std::uint32_t last_version_ = 0;  ///< The version of the most recently changed tiles.
  std::int64_t overflowed_index_ = -1;
  bool has_large_sum_ = false;
  std::vector<std::int32_t> partial_copy_;  ///< The sums copied by try_snapshot() so far.
};

}  // namespace hogwild::sgd
