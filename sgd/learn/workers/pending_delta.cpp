#include "sgd/learn/workers/pending_delta.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

PendingDelta::PendingDelta(SumsLayout layout)
    : layout_(layout),
      stripe_count_((layout.sum_count() + kStripeSize - 1) / kStripeSize),
      version_(std::size_t{stripe_count_} * kTilesPerStripe),
      mutexes_(std::make_unique<std::timed_mutex[]>(stripe_count_)),
      may_have_changed_(stripe_count_),
      merged_scalars_(std::make_unique<std::atomic<std::int64_t>[]>(layout.scalar_count())),
      sent_scalars_(std::make_unique<std::atomic<std::int64_t>[]>(layout.scalar_count())),
      collected_version_(version_.size()) {
  reserve_large(unsent_, layout.padded_sum_count());
  unsent_.resize(layout.padded_sum_count());
}

std::uint32_t PendingDelta::stripe_size(std::uint32_t stripe) const {
  return std::min(kStripeSize, layout_.sum_count() - stripe_begin(stripe));
}

std::span<std::int32_t> PendingDelta::unsent(std::uint32_t stripe) {
  return std::span(unsent_).subspan(stripe_begin(stripe), stripe_size(stripe));
}

void PendingDelta::collect(SharedSums& shared, std::vector<CellDelta>& out, std::size_t max_sums) {
  const auto consume = [&](std::span<const CellDelta> deltas) {
    shared.add(deltas);
    out.insert(out.end(), deltas.begin(), deltas.end());
  };
  drain(consume, max_sums);
}

void PendingDelta::take(std::vector<CellDelta>& out) {
  drain([&out](std::span<const CellDelta> deltas) {
    out.insert(out.end(), deltas.begin(), deltas.end());
  });
}

void PendingDelta::publish_to(SharedSums& shared) {
  drain([&](std::span<const CellDelta> deltas) { shared.add(deltas); });
}

// Passes the values that the node's workers have merged to `consume`, and clears them: first the
// scalars, and then the gradient sums by stripes, which are separately locked ranges. After
// `max_sums` sums it pauses, and the next call continues there. A stripe that stays locked keeps
// its values for a later call.
template <class Consumer>
void PendingDelta::drain(const Consumer& consume, std::size_t max_sums) {
  const std::uint32_t first_stripe = std::exchange(next_stripe_, 0);
  const bool is_resuming = first_stripe != 0;
  if (!is_resuming) drain_scalars(consume);

  // A worker visits the stripes in the same order. If this thread waited for each busy one, it
  // would follow the worker through its whole exchange. The limit was chosen by hand.
  constexpr std::uint32_t kMaxWaits = 8;
  std::uint32_t waits = 0;
  std::size_t drained = 0;
  for (std::uint32_t stripe = first_stripe; stripe < stripe_count_; ++stripe) {
    if (!may_have_changed_[stripe].load(std::memory_order_relaxed)) continue;
    if (drained >= max_sums) {
      next_stripe_ = stripe;
      return;
    }

    StripeLock lock(mutexes_[stripe], std::try_to_lock);
    if (!lock && waits < kMaxWaits) {
      ++waits;
      lock = StripeLock(mutexes_[stripe], std::chrono::milliseconds(1));
    }
    if (!lock) continue;

    drained += drain_stripe(stripe, consume);
  }
}

template <class Consumer>
void PendingDelta::drain_scalars(const Consumer& consume) {
  for (std::uint32_t cell = 0; cell < layout_.scalar_count(); ++cell) {
    const CellDelta delta{cell, unsent_scalar(cell)};
    if (delta.value == 0) continue;
    sent_scalars_[cell].fetch_add(delta.value, std::memory_order_relaxed);
    consume({&delta, 1});
  }
}

// Drains the changed tiles of `stripe`, and returns the number of their nonzero sums. The caller
// holds the stripe's lock.
template <class Consumer>
std::size_t PendingDelta::drain_stripe(std::uint32_t stripe, const Consumer& consume) {
  may_have_changed_[stripe].store(false, std::memory_order_relaxed);

  std::size_t drained = 0;
  const std::uint32_t first_tile = stripe * kTilesPerStripe;
  for (std::uint32_t tile = first_tile; tile < first_tile + kTilesPerStripe; ++tile) {
    if (version_[tile] == collected_version_[tile]) continue;
    collected_version_[tile] = version_[tile];
    const std::span<const CellDelta> deltas = take_tile(tile);
    drained += deltas.size();
    consume(deltas);
  }
  return drained;
}

/// Moves the nonzero sums of `tile` into tile_deltas_ and returns them. The loop has no branch on
/// the values, because zeros are unpredictable.
std::span<const CellDelta> PendingDelta::take_tile(std::uint32_t tile) {
  // The last stripe may have counters for tiles beyond the model.
  const std::uint32_t begin = std::min(tile * kTileSize, layout_.sum_count());
  const std::uint32_t end = std::min(begin + kTileSize, layout_.sum_count());
  const std::uint32_t first_cell = layout_.scalar_count();
  std::int32_t* const unsent = unsent_.data();

  // Each sum is written to the next free slot, but the slot is kept only if the sum is nonzero.
  std::size_t count = 0;
  for (std::uint32_t i = begin; i < end; ++i) {
    const std::int32_t value = unsent[i];
    tile_deltas_[count] = {first_cell + i, value};
    count += value != 0 ? 1U : 0U;
  }

  std::fill(unsent + begin, unsent + end, 0);
  return std::span(tile_deltas_).first(count);
}

}  // namespace hogwild::sgd
