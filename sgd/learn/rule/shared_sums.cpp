#include "sgd/learn/rule/shared_sums.hpp"

#include <algorithm>
#include <cassert>
#include <optional>
#include <utility>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

std::uint64_t compute_digest(const SumsSnapshot& snapshot) {
  std::uint64_t digest = 0;
  std::uint32_t cell = 0;
  for (const std::int64_t value : snapshot.scalars) {
    digest += digest_weight(cell++) * static_cast<std::uint64_t>(value);
  }
  for (const std::int64_t value : snapshot.sums) {
    digest += digest_weight(cell++) * static_cast<std::uint64_t>(value);
  }
  return digest;
}

SharedSums::SharedSums(SumsLayout layout) : layout_(layout), scalars_(layout.scalar_count()) {
  reserve_large(gradients_->sums_, layout.padded_sum_count());
  gradients_->sums_.resize(layout.padded_sum_count());
  gradients_->versions_.resize(layout.tile_count());
}

void SharedSums::add(std::span<const CellDelta> deltas) {
  // The cells of a wide model are far apart. Loading them first lets the cache misses overlap.
  for (const CellDelta& delta : deltas) {
    if (delta.cell >= layout_.scalar_count())
      __builtin_prefetch(gradients_->data(delta.cell - layout_.scalar_count()), 1);
  }
  std::uint64_t digest = 0;
  std::optional<std::uint32_t> tile;  // a changed tile whose version is not yet incremented
  for (const CellDelta& delta : deltas) {
    digest += digest_weight(delta.cell) * static_cast<std::uint64_t>(delta.value);
    if (delta.cell < layout_.scalar_count()) {
      add_scalar(delta.cell, delta.value);
      continue;
    }
    const std::uint32_t index = delta.cell - layout_.scalar_count();
    if (tile && *tile != index / kTileSize) increment_version(*tile);
    tile = index / kTileSize;
    add_sum(index, delta.value);
  }
  if (tile) increment_version(*tile);
  digest_ += digest;
}

std::optional<SumsSnapshot> SharedSums::try_snapshot(std::size_t max_bytes) {
  const std::size_t count = layout_.sum_count();
  const std::size_t begin = partial_copy_.size();
  const std::size_t end = std::min(count, begin + 1 + max_bytes / sizeof(std::int32_t));
  reserve_large(partial_copy_, count);
  partial_copy_.insert(partial_copy_.end(), gradients_->data(0) + begin, gradients_->data(0) + end);
  if (end < count) return std::nullopt;
  return SumsSnapshot{scalars_, std::exchange(partial_copy_, {})};
}

void SharedSums::install(SumsSnapshot snapshot, std::uint64_t digest) {
  assert(snapshot.scalars.size() == scalars_.size());
  assert(snapshot.sums.size() == layout_.sum_count());
  digest_ = digest;
  partial_copy_.clear();
  overflowed_index_ = -1;
  // Each cell is stored once, so a concurrent reader sees either its old or its new value.
  for (std::uint32_t cell = 0; cell < layout_.scalar_count(); ++cell) {
    std::atomic_ref(scalars_[cell]).store(snapshot.scalars[cell], std::memory_order_relaxed);
  }

  // A worker may still read the old sums. The new versions make it rebuild every tile afterwards.
  auto gradients = std::make_shared<GradientSums>();
  gradients->sums_ = std::move(snapshot.sums);
  gradients->sums_.resize(layout_.padded_sum_count());
  gradients->versions_ = gradients_->versions_;
  for (std::uint32_t& version : gradients->versions_) ++version;
  const std::lock_guard lock(mutex_);
  gradients_.swap(gradients);
}

}  // namespace hogwild::sgd
