#pragma once

// sgd/job/sampling/ decides which node trains on which rows, without sending any extra messages.
//
// The goal is sampling without replacement across the cluster: in each epoch, every row is trained
// on exactly once, although members differ in speed, join and fail. The unit of work is a block of
// 64 to 256 consecutive rows of the shuffled training set.
//
//   BlockSampler      the default, where all members have all rows and can take over work
//   BlockSweep        divides the blocks that a short run with BlockSampler would otherwise miss
//   PartitionSampler  for --split and --shard, where each member reads only its own partitions
//   BlockCounts       how often the cluster has trained on each block in recent epochs
//
// The caller (RowFeeder on a node) takes row ranges from a sampler's next() and queues them for the
// workers. It adds the blocks from take_finished() to the node's next delta. Every replica applies
// that delta to its BlockCounts, so the counts converge on all members just as the model does. The
// samplers read the counts to skip trained blocks and to find blocks that no member trained on.
//
// See docs/internals/protocol.md, "Dividing the rows".

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "sgd/base/row_range.hpp"
#include "sgd/job/sampling/block_counts.hpp"
#include "sgd/job/sampling/block_sweep.hpp"

namespace hogwild::sgd {

/// Returns true if `block` shares a row with any of the `ranges`.
[[nodiscard]] bool overlaps_any(RowRange block, std::span<const RowRange> ranges);

/// Chooses the rows that this member trains on, so that the cluster samples without replacement.
///
/// The shuffled rows are cut into blocks, and the blocks into one partition per member. A member
/// visits its partition in a new order in each epoch. There is no barrier between epochs: when the
/// fastest member finishes its partition, slow members skip the rest of theirs. Once all members
/// have passed an epoch, they divide up its leftover blocks, which no member trained on.
/// BlockCounts is replicated, so this needs no messages.
///
/// A short run may end before the leftovers have had their turn. require_every_row() prevents that.
///
/// Not thread-safe.
class BlockSampler {
 public:
  /// The last known progress of a member that takes part in sampling.
  struct Participant {
    std::uint64_t first_epoch = 0;  ///< the first epoch in which the member has a partition
    std::uint64_t epoch = 0;        ///< the member's current epoch; see BlockSampler::epoch()
  };
  /// Maps member keys to their progress. A key is any number that is unique to a member and that
  /// all members agree on; the order of keys determines the order of partitions.
  using Participants = std::map<std::uint64_t, Participant>;

  /// Creates a sampler for the member whose key is `self`. `rows` is the number of training rows.
  /// All members must use the same `rows` and `seed`.
  /// REQUIRES: rows > 0.
  BlockSampler(std::uint64_t rows, std::uint64_t seed, std::uint64_t self);

  /// Starts sampling at `epoch`, dividing the blocks of rows among the members in `participants`.
  /// This member is included automatically.
  void start(std::uint64_t epoch, Participants participants);
  [[nodiscard]] bool has_started() const { return !participants_.empty(); }
  /// Updates the set of participating members and their progress. The new partitions take effect in
  /// the next epoch.
  void set_participants(Participants participants);

  /// Returns the rows of this member's next block, skipping blocks that `counts` shows as trained.
  /// Returns nullopt if the member has no block in the next few epochs, or is held back.
  /// REQUIRES: has_started().
  [[nodiscard]] std::optional<RowRange> next(const BlockCounts& counts = BlockCounts());
  /// Requeues blocks that were not trained on, so that next() returns them before any other blocks.
  /// REQUIRES: `rows` were returned by next() in this order, and have not been reported as
  /// finished.
  void requeue(std::span<const RowRange> rows);
  /// Returns the epoch of the fastest member if this member has fallen too far behind, and nullopt
  /// otherwise. The lag is measured to the start of that epoch. It is too large if it exceeds both
  /// `max_lag_blocks` blocks and an eighth of this member's share of an epoch.
  [[nodiscard]] std::optional<std::uint64_t> epoch_to_skip_to(double max_lag_blocks) const;
  /// Jumps ahead to `epoch`, abandoning the rest of this member's partitions in earlier epochs.
  /// REQUIRES: `epoch` is later than the epoch that is being sampled.
  void skip_to(std::uint64_t epoch);
  /// One member's proportional share of some work: the interval [first, first + count) out of
  /// `total` units. The intervals of all members are disjoint.
  struct WorkShare {
    std::uint64_t first = 0;
    std::uint64_t count = 0;
    std::uint64_t total = 0;
  };
  /// For each epoch that all members have passed, queues this member's share of the leftover blocks
  /// (blocks of rows that were skipped by their assigned member). `compute_share(epoch)` returns
  /// this member's share of the blocks trained in that epoch, and the leftovers are divided in the
  /// same proportion.
  /// REQUIRES: `counts` includes all blocks that the members trained on in these epochs. If some of
  /// this member's blocks are missing from it, `first_uncounted_epoch` is the earliest epoch that
  /// may be affected.
  void claim_leftovers(const BlockCounts& counts,
                       const std::function<WorkShare(std::uint64_t epoch)>& compute_share,
                       std::optional<std::uint64_t> first_uncounted_epoch = {});

  /// Holds this member back before `epoch`, until every block has been trained on at least once.
  void require_every_row(std::uint64_t epoch) { held_epoch_ = epoch; }
  /// Returns true if this member is held back, and has reported all of its blocks. The remaining
  /// blocks are then in the hands of other members, or of nobody.
  [[nodiscard]] bool is_held_back(const BlockCounts& counts) const;
  /// Starts the BlockSweep with this `number` among the current participants. Until every block has
  /// been trained on, next() then returns only this member's blocks of that sweep. REQUIRES:
  /// has_started().
  void start_sweep(std::uint64_t number);
  /// Returns true if the number of participants has changed since the last start_sweep().
  [[nodiscard]] bool is_sweep_outdated() const {
    return sweep_ && sweep_->members() != participants_.size();
  }
  /// Returns the number of the last sweep, or 0 if there has been none.
  [[nodiscard]] std::uint64_t sweep_number() const { return sweep_ ? sweep_->number() : 0; }

  /// A trained block, as reported in a delta and passed to BlockCounts::add().
  struct FinishedBlock {
    std::uint64_t index = 0;     ///< encodes the epoch and the block's position in it
    std::uint8_t increment = 0;  ///< BlockCounts::kAssigned or BlockCounts::kLeftover
  };
  /// Records that more rows have been trained on; `rows` is their number. Returns the blocks that
  /// are now complete, sorted by index. The rows are credited to the blocks in the order of next(),
  /// up to the first block that is known to have `untrained` rows.
  [[nodiscard]] std::vector<FinishedBlock> take_finished(std::uint64_t rows,
                                                         std::span<const RowRange> untrained = {});

  /// Returns the earliest epoch in which this member still has assigned blocks to train on or to
  /// report through take_finished().
  [[nodiscard]] std::uint64_t epoch() const;
  /// Returns the epoch that was passed to start().
  [[nodiscard]] std::uint64_t first_epoch() const { return first_epoch_; }

  /// Returns the number of blocks (runs of 64 to 256 consecutive rows) per epoch.
  [[nodiscard]] std::uint64_t block_count() const { return block_count_; }
  /// Returns the block size for a data set of `rows` rows: 64, 128 or 256. The result is the
  /// largest size that yields at least 512 blocks, or 64 if no size does.
  [[nodiscard]] static std::uint32_t rows_per_block(std::uint64_t rows);
  /// Returns the number of blocks in a data set of `rows` rows. The last block may be partial.
  [[nodiscard]] static std::uint64_t count_blocks(std::uint64_t rows);

 private:
  struct Block {
    std::uint64_t epoch = 0;
    std::uint64_t index = 0;
    bool is_leftover = false;
  };
  /// A range of blocks. Indices are taken modulo block_count().
  struct Partition {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
  };

  void begin_epoch(std::uint64_t epoch);
  /// Returns element `i` of a permutation of [0, size) that depends on the epoch and the member.
  [[nodiscard]] std::uint64_t permute_index(std::uint64_t epoch, std::uint64_t i,
                                            std::uint64_t size) const;
  void claim_leftovers(std::uint64_t epoch, const BlockCounts& counts, WorkShare share);
  [[nodiscard]] RowRange locate(const Block& block) const;
  [[nodiscard]] RowRange take(const Block& block);
  [[nodiscard]] bool is_taken(std::uint64_t index) const;
  [[nodiscard]] bool is_sweeping(const BlockCounts& counts) const {
    return sweep_ && counts.never_trained_blocks() > 0;
  }
  /// Returns true if require_every_row() still keeps this member out of `epoch`.
  [[nodiscard]] bool is_barred_from(std::uint64_t epoch, const BlockCounts& counts) const {
    return held_epoch_ && epoch >= *held_epoch_ && counts.never_trained_blocks() > 0;
  }
  [[nodiscard]] std::optional<RowRange> next_in_sweep(const BlockCounts& counts);

  // Fixed after construction.
  std::uint64_t rows_;
  std::uint64_t seed_;
  std::uint64_t self_key_;
  std::uint64_t block_count_;
  // Sampling state.
  Participants participants_;
  std::uint64_t first_epoch_ = 0;
  std::uint64_t epoch_ = 0;
  Partition partition_;                   ///< this member's blocks in epoch_
  std::uint64_t partition_position_ = 0;  ///< the number of blocks visited in partition_
  std::uint64_t order_key_ = 0;           ///< the seed used by permute_index() for epoch_
  std::uint64_t leftover_epoch_ = 0;      ///< the first epoch with unclaimed leftovers
  std::deque<Block> queued_;              ///< requeued and leftover blocks; served first
  std::deque<Block> taken_;               ///< blocks returned by next(), but not yet reported
  /// The number of trained rows not yet counted towards a finished block.
  std::uint64_t trained_rows_ = 0;
  std::optional<std::uint64_t> held_epoch_;  ///< see require_every_row()
  std::optional<BlockSweep> sweep_;
};

}  // namespace hogwild::sgd
