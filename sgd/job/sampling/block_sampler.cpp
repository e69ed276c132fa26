#include "sgd/job/sampling/block_sampler.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <cmath>
#include <iterator>
#include <numbers>
#include <numeric>
#include <utility>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {
namespace {

/// The number of epochs that one call of next() searches for a block before it gives up.
constexpr int kMaxEpochsAhead = 4;
/// Data sets of this size may be read from disk, where sequential reads are twice as fast. The rows
/// are already shuffled, so only the starting block varies from epoch to epoch.
constexpr std::uint64_t kMinRowsForSequentialOrder = 250'000;

}  // namespace

bool overlaps_any(RowRange block, std::span<const RowRange> ranges) {
  return std::ranges::any_of(ranges, [block](RowRange range) {
    return range.first < block.first + block.count && block.first < range.first + range.count;
  });
}

std::uint32_t BlockSampler::rows_per_block(std::uint64_t rows) {
  constexpr std::uint64_t kWantedBlocks = 512;
  const std::uint64_t size = std::bit_floor(std::max<std::uint64_t>(rows / kWantedBlocks, 1));
  return static_cast<std::uint32_t>(std::clamp<std::uint64_t>(size, 64, 256));
}

std::uint64_t BlockSampler::count_blocks(std::uint64_t rows) {
  return (rows + rows_per_block(rows) - 1) / rows_per_block(rows);
}

BlockSampler::BlockSampler(std::uint64_t rows, std::uint64_t seed, std::uint64_t self)
    : rows_(rows), seed_(seed), self_key_(self), block_count_(count_blocks(rows)) {
  assert(rows > 0);
}

void BlockSampler::start(std::uint64_t epoch, Participants participants) {
  first_epoch_ = epoch;
  set_participants(std::move(participants));
  leftover_epoch_ = epoch;
  queued_.clear();
  taken_.clear();
  begin_epoch(epoch);
}

void BlockSampler::set_participants(Participants participants) {
  participants_ = std::move(participants);
  participants_[self_key_] = {.first_epoch = first_epoch_, .epoch = 0};
}

/// Computes this member's range of blocks in `epoch`, and moves to the start of that range.
void BlockSampler::begin_epoch(std::uint64_t epoch) {
  epoch_ = epoch;

  // Find this member's rank among the members that take part in the epoch.
  std::uint64_t rank = 0;
  std::uint64_t members = 0;
  for (const auto& [member, participant] : participants_) {
    if (participant.first_epoch > epoch) continue;
    if (member == self_key_) rank = members;
    ++members;
  }

  // The partitions lie on a ring that turns from epoch to epoch, so that a late member does not
  // always miss the same rows. Turns by the golden ratio spread the offsets evenly. The turn does
  // not depend on the number of members, so two members that disagree about a third overlap only at
  // their boundary.
  const double turns = members == 1 ? 0 : static_cast<double>(epoch) * std::numbers::phi;
  const auto offset =
      static_cast<std::uint64_t>(std::fmod(turns, 1.0) * static_cast<double>(block_count_));

  // Partition i begins i / members of the way around the ring. The term `epoch % members` varies
  // the rounding, so that the members take turns at getting an extra block.
  const auto boundary = [&](std::uint64_t i) {
    return offset + (block_count_ * i + epoch % members) / members;
  };
  partition_ = {boundary(rank), boundary(rank + 1)};
  partition_position_ = 0;
  // This seeds the order of the blocks. A lone member's order does not depend on its identity.
  order_key_ = members == 1 ? 1 : self_key_;
}

// While members disagree about the participants, two partitions may overlap. Each member visits its
// blocks in a different order, so two members rarely train on the same block. With a single member,
// the order depends only on the seed and the epoch.
std::uint64_t BlockSampler::permute_index(std::uint64_t epoch, std::uint64_t i,
                                          std::uint64_t size) const {
  const std::uint64_t key = mix64(order_key_ ^ mix64(seed_ ^ mix64(epoch)));

  // The map i → (start + i·stride) mod size is a permutation if stride and size are coprime.
  std::uint64_t stride = rows_ >= kMinRowsForSequentialOrder ? 1 : 1 + key % size;
  while (std::gcd(stride, size) != 1) ++stride;
  const std::uint64_t start = mix64(key) % size;
  return (start + i * stride) % size;
}

/// Returns the rows of `block`.
RowRange BlockSampler::locate(const Block& block) const {
  const std::uint64_t first = block.index * rows_per_block(rows_);
  return {first, static_cast<std::uint32_t>(
                     std::min<std::uint64_t>(rows_per_block(rows_), rows_ - first))};
}

/// Records that `block` was handed out, and returns its rows.
RowRange BlockSampler::take(const Block& block) {
  taken_.push_back(block);
  return locate(block);
}

std::optional<RowRange> BlockSampler::next(const BlockCounts& counts) {
  assert(has_started());
  if (is_sweeping(counts)) return next_in_sweep(counts);

  // Requeued and leftover blocks come first.
  while (!queued_.empty()) {
    const Block block = queued_.front();
    queued_.pop_front();
    if (!counts.is_trained(block.epoch, block.index)) return take(block);
  }

  // Continue through this member's partition, and then through its partitions of the next epochs.
  int epochs_ahead = 0;
  while (epochs_ahead < kMaxEpochsAhead && !is_barred_from(epoch_, counts)) {
    const std::uint64_t size = partition_.end - partition_.begin;
    if (partition_position_ == size) {
      begin_epoch(epoch_ + 1);
      ++epochs_ahead;
      continue;
    }

    const std::uint64_t position = permute_index(epoch_, partition_position_++, size);
    const Block block{epoch_, (partition_.begin + position) % block_count_};
    if (!counts.is_trained(block.epoch, block.index)) return take(block);
  }
  return std::nullopt;
}

std::optional<RowRange> BlockSampler::next_in_sweep(const BlockCounts& counts) {
  // The sweep may already have passed a requeued block. Other members' blocks are dropped.
  while (!queued_.empty()) {
    const Block block = queued_.front();
    queued_.pop_front();
    if (sweep_->includes(block.index, counts) && !is_taken(block.index)) return take(block);
  }

  // A block that has never been trained on is a leftover of every epoch, including the first.
  while (const auto index = sweep_->next(counts)) {
    if (!is_taken(*index)) return take({.epoch = 0, .index = *index, .is_leftover = true});
  }
  return std::nullopt;
}

bool BlockSampler::is_taken(std::uint64_t index) const {
  return std::ranges::find(taken_, index, &Block::index) != taken_.end();
}

bool BlockSampler::is_held_back(const BlockCounts& counts) const {
  if (!queued_.empty() || !taken_.empty()) return false;
  return is_sweeping(counts) ? sweep_->is_done(counts) : is_barred_from(epoch_, counts);
}

void BlockSampler::start_sweep(std::uint64_t number) {
  assert(has_started());
  const auto rank = std::distance(participants_.begin(), participants_.find(self_key_));
  sweep_.emplace(number, static_cast<std::uint64_t>(rank), participants_.size());
}

void BlockSampler::requeue(std::span<const RowRange> rows) {
  // Match `rows` against taken_, both from the back. The matches may not be consecutive, because
  // workers may have taken blocks in between.
  auto block = taken_.end();
  while (!rows.empty()) {
    assert(block != taken_.begin());
    --block;
    if (block->index * rows_per_block(rows_) != rows.back().first) continue;

    queued_.push_front(*block);
    block = taken_.erase(block);
    rows = rows.first(rows.size() - 1);
  }
}

void BlockSampler::skip_to(std::uint64_t epoch) {
  assert(epoch > epoch_);
  std::erase_if(queued_, [](const Block& block) { return !block.is_leftover; });
  begin_epoch(epoch);
}

void BlockSampler::claim_leftovers(const BlockCounts& counts,
                                   const std::function<WorkShare(std::uint64_t)>& compute_share,
                                   std::optional<std::uint64_t> first_uncounted_epoch) {
  if (is_sweeping(counts)) return;

  // The leftovers of an epoch are known only when the slowest member has passed that epoch.
  std::uint64_t end_epoch = first_uncounted_epoch.value_or(epoch());
  for (const auto& [member, participant] : participants_) {
    if (member != self_key_) end_epoch = std::min(end_epoch, participant.epoch);
  }

  for (; leftover_epoch_ < end_epoch; ++leftover_epoch_) {
    if (counts.has_epoch(leftover_epoch_)) {
      claim_leftovers(leftover_epoch_, counts, compute_share(leftover_epoch_));
    }
  }
}

/// Queues this member's `share` of the leftover blocks of one epoch, in a permuted order.
void BlockSampler::claim_leftovers(std::uint64_t epoch, const BlockCounts& counts,
                                   WorkShare share) {
  if (share.count == 0) return;

  std::vector<std::uint64_t> leftover;
  for (std::uint64_t index = 0; index < block_count_; ++index) {
    if (counts.is_leftover(epoch, index)) leftover.push_back(index);
  }
  if (leftover.empty()) return;

  // All members compute the same list. Scaling their shares to its length gives disjoint slices.
  const std::uint64_t first = leftover.size() * share.first / share.total;
  const std::uint64_t count = leftover.size() * (share.first + share.count) / share.total - first;
  for (std::uint64_t i = 0; i < count; ++i) {
    const std::uint64_t index = leftover[first + permute_index(epoch, i, count)];
    queued_.push_back({.epoch = epoch, .index = index, .is_leftover = true});
  }
}

std::vector<BlockSampler::FinishedBlock> BlockSampler::take_finished(
    std::uint64_t rows, std::span<const RowRange> untrained) {
  trained_rows_ += rows;

  std::vector<FinishedBlock> finished;
  while (!taken_.empty()) {
    const Block& block = taken_.front();
    const RowRange range = locate(block);
    if (range.count > trained_rows_ || overlaps_any(range, untrained)) break;

    trained_rows_ -= range.count;
    finished.push_back({BlockCounts::block_index(block.epoch, block.index, block_count_),
                        block.is_leftover ? BlockCounts::kLeftover : BlockCounts::kAssigned});
    taken_.pop_front();
  }

  std::ranges::sort(finished, {}, &FinishedBlock::index);
  return finished;
}

std::optional<std::uint64_t> BlockSampler::epoch_to_skip_to(double max_lag_blocks) const {
  std::uint64_t newest = 0;
  for (const auto& [member, participant] : participants_) {
    if (participant.first_epoch <= epoch_) newest = std::max(newest, participant.epoch);
  }
  if (newest <= epoch_) return std::nullopt;

  // The lag is the number of blocks that this member has to train on before it reaches `newest`.
  const auto requeued = std::ranges::count(queued_, false, &Block::is_leftover);
  const std::uint64_t size = partition_.end - partition_.begin;
  const std::uint64_t rest_of_epoch =
      size - partition_position_ + static_cast<std::uint64_t>(requeued);
  const std::uint64_t lag = rest_of_epoch + (newest - epoch_ - 1) * size;

  const bool is_far_behind = 8 * lag > size && static_cast<double>(lag) > max_lag_blocks;
  return is_far_behind ? std::optional(newest) : std::nullopt;
}

std::uint64_t BlockSampler::epoch() const {
  const bool is_partition_done = partition_position_ == partition_.end - partition_.begin;
  std::uint64_t first = is_partition_done ? epoch_ + 1 : epoch_;
  for (const auto* blocks : {&queued_, &taken_}) {
    for (const Block& block : *blocks) {
      if (!block.is_leftover) first = std::min(first, block.epoch);
    }
  }
  return first;
}

}  // namespace hogwild::sgd
