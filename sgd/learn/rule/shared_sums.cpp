#include "sgd/learn/rule/shared_sums.hpp"

#include <algorithm>
#include <cassert>
#include <optional>
#include <type_traits>
#include <utility>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {
namespace {

/// Adds `value` to `cell` with wraparound, and returns the sum. Other threads may read the cell,
/// but only this one writes it, so a load and a store suffice and no locked instruction is needed.
template <class Integer>
Integer add_as_only_writer(Integer& cell, std::int64_t value) {
  using Unsigned = std::make_unsigned_t<Integer>;
  const std::atomic_ref ref(cell);
  const auto sum = static_cast<Integer>(static_cast<Unsigned>(ref.load(std::memory_order_relaxed)) +
                                        static_cast<Unsigned>(value));
  ref.store(sum, std::memory_order_release);
  return sum;
}

/// Pads `sums` to the tiles of `layout`, and gives each tile the same `version`.
GradientSums make_gradient_sums(SumsLayout layout, std::vector<std::int32_t> sums,
                                std::uint32_t version) {
  reserve_large(sums, layout.padded_sum_count());
  sums.resize(layout.padded_sum_count());
  return {std::move(sums), std::vector(layout.tile_count(), version)};
}

}  // namespace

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

SharedSums::SharedSums(SumsLayout layout)
    : layout_(layout),
      scalars_(layout.scalar_count()),
      gradients_(make_gradient_sums(layout, {}, /*version=*/0)) {}

// Adds `deltas` to the integers (cells) that all nodes replicate. The first cells are scalars such
// as counters and intercepts, and the others are the gradient sums of the weights. Only one thread
// writes, while the workers read.
void SharedSums::add(std::span<const CellDelta> deltas) {
  gradients_.free_unused();

  // Copy the members to locals, which the compiler need not load again after each atomic store.
  const std::uint32_t scalar_count = layout_.scalar_count();
  std::int32_t* const sums = gradients_.get().sums.data();
  std::uint32_t* const versions = gradients_.get().versions.data();
  const std::span copied(partial_copy_);

  // Update the digest, a checksum that is linear in the cells. Also prefetch the cells, which are
  // far apart in a large model, so that their cache misses overlap.
  std::uint64_t digest = digest_;
  for (const auto [cell, value] : deltas) {
    if (cell >= scalar_count) __builtin_prefetch(&sums[cell - scalar_count], 1);
    digest += digest_weight(cell) * static_cast<std::uint64_t>(value);
  }
  digest_ = digest;

  // Add the values. The part that an unfinished try_snapshot() has copied is kept up to date too.
  for (const auto [cell, value] : deltas) {
    if (cell < scalar_count) {
      add_as_only_writer(scalars_[cell], value);
      continue;
    }
    const std::uint32_t index = cell - scalar_count;
    const std::int32_t sum = add_as_only_writer(sums[index], value);
    if (index < copied.size()) copied[index] = sum;
    if (sum > kMaxSum / 2 || sum < -kMaxSum / 2) {
      has_large_sum_ = true;
      if (sum > kMaxSum || sum < -kMaxSum) overflowed_index_ = index;
    }
  }

  // Mark the changed tiles for the workers. With release ordering, a thread that reads the new
  // version of a tile also sees its new sums.
  const std::uint32_t version = ++last_version_;
  for (const CellDelta& delta : deltas) {
    if (delta.cell < scalar_count) continue;
    const std::uint32_t tile = (delta.cell - scalar_count) / kTileSize;
    std::atomic_ref(versions[tile]).store(version, std::memory_order_release);
  }
}

std::optional<SumsSnapshot> SharedSums::try_snapshot(std::size_t max_bytes) {
  const std::size_t count = layout_.sum_count();
  const std::size_t begin = partial_copy_.size();
  const std::size_t end = std::min(count, begin + 1 + max_bytes / sizeof(std::int32_t));
  reserve_large(partial_copy_, count);
  const std::int32_t* const sums = gradients_.get().sums.data();
  partial_copy_.insert(partial_copy_.end(), sums + begin, sums + end);
  if (end < count) return std::nullopt;
  return SumsSnapshot{scalars_, std::exchange(partial_copy_, {})};
}

void SharedSums::install(SumsSnapshot snapshot, std::uint64_t digest) {
  assert(snapshot.scalars.size() == scalars_.size());
  assert(snapshot.sums.size() == layout_.sum_count());
  digest_ = digest;
  partial_copy_.clear();
  overflowed_index_ = -1;
  has_large_sum_ = false;

  // Each cell is stored once, so a concurrent reader sees either its old or its new value.
  for (std::uint32_t cell = 0; cell < layout_.scalar_count(); ++cell) {
    std::atomic_ref(scalars_[cell]).store(snapshot.scalars[cell], std::memory_order_release);
  }

  // A worker may still read the old sums. The new versions make it rebuild every tile afterwards.
  gradients_.replace(make_gradient_sums(layout_, std::move(snapshot.sums), ++last_version_));
}

}  // namespace hogwild::sgd
