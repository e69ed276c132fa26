#pragma once

#include <atomic>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/learn/rule/shared_sums.hpp"

namespace hogwild::sgd {

/// The counters and intercepts (see SumsLayout) that a node's workers have computed, but that the
/// node has not yet published.
///
/// Publishing a value takes two stores, one here and one in the SharedSums. Readers must see both
/// or neither, and must not wait for the publisher. So the publisher first saves the old state, and
/// makes a sequence number odd, which directs readers to the saved state. A reader starts over if
/// the number has changed meanwhile. As in atomic_tiles.hpp, the cells are stored with release
/// ordering and loaded with acquire ordering, so a reader that sees a new value also sees the new
/// sequence number.
///
/// Thread safety: lock-free. Only the network thread may call drain().
class PendingScalars {
 public:
  /// The published and the unpublished part of a cell.
  struct Parts {
    std::int64_t shared;  ///< The part in the SharedSums.
    std::int64_t unsent;
  };

  /// Creates `count` cells with the value 0.
  explicit PendingScalars(std::uint32_t count) : merged_(count), sent_(count), saved_(count) {}

  /// Adds `value` to `cell`. Relaxed, because additions commute and publish no other data.
  void add(std::uint32_t cell, std::int64_t value) {
    merged_[cell].fetch_add(value, std::memory_order_relaxed);
  }
  /// Returns the total of all additions to `cell`, including the drained ones. It may be stale.
  [[nodiscard]] std::int64_t merged(std::uint32_t cell) const {
    return merged_[cell].load(std::memory_order_relaxed);
  }
  /// Returns the part of `cell` that has not been drained. Network thread only.
  [[nodiscard]] std::int64_t unsent(std::uint32_t cell) const {
    return merged(cell) - sent_[cell].load(std::memory_order_relaxed);
  }
  /// Returns the parts of `cell`, such that each addition is in at most one of them. An addition
  /// that happened before this call is in exactly one.
  [[nodiscard]] Parts read(std::uint32_t cell, const SharedSums& shared) const;

  /// Returns the unsent values that are not 0, and marks them as sent. Also adds them to `shared`,
  /// unless that is null. The result is valid until the next call.
  std::span<const CellDelta> drain(SharedSums* shared);

 private:
  /// The state of a cell before the drain that is under way.
  struct Saved {
    std::atomic<std::int64_t> shared;
    std::atomic<std::int64_t> sent;
  };

  std::vector<std::atomic<std::int64_t>> merged_;
  // Written by the network thread, with release ordering.
  std::vector<std::atomic<std::int64_t>> sent_;
  std::vector<Saved> saved_;
  std::atomic<std::uint64_t> sequence_{0};  ///< Odd while a drain changes the cells.
  // Network thread only.
  std::vector<CellDelta> deltas_;
};

}  // namespace hogwild::sgd
