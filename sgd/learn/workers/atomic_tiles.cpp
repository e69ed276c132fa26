#include "sgd/learn/workers/atomic_tiles.hpp"

#include <algorithm>
#include <cassert>

namespace hogwild::sgd {

AtomicTiles::AtomicTiles(std::uint32_t tile_count, std::uint32_t writer_count, TileAccess access)
    : access_(access),
      slots_(std::size_t{tile_count} + writer_count),
      heads_(tile_count),
      spares_(writer_count) {
  assert(slots_.size() < kInTransfer);
  std::ranges::fill(slots_.span(), Tile{});

  // Relaxed: no other thread can see this object yet.
  std::uint32_t slot = 0;
  for (std::atomic<Head>& head : heads_) head.store(slot++, std::memory_order_relaxed);
  for (Spare& spare : spares_) spare.slot = slot++;
}

AtomicTiles::Copy AtomicTiles::read(std::uint32_t tile, const std::int32_t* base) const {
  // Callers read the tiles in order, but the CPU cannot predict the slots. Relaxed: only a hint.
  if (tile + 1 < heads_.size()) {
    const Tile& next = slots_[get_slot(heads_[tile + 1].load(std::memory_order_relaxed))];
    constexpr std::uint32_t kValuesPerCacheLine = 16;
    for (std::uint32_t i = 0; i < kTileSize; i += kValuesPerCacheLine) __builtin_prefetch(&next[i]);
  }

  Copy copy;
  do {
    copy.head = heads_[tile].load();
    access_.load(slots_[get_slot(copy.head)].data(), copy.values.data());
    if (base != nullptr) {
      access_.load((copy.head & kInTransfer) != 0 ? backup_.data() : base, copy.base.data());
    }
  } while (heads_[tile].load() != copy.head);
  return copy;
}

void AtomicTiles::begin_transfer(std::uint32_t tile, const std::int32_t* base) {
  access_.store(base, backup_.data());
  heads_[tile].fetch_or(kInTransfer);
}

std::uint32_t AtomicTiles::commit(std::uint32_t writer, std::uint32_t tile, const Copy& before,
                                  const Tile& after, Flag flag) {
  if (try_swap(writer, tile, before.head, after, flag)) return before.version() + 1;

  // Another thread was faster. Unsigned integers wrap, whereas a signed overflow is undefined.
  for (;;) {
    Copy latest = read(tile);
    for (std::uint32_t i = 0; i < kTileSize; ++i) {
      latest.values[i] = static_cast<std::int32_t>(static_cast<std::uint32_t>(latest.values[i]) +
                                                   static_cast<std::uint32_t>(after[i]) -
                                                   static_cast<std::uint32_t>(before.values[i]));
    }
    if (try_swap(writer, tile, latest.head, latest.values, flag)) return before.version();
  }
}

// Sets `tile` to `values` if its head is still `expected`.
bool AtomicTiles::try_swap(std::uint32_t writer, std::uint32_t tile, Head expected,
                           const Tile& values, Flag flag) {
  std::uint32_t& spare = spares_[writer].slot;
  access_.store(values.data(), slots_[spare].data());

  const Head next_version = Head{get_version(expected) + 1U} << kVersionShift;
  const Head kept = flag == Flag::kKeep ? expected & kInTransfer : 0;
  const Head desired = next_version | kept | spare;
  if (!heads_[tile].compare_exchange_strong(expected, desired)) return false;
  spare = get_slot(expected);
  return true;
}

}  // namespace hogwild::sgd
