#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/base/row_range.hpp"
#include "sgd/job/sampling/block_counts.hpp"
#include "sgd/job/sampling/block_sampler.hpp"
#include "sgd/job/sampling/partition.hpp"

namespace hogwild::sgd {

/// A set of member keys. A key is usually the hash of the member's name.
using MemberKeys = std::set<std::uint64_t>;

/// Assigns each of the `partitions` to one of the `members`, and returns the owners' keys. Every
/// member must be able to read every partition.
///
/// A member keeps the segments that it has parsed, except for any that are handed over to a joiner.
/// The remaining partitions are divided in proportion to the bytes that each member has parsed, or
/// equally if nothing has been parsed. Most partitions keep their owner when a member joins or
/// leaves. The data statistics, SGD and the refinement all use this assignment, so each member
/// reads only its own share.
/// Source: rendezvous hashing (Thaler and Ravishankar, 1998) with bounded loads (Mirrokni, Thorup
/// and Zadimoghaddam, 2018).
/// REQUIRES: `members` is not empty if there are partitions.
[[nodiscard]] std::vector<std::uint64_t> assign_owners(std::span<const Partition> partitions,
                                                       const MemberKeys& members);

/// Chooses the rows that this member trains on when the data is divided among members (--split or
/// --shard). In that case, it is used instead of BlockSampler.
///
/// Reading another member's rows is expensive or impossible, so fast members do not take over work
/// from slow members. Each partition has one owner, and the choice of owner depends only on the set
/// of readers. A member trains on the blocks of its partitions that BlockCounts does not show as
/// trained, and the next epoch begins when all blocks are trained. A failure or a join therefore
/// needs no messages.
///
/// Shards may differ in size and content. If each shard were trained at its own pace, every epoch
/// would end with rows from only the largest or slowest shard, and the model would be biased
/// towards that shard. limit_lead() prevents that.
///
/// Not thread-safe.
class PartitionSampler {
 public:
  /// If the cluster finishes no block for this long, idle members train on all missing blocks. This
  /// keeps the run going when a worker hangs, or when members have different member lists.
  static constexpr std::chrono::seconds kStallTimeout{30};
  /// For text input, kStallTimeout is extended by this amount for each row of the largest
  /// partition. A worker may have to read 32 partitions, at about 200,000 rows per second, before
  /// it reports any work.
  static constexpr std::chrono::microseconds kReadTimePerRow{160};
  /// The amount of page cache needed to stream one segment from disk. The kernel reads ahead in
  /// each of the segment's arrays, usually by up to a megabyte.
  static constexpr double kStreamBytes = 4 << 20;

  /// Creates a sampler for the member with the unique key `self`. `shard` is that member's shard,
  /// if it has one. `is_shuffled` is true if each partition is a random sample of the rows. `seed`
  /// determines the sampling order.
  /// REQUIRES: at least one partition has rows.
  PartitionSampler(std::span<const Partition> partitions, std::optional<ShardKey> shard,
                   bool is_shuffled, std::uint64_t seed, std::uint64_t self);

  /// Limits how far this member may run ahead of the cluster. The fraction of its own rows that it
  /// has finished may exceed the cluster's progress through the epoch only by a margin. `rows` is
  /// that margin, in rows.
  /// REQUIRES: this member can read only one partition.
  void limit_lead(double rows);
  /// Sets the memory available for rows to `memory_bytes`. `total_bytes` is the total size of the
  /// rows. The sampler then interleaves as many segments as fit in that memory, either whole or
  /// streamed. Call this before update().
  void limit_memory(double memory_bytes, double total_bytes);

  /// Reassigns the partitions to members if the members changed, a new epoch began or training has
  /// stalled. `readers` are the members that can read these rows, including this one, and `counts`
  /// shows the cluster's progress. Returns true after a reassignment; the caller should then
  /// requeue() the rows that are still waiting for a worker.
  ///
  /// `unready` are the readers that are still parsing their rows. Until such a reader is ready, its
  /// partitions stay with their previous owners, provided that these have parsed them.
  bool update(MemberKeys readers, const BlockCounts& counts, Instant now, MemberKeys unready = {});
  /// Returns the rows of this member's next block that `counts` does not show as trained, or
  /// nullopt if it must wait for other members.
  [[nodiscard]] std::optional<RowRange> next(const BlockCounts& counts);
  /// Requeues blocks that were not trained on, so that next() can return them again.
  /// REQUIRES: `rows` were returned by next() in this order, and are not finished.
  void requeue(std::span<const RowRange> rows);
  /// Returns the blocks that are now complete; see BlockSampler::take_finished().
  [[nodiscard]] std::vector<BlockSampler::FinishedBlock> take_finished(
      std::uint64_t rows, std::span<const RowRange> untrained = {});

  /// Returns true if this member has blocks that it may take, or has not finished.
  [[nodiscard]] bool has_work() const { return has_due_block() || !taken_.empty(); }

  /// This member's part of the work, in fractions of all rows.
  struct Load {
    double owned = 0;
    double unread = 0;  ///< The unparsed rows that this process owns, or is still reading.
  };
  /// `is_parser` is false if the segments that were parsed under this member's name were parsed by
  /// an earlier process.
  [[nodiscard]] Load load(bool is_parser) const;

  /// Returns the number of blocks per epoch. Blocks never span two partitions.
  [[nodiscard]] static std::uint64_t count_blocks(std::span<const Partition> partitions);
  /// Returns the number of passes made over each of the `partitions`, according to `counts`.
  [[nodiscard]] static std::vector<double> count_epochs(std::span<const Partition> partitions,
                                                        const BlockCounts& counts);

 private:
  /// A partition and its blocks.
  struct Slot {
    std::uint64_t first_row = 0;
    std::uint64_t rows = 0;
    std::uint64_t first_block = 0;
    std::uint64_t end_block = 0;
    bool is_readable = false;
    bool is_owned = false;
    bool is_read = false;  ///< True once this member has trained on one of the blocks.
  };
  /// Points to the next block of a partition that this member owns. The cursor with the lowest
  /// position is served first.
  struct Cursor {
    double position = 0;
    std::size_t slot = 0;
    std::uint64_t step = 0;  ///< The number of blocks that the cursor has passed.
    double group = 0;
    /// A random value between 0 and 1 that is added to `step` when computing `position`.
    double offset = 0;

    friend auto operator<=>(const Cursor&, const Cursor&) = default;
  };
  struct TakenBlock {
    std::uint64_t epoch = 0;
    std::uint64_t block = 0;
    RowRange rows;
  };

  [[nodiscard]] static std::vector<Slot> lay_out_blocks(std::span<const Partition> partitions);
  [[nodiscard]] std::uint64_t block_count() const { return slots_.back().end_block; }
  /// Returns true if a block is queued, and limit_lead() allows this member to take it.
  [[nodiscard]] bool has_due_block() const;
  /// Assigns the partitions to `members`, and queues this member's blocks.
  void schedule_blocks(const MemberKeys& members);
  [[nodiscard]] std::size_t count_groups(std::size_t owned_partitions) const;
  void queue_blocks(const std::map<std::uint64_t, const Slot*>& owned, std::uint64_t epoch_seed);
  void push_cursor(Cursor cursor);
  [[nodiscard]] std::uint64_t pop_block();

  // Fixed before the first update().
  std::vector<Partition> partitions_;
  std::uint64_t rows_;
  bool is_shuffled_;
  std::size_t max_mixed_segments_ = partitions_.size();
  std::uint64_t seed_;
  std::uint64_t self_key_;
  std::chrono::microseconds stall_timeout_ = kStallTimeout;

  std::vector<Slot> slots_;
  MemberKeys members_;
  MemberKeys unready_;  ///< see update()
  std::optional<double> max_lead_blocks_;
  std::size_t scheduled_blocks_ = 0;  ///< the value of queued_blocks_ after schedule_blocks()
  std::optional<BlockCounts::Progress> progress_;
  Instant progress_at_{};
  /// The number of candidate blocks in cursors_ and requeued_.
  std::size_t queued_blocks_ = 0;
  std::vector<Cursor> cursors_;          ///< a min-heap, ordered by position
  std::uint64_t rotation_ = 0;           ///< the block offset at which each cursor starts
  std::vector<std::uint64_t> requeued_;  ///< requeued blocks; served first, in LIFO order
  std::vector<bool> is_taken_;           ///< true for each block that next() returned in this epoch
  std::deque<TakenBlock> taken_;         ///< blocks returned by next(), but not yet finished
  /// The number of trained rows not yet counted towards a finished block.
  std::uint64_t trained_rows_ = 0;
};

}  // namespace hogwild::sgd
