#pragma once

#include <cstdint>

#include "sgd/learn/workers/pending_delta.hpp"

namespace hogwild::sgd {

/// Adds `value` to the pending gradient sum at `index`, as the first worker would.
inline void add_pending(PendingDelta& pending, std::uint32_t index, std::int32_t value) {
  const AtomicTiles::Copy before = pending.tiles().read(index / kTileSize);
  AtomicTiles::Tile after = before.values;
  after[index % kTileSize] += value;
  pending.merge(/*worker=*/0, index / kTileSize, before, after);
}

}  // namespace hogwild::sgd
