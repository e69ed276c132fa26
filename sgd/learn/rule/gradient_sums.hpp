#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <memory>
#include <vector>

namespace hogwild::sgd {

/// The gradient sums of a SharedSums. Workers read them while the network thread adds to them.
struct GradientSums {
  /// Returns the version of `tile`, a group of kTileSize consecutive gradient sums. The version
  /// increases after each change to the tile. Sums that are read after this call are at least as
  /// recent as the returned version.
  [[nodiscard]] std::uint32_t version(std::uint32_t tile) const {
    return std::atomic_ref(versions[tile]).load(std::memory_order_acquire);
  }

  /// Padded to whole tiles. Workers must read them with TileAccess::load.
  std::vector<std::int32_t> sums;
  /// One counter per tile. Mutable because std::atomic_ref cannot refer to a const object.
  mutable std::vector<std::uint32_t> versions;
};

/// Holds the current GradientSums, which a snapshot may replace while workers still read them.
///
/// This does the job of an atomic shared_ptr, which libstdc++ and Boost both implement with a spin
/// lock. A reader increments the counter of the current entry, and then checks that the entry is
/// still current. The owner replaces the entry, and then checks its counter. All four accesses are
/// sequentially consistent, so either the reader starts over, or the owner keeps the entry's sums.
/// A late reader may touch the counter of any old entry, so entries are reused but never deleted.
///
/// Thread safety: any thread may call lease() and is_current(), which are lock-free. All other
/// calls must come from the owner's thread, which also frees the memory, so that no reader enters
/// the allocator.
class ReplaceableSums {
  struct Entry : GradientSums {
    mutable std::atomic<std::uint32_t> readers{0};
  };
  struct EndLease {
    void operator()(const Entry* entry) const { entry->readers.fetch_sub(1); }
  };

 public:
  /// A pointer that keeps the sums alive. It must not outlive the ReplaceableSums.
  using Lease = std::unique_ptr<const Entry, EndLease>;

  explicit ReplaceableSums(GradientSums sums) { replace(std::move(sums)); }

  /// Returns the current sums, for a reader on any thread.
  [[nodiscard]] Lease lease() const;
  [[nodiscard]] bool is_current(const GradientSums& sums) const { return current_.load() == &sums; }
  /// Returns the current sums, for the owner. Relaxed, because only the owner changes the pointer.
  [[nodiscard]] GradientSums& get() const { return *current_.load(std::memory_order_relaxed); }

  /// Makes `sums` current. The old sums are freed now, or by free_unused() if they have readers.
  void replace(GradientSums sums);
  /// Frees the replaced sums that have no readers any more.
  void free_unused();

 private:
  std::atomic<Entry*> current_{nullptr};
  std::list<Entry> used_;  ///< The replaced entries that may have readers, then the current entry.
  std::list<Entry> free_;
};

}  // namespace hogwild::sgd
