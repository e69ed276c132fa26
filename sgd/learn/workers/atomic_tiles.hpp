#pragma once

// AtomicTiles is an array of integer tiles that several threads change without locks. A tile is too
// large for an atomic instruction, and one atomic addition per integer costs up to seven times as
// much as a plain one. So a thread changes a private copy, and publishes it with one
// compare-and-swap. This is the small-object protocol of Herlihy, "A methodology for implementing
// highly concurrent data objects" (1993).
//
// The protocol
//
// The values of each tile are stored in a *slot*, and each writer owns one spare slot. The *head*
// of a tile is an atomic word with the tile's slot, its version, and a flag.
//
//   read()      loads the head, copies the slot, and starts over if the head has changed meanwhile.
//   update()    fills the writer's spare slot, and swaps it for the tile's slot with a
//               compare-and-swap on the head. If that fails, it reads the tile again, applies the
//               same difference to the new copy, and retries.
//   transfer()  moves the values of a tile into the *base*, an array outside of this class. It
//               saves a backup of the base, sets the flag, lets the caller add the values to the
//               base, and then subtracts them from the tile with an update that clears the flag.
//               While the flag is set, read() copies the backup instead of the base.
//
// A thread repeats a step only because another thread has changed the head, and so has made
// progress. A paused thread holds nothing but its own spare slot.
//
// Invariants
//
//   1. Each slot belongs to exactly one tile or one writer, and only a spare slot is written.
//   2. A head never returns to an earlier value: the flag is cleared only with a new version.
//   3. At most one tile is flagged, and the backup is not written while a tile is flagged.
//   4. A transfer does not change the total of the values and the base that read() returns.
//
// Memory order
//
// A slow reader may still be copying a slot, the backup or the base after an update or a transfer
// has begun to overwrite it. Each such write follows a change of the head that the reader has
// loaded, so the reader only has to notice that change. Therefore every integer is stored with
// release ordering and loaded with acquire ordering: if the reader has seen even one new integer,
// the change of the head happens before its second load of the head. See Boehm, "Can seqlocks get
// along with programming language memory models?" (2012). Two fences would do the same, but
// ThreadSanitizer does not model fences.
//
// A change of a head must release the values that it publishes. It must also acquire the slot that
// it takes over, so that the new owner's writes follow the previous owner's. The heads are in fact
// sequentially consistent, which needs no other instructions on x86-64 and ARMv8.0, and lets a
// caller pair them with a flag of its own.
//
// Version wrap-around
//
// Versions have 32 bits and are only compared for equality, so their wrap-around breaks nothing
// but invariant 2. To be deceived, a thread would have to pause between two accesses to a head
// while that one tile is updated an exact multiple of 2³² times, and ends up in the same slot. That
// takes over an hour at a million updates per second, and only one in 2³² pauses that long would
// match. The same odds apply to a caller that skips a tile because version() seems unchanged.

#include <array>
#include <atomic>
#include <cstdint>
#include <vector>

#include "sgd/base/array.hpp"
#include "sgd/learn/rule/sums_layout.hpp"

namespace hogwild::sgd {

/// An array of tiles, each with kTileSize integers that are read and updated atomically as a whole.
/// The integers start at 0, and wrap around on overflow.
///
/// Thread safety: lock-free. Any thread may call version() and read(). A `writer` index may be used
/// by only one thread at a time, and only one thread may call transfer().
/// Memory: 8 bytes per tile, in addition to the integers.
class AtomicTiles {
 public:
  struct alignas(64) Tile : std::array<std::int32_t, kTileSize> {};

  /// From the highest bit to the lowest: the version (32 bits), the flag, and the slot (31 bits).
  using Head = std::uint64_t;

  /// The values of a tile at one moment. The base includes the transfers until then, and no others.
  struct Copy {
    Tile values;
    Tile base;  ///< Uninitialized unless read() was given a base.
    Head head;

    [[nodiscard]] std::uint32_t version() const { return get_version(head); }
  };

  /// Creates `tile_count` tiles for the writers 0 to `writer_count` − 1. All shared integers are
  /// copied with `access`. REQUIRES: tile_count + writer_count < 2³¹.
  AtomicTiles(std::uint32_t tile_count, std::uint32_t writer_count, TileAccess access);

  /// Returns a number that changes with each update of `tile`. It starts at 0.
  [[nodiscard]] std::uint32_t version(std::uint32_t tile) const {
    return get_version(heads_[tile].load());
  }

  /// Copies `tile`, and also the kTileSize integers at `base` unless that is null.
  [[nodiscard]] Copy read(std::uint32_t tile, const std::int32_t* base = nullptr) const;

  /// Adds `after` − `before.values` to `tile`, where `before` is the result of an earlier read().
  ///
  /// Returns the latest version whose values the caller has seen. That is the new version if the
  /// tile now equals `after`, and the version of `before` if other updates came in between.
  std::uint32_t update(std::uint32_t writer, std::uint32_t tile, const Copy& before,
                       const Tile& after) {
    return commit(writer, tile, before, after, Flag::kKeep);
  }

  /// Moves `before.values` from `tile` to the kTileSize integers at `base`, in what readers see as
  /// one step. Later updates stay in the tile. Returns a version as update() does.
  ///
  /// REQUIRES: `add_to_base()` adds `before.values` to the base, with release stores. No other
  /// thread writes to the base, but this thread may do so between transfers.
  std::uint32_t transfer(std::uint32_t writer, std::uint32_t tile, Copy& before,
                         const std::int32_t* base, const auto& add_to_base) {
    begin_transfer(tile, base);
    before.head |= kInTransfer;  // This is the current head, unless an update came in between.
    add_to_base();
    return commit(writer, tile, before, Tile{}, Flag::kClear);
  }

 private:
  static_assert(std::atomic<Head>::is_always_lock_free);
  static constexpr unsigned kVersionShift = 32;
  static constexpr Head kInTransfer = Head{1} << 31U;

  /// Tells an update whether to keep or clear the flag of the tile.
  enum class Flag : std::uint8_t { kKeep, kClear };

  /// The slot that a writer owns. Each writer has its own cache line.
  struct alignas(64) Spare {
    std::uint32_t slot;
  };

  static std::uint32_t get_version(Head head) {
    return static_cast<std::uint32_t>(head >> kVersionShift);
  }
  static std::uint32_t get_slot(Head head) {
    return static_cast<std::uint32_t>(head % kInTransfer);
  }

  void begin_transfer(std::uint32_t tile, const std::int32_t* base);
  std::uint32_t commit(std::uint32_t writer, std::uint32_t tile, const Copy& before,
                       const Tile& after, Flag flag);
  [[nodiscard]] bool try_swap(std::uint32_t writer, std::uint32_t tile, Head expected,
                              const Tile& values, Flag flag);

  TileAccess access_;
  Array<Tile> slots_;
  std::vector<std::atomic<Head>> heads_;
  std::vector<Spare> spares_;
  Tile backup_{};  ///< The base of the flagged tile, as it was before the transfer.
};

}  // namespace hogwild::sgd
