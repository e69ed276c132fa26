#include "sgd/learn/workers/pending_delta.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace hogwild::sgd {

PendingDelta::PendingDelta(SumsLayout layout, std::uint32_t workers, TileAccess access)
    : layout_(layout),
      worker_count_(workers),
      scalars_(layout.scalar_count()),
      tiles_(layout.tile_count(), workers + 1, access),
      may_have_changed_((layout.tile_count() + kTilesPerStripe - 1) / kTilesPerStripe),
      drained_version_(layout.tile_count()) {}

std::uint32_t PendingDelta::merge(std::uint32_t worker, std::uint32_t tile,
                                  const AtomicTiles::Copy& before, const AtomicTiles::Tile& after) {
  assert(worker < worker_count_);
  const std::uint32_t version = tiles_.update(worker, tile, before, after);

  // Testing the flag first keeps its cache line shared among the workers.
  std::atomic<bool>& may_have_changed = may_have_changed_[tile / kTilesPerStripe];
  if (!may_have_changed.load()) may_have_changed.store(true);
  return version;
}

// Moves the values that the node's workers have merged to `shared` and `out`, either of which may
// be null: first the scalars, and then the gradient sums by stripes. After `max_sums` sums it
// pauses, and the next call continues there.
void PendingDelta::drain(SharedSums* shared, std::vector<CellDelta>* out, std::size_t max_sums) {
  const auto append = [out](std::span<const CellDelta> deltas) {
    if (out != nullptr) out->insert(out->end(), deltas.begin(), deltas.end());
    return deltas.size();
  };
  if (!is_partly_drained()) append(scalars_.drain(shared));

  std::size_t drained = 0;
  for (std::uint32_t stripe = std::exchange(next_stripe_, 0); stripe < stripe_count(); ++stripe) {
    if (!may_have_changed_[stripe].load()) continue;
    if (drained >= max_sums) {
      next_stripe_ = stripe;
      return;
    }

    may_have_changed_[stripe].store(false);
    const std::uint32_t end = std::min((stripe + 1) * kTilesPerStripe, layout_.tile_count());
    for (std::uint32_t tile = stripe * kTilesPerStripe; tile < end; ++tile) {
      if (tiles_.version(tile) != drained_version_[tile]) {
        drained += append(drain_tile(tile, shared));
      }
    }
  }
}

// Removes the nonzero sums from `tile`, and returns them. Adds them to `shared` unless it is null.
std::span<const CellDelta> PendingDelta::drain_tile(std::uint32_t tile, SharedSums* shared) {
  AtomicTiles::Copy copy = tiles_.read(tile);

  // The loop has no branch on the values, because zeros are unpredictable. Each sum is written to
  // the next free entry, but the entry is kept only if the sum is nonzero.
  const std::uint32_t begin = tile * kTileSize;
  const std::uint32_t size = std::min(kTileSize, layout_.sum_count() - begin);
  const std::uint32_t first_cell = layout_.scalar_count() + begin;
  std::size_t count = 0;
  for (std::uint32_t i = 0; i < size; ++i) {
    tile_deltas_[count] = {first_cell + i, copy.values[i]};
    count += copy.values[i] != 0 ? 1U : 0U;
  }
  const auto deltas = std::span(tile_deltas_).first(count);

  // If a worker has merged meanwhile, the stored version is outdated, so the next drain returns
  // here.
  if (deltas.empty()) {
    drained_version_[tile] = copy.version();
  } else if (shared == nullptr) {
    drained_version_[tile] = tiles_.update(worker_count_, tile, copy, {});
  } else {
    drained_version_[tile] = tiles_.transfer(worker_count_, tile, copy, shared->tile_sums(tile),
                                             [&] { shared->add(deltas); });
  }
  return deltas;
}

}  // namespace hogwild::sgd
