#include "sgd/job/sampling/partition_sampler.hpp"

#include <algorithm>
#include <cassert>
#include <functional>
#include <map>
#include <numeric>
#include <set>
#include <utility>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {

namespace {

std::uint64_t count_partition_rows(std::span<const Partition> partitions) {
  std::uint64_t rows = 0;
  for (const Partition& partition : partitions) rows += partition.rows;
  return rows;
}

/// The work that assign_owners() should give to one member, and has given to it so far.
struct MemberLoad {
  std::uint64_t key = 0;
  double share = 1.0;      ///< The fair fraction of all partitions.
  std::uint64_t load = 0;  ///< The total size of the member's partitions.
};

/// Returns the `members` with their shares, and without any load. The bytes that a member has
/// parsed show its speed. A member that has parsed nothing counts as average.
std::vector<MemberLoad> compute_shares(std::span<const Partition> partitions,
                                       const MemberKeys& members) {
  std::map<std::uint64_t, double> parsed;
  double total = 0.0;
  for (const Partition& partition : partitions) {
    if (partition.bytes == 0 || !members.contains(partition.parsed_by)) continue;
    parsed[partition.parsed_by] += static_cast<double>(partition.bytes);
    total += static_cast<double>(partition.bytes);
  }

  // speed = the member's bytes / the mean bytes of the members that have parsed any.
  std::vector<MemberLoad> loads;
  for (const std::uint64_t key : members) {
    const double speed =
        parsed.contains(key) ? parsed[key] / total * static_cast<double>(parsed.size()) : 1.0;
    loads.push_back({key, speed / static_cast<double>(members.size())});
  }
  return loads;
}

}  // namespace

PartitionSampler::PartitionSampler(std::span<const Partition> partitions,
                                   std::optional<ShardKey> shard, bool is_shuffled,
                                   std::uint64_t seed, std::uint64_t self)
    : partitions_(partitions.begin(), partitions.end()),
      rows_(count_partition_rows(partitions)),
      is_shuffled_(is_shuffled),
      seed_(seed),
      self_key_(self),
      slots_(lay_out_blocks(partitions)) {
  assert(rows_ > 0);
  for (std::size_t i = 0; i < slots_.size(); ++i) {
    slots_[i].is_readable = partitions[i].shard == shard;
  }

  // Only segments of text are slow enough to read that they need a longer timeout.
  if (is_shuffled || shard) return;
  const std::uint64_t max_rows = std::ranges::max(partitions, {}, &Partition::rows).rows;
  stall_timeout_ += kReadTimePerRow * static_cast<std::int64_t>(max_rows);
}

/// Cuts each partition into blocks, and numbers the blocks consecutively across all partitions.
std::vector<PartitionSampler::Slot> PartitionSampler::lay_out_blocks(
    std::span<const Partition> partitions) {
  const std::uint32_t rows_per_block =
      BlockSampler::rows_per_block(count_partition_rows(partitions));

  std::vector<Slot> slots;
  std::uint64_t first_block = 0;
  for (const Partition& partition : partitions) {
    const std::uint64_t blocks = (partition.rows + rows_per_block - 1) / rows_per_block;
    slots.push_back({partition.first_row, partition.rows, first_block, first_block + blocks});
    first_block += blocks;
  }
  return slots;
}

std::uint64_t PartitionSampler::count_blocks(std::span<const Partition> partitions) {
  return partitions.empty() ? 0 : lay_out_blocks(partitions).back().end_block;
}

std::vector<double> PartitionSampler::count_epochs(std::span<const Partition> partitions,
                                                   const BlockCounts& counts) {
  const std::uint64_t epoch = counts.progress().epoch;
  std::vector<double> epochs;
  for (const Slot& slot : lay_out_blocks(partitions)) {
    double trained = 0;
    for (std::uint64_t block = slot.first_block; block < slot.end_block; ++block) {
      trained += counts.is_trained(epoch, block) ? 1 : 0;
    }
    const auto blocks = static_cast<double>(slot.end_block - slot.first_block);
    epochs.push_back(static_cast<double>(epoch) + trained / std::max(1.0, blocks));
  }
  return epochs;
}

void PartitionSampler::limit_lead(double rows) {
  // Allow one more block per partition, because a block in progress is not counted yet.
  max_lead_blocks_ =
      rows / BlockSampler::rows_per_block(rows_) + static_cast<double>(slots_.size());
}

// The member that is furthest behind is never ahead of the mean, so some member can always go on.
bool PartitionSampler::has_due_block() const {
  if (queued_blocks_ == 0) return false;
  if (!max_lead_blocks_) return true;

  // Compare the cluster's trained blocks with the number it would have at this member's pace.
  const double taken_fraction =
      1 - static_cast<double>(queued_blocks_) / static_cast<double>(scheduled_blocks_);
  return taken_fraction * static_cast<double>(block_count()) <=
         static_cast<double>(progress_->blocks) + *max_lead_blocks_;
}

PartitionSampler::Load PartitionSampler::load(bool is_parser) const {
  Load load;
  for (std::size_t i = 0; i < slots_.size(); ++i) {
    const Slot& slot = slots_[i];
    const double fraction = static_cast<double>(slot.rows) / static_cast<double>(rows_);
    if (slot.is_owned) load.owned += fraction;
    if (slot.is_read || (is_parser && partitions_[i].parsed_by == self_key_)) continue;

    // A worker finishes its block even if the partition has passed to another member.
    const auto is_in_slot = [&](const TakenBlock& taken) {
      return slot.first_block <= taken.block && taken.block < slot.end_block;
    };
    if (slot.is_owned || std::ranges::any_of(taken_, is_in_slot)) load.unread += fraction;
  }
  return load;
}

// Returns the key of the member that owns each partition of the rows. A member's `load` is the size
// of its partitions so far, and its fair load is its fraction `share` of the total size.
std::vector<std::uint64_t> assign_owners(std::span<const Partition> partitions,
                                         const MemberKeys& members) {
  assert(!members.empty() || partitions.empty());

  // Place large partitions first, so that the small partitions can even out the loads.
  std::vector<std::uint64_t> sizes;
  for (const Partition& partition : partitions) sizes.push_back(partition.size());
  std::vector<std::size_t> largest_first(sizes.size());
  std::iota(largest_first.begin(), largest_first.end(), std::size_t{0});
  std::ranges::sort(largest_first, std::ranges::greater{},
                    [&](std::size_t i) { return std::pair(sizes[i], mix64(i)); });

  const auto total = static_cast<double>(std::reduce(sizes.begin(), sizes.end()));
  std::vector<MemberLoad> loads = compute_shares(partitions, members);
  std::vector<std::uint64_t> owners(sizes.size());

  // A partition stays with the member that has parsed it, until that member has its fair load.
  std::vector<std::size_t> unowned;
  for (const std::size_t i : largest_first) {
    const auto parser = std::ranges::find(loads, partitions[i].parsed_by, &MemberLoad::key);
    const bool has_parser = partitions[i].parsed_by != 0 && parser != loads.end();
    if (has_parser && static_cast<double>(parser->load) < parser->share * total) {
      parser->load += sizes[i];
      owners[i] = parser->key;
    } else {
      unowned.push_back(i);
    }
  }

  // Assign the rest by rendezvous hashing. All members that would stay within their fair load
  // (relative_load ≤ total) tie in the first key, so the hash decides among them. If there is no
  // such member, the least loaded member wins.
  for (const std::size_t i : unowned) {
    const auto owner = std::ranges::min_element(loads, {}, [&](const MemberLoad& member) {
      const double relative_load = static_cast<double>(member.load + sizes[i]) / member.share;
      return std::pair(std::max(total, relative_load), mix64(member.key ^ mix64(i)));
    });
    owner->load += sizes[i];
    owners[i] = owner->key;
  }
  return owners;
}

// Recomputes which blocks of rows this member trains on, if an epoch has begun, training has
// stalled or the `readers` (the members with these rows) have changed. Returns true if it did.
bool PartitionSampler::update(MemberKeys readers, const BlockCounts& counts, Instant now,
                              MemberKeys unready) {
  const auto before = std::exchange(progress_, counts.progress());
  const bool is_new_epoch = !before || before->epoch != progress_->epoch;

  // Training has stalled if this member is idle and the cluster finishes no block for a long time.
  if (before != progress_ || has_work()) progress_at_ = now;
  const bool is_stalled = now - progress_at_ > stall_timeout_;

  if (is_new_epoch || is_stalled) {
    is_taken_.assign(block_count(), false);
    progress_at_ = now;
  } else if (readers == members_ && unready == unready_) {
    return false;
  }

  // After a stall, this member acts as if it were alone, and takes over all missing blocks that it
  // can read.
  members_ = std::move(readers);
  unready_ = std::move(unready);
  schedule_blocks(is_stalled ? MemberKeys{self_key_} : members_);
  return true;
}

void PartitionSampler::schedule_blocks(const MemberKeys& members) {
  const std::vector<std::uint64_t> owner = assign_owners(partitions_, members);

  // Each member has its own order. With a single member, it depends only on the seed and the epoch.
  const std::uint64_t order_key = members.size() == 1 ? 0 : self_key_;
  const std::uint64_t epoch_seed = order_key ^ mix64(seed_ ^ mix64(progress_->epoch));

  // Disks are fastest when rows are read in order. If the rows are already shuffled, each epoch
  // therefore only starts at a different partition. Other partitions get a random order.
  std::map<std::uint64_t, const Slot*> owned;  // keyed by position in this epoch
  for (std::size_t i = 0; i < slots_.size(); ++i) {
    const bool is_parsed = slots_[i].is_read || partitions_[i].parsed_by == self_key_;
    const bool stands_in = slots_[i].is_owned && is_parsed && unready_.contains(owner[i]);
    slots_[i].is_owned = slots_[i].is_readable && (owner[i] == self_key_ || stands_in);

    const std::uint64_t position =
        is_shuffled_ ? (i + epoch_seed % owner.size()) % owner.size() : mix64(epoch_seed + i);
    if (slots_[i].is_owned) owned[position] = &slots_[i];
  }

  queue_blocks(owned, epoch_seed);
}

void PartitionSampler::limit_memory(double memory_bytes, double total_bytes) {
  const auto segments = static_cast<double>(slots_.size());
  const double bytes_per_segment = std::min(kStreamBytes, total_bytes / segments);
  max_mixed_segments_ =
      static_cast<std::size_t>(std::clamp(memory_bytes / bytes_per_segment, 1.0, segments));
}

/// Returns the number of groups in which this member visits its partitions.
///
/// A single group is best for sorted rows, because the model is biased towards the last group.
/// However, a disk is slow if it is read in too many places at the same time, so each group should
/// fit into memory. Shuffled rows need no mixing, so each partition is then a separate group.
std::size_t PartitionSampler::count_groups(std::size_t owned_partitions) const {
  if (is_shuffled_) return owned_partitions;
  return (owned_partitions + max_mixed_segments_ - 1) / max_mixed_segments_;
}

/// Replaces the queued blocks by the blocks of the `owned` partitions, which are keyed by their
/// order in this epoch.
///
/// The partitions are dealt into groups. The groups are visited one after another, and the blocks
/// within a group are interleaved, which mixes the rows of text that may be sorted.
void PartitionSampler::queue_blocks(const std::map<std::uint64_t, const Slot*>& owned,
                                    std::uint64_t epoch_seed) {
  const std::size_t groups = count_groups(owned.size());
  // A single partition starts at a random block, or it would have the same order in every epoch.
  rotation_ = owned.size() == 1 ? mix64(epoch_seed) / 2 : 0;

  cursors_.clear();
  requeued_.clear();
  queued_blocks_ = 0;
  std::size_t dealt = 0;
  for (const auto& [key, slot] : owned) {
    push_cursor({.slot = static_cast<std::size_t>(slot - slots_.data()),
                 .group = static_cast<double>(dealt % groups),
                 .offset = static_cast<double>(mix64(key)) * 0x1p-64});
    queued_blocks_ += slot->end_block - slot->first_block;
    ++dealt;
  }
  scheduled_blocks_ = std::max<std::size_t>(1, queued_blocks_);
}

/// Queues `cursor`, unless it has passed all of its blocks. The blocks of each partition of group g
/// are spread evenly over the positions [g, g + 1).
void PartitionSampler::push_cursor(Cursor cursor) {
  const std::uint64_t blocks = slots_[cursor.slot].end_block - slots_[cursor.slot].first_block;
  if (cursor.step == blocks) return;

  cursor.position = cursor.group + (static_cast<double>(cursor.step) + cursor.offset) /
                                       static_cast<double>(blocks);
  cursors_.push_back(cursor);
  std::push_heap(cursors_.begin(), cursors_.end(), std::greater());
}

/// Removes and returns the next queued block. REQUIRES: queued_blocks_ > 0.
std::uint64_t PartitionSampler::pop_block() {
  --queued_blocks_;
  if (!requeued_.empty()) {
    const std::uint64_t block = requeued_.back();
    requeued_.pop_back();
    return block;
  }

  std::pop_heap(cursors_.begin(), cursors_.end(), std::greater());
  Cursor cursor = cursors_.back();
  cursors_.pop_back();

  const Slot& slot = slots_[cursor.slot];
  const std::uint64_t block =
      slot.first_block + (cursor.step + rotation_) % (slot.end_block - slot.first_block);
  ++cursor.step;
  push_cursor(cursor);
  return block;
}

std::optional<RowRange> PartitionSampler::next(const BlockCounts& counts) {
  const std::uint64_t rows_per_block = BlockSampler::rows_per_block(rows_);
  while (has_due_block()) {
    const std::uint64_t block = pop_block();
    const Slot& slot = *std::ranges::upper_bound(slots_, block, {}, &Slot::end_block);
    if (!slot.is_owned || is_taken_[block] || counts.is_trained(progress_->epoch, block)) continue;

    const std::uint64_t first = (block - slot.first_block) * rows_per_block;
    const auto count = static_cast<std::uint32_t>(std::min(rows_per_block, slot.rows - first));
    is_taken_[block] = true;
    taken_.push_back({progress_->epoch, block, {slot.first_row + first, count}});
    return taken_.back().rows;
  }
  return std::nullopt;
}

void PartitionSampler::requeue(std::span<const RowRange> rows) {
  // Match `rows` against taken_, both from the back. The matches may not be consecutive, because
  // workers may have taken blocks in between.
  auto taken = taken_.end();
  while (!rows.empty()) {
    assert(taken != taken_.begin());
    --taken;
    if (taken->rows != rows.back()) continue;

    // A block of an earlier epoch is no longer needed.
    if (taken->epoch == progress_->epoch) {
      is_taken_[taken->block] = false;
      requeued_.push_back(taken->block);
      ++queued_blocks_;
    }
    taken = taken_.erase(taken);
    rows = rows.first(rows.size() - 1);
  }
}

std::vector<BlockSampler::FinishedBlock> PartitionSampler::take_finished(
    std::uint64_t rows, std::span<const RowRange> untrained) {
  trained_rows_ += rows;

  // Credit the trained rows to the blocks in the order in which next() returned them.
  std::set<std::uint64_t> indices;
  while (!taken_.empty()) {
    const TakenBlock& oldest = taken_.front();
    if (oldest.rows.count > trained_rows_ || overlaps_any(oldest.rows, untrained)) break;

    trained_rows_ -= oldest.rows.count;
    std::ranges::upper_bound(slots_, oldest.block, {}, &Slot::end_block)->is_read = true;
    indices.insert(BlockCounts::block_index(oldest.epoch, oldest.block, block_count()));
    taken_.pop_front();
  }

  std::vector<BlockSampler::FinishedBlock> finished;
  for (const std::uint64_t index : indices) finished.push_back({index, BlockCounts::kAssigned});
  return finished;
}

}  // namespace hogwild::sgd
