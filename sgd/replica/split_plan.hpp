#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "sgd/learn/row_queue.hpp"
#include "sgd/replica/block_plan.hpp"
#include "sgd/replica/block_tally.hpp"
#include "sgd/replica/ids.hpp"

namespace hogwild::sgd {

/// Chooses the rows that this member trains on with `--split`, in place of BlockPlan.
///
/// Here it is expensive to read another member's rows, so fast members do not help slow ones. Each
/// segment of the rows has one owner, which follows from the set of members alone. A member trains
/// on those blocks of its segments that BlockTally lacks. The next
/// epoch begins when the tally has all blocks. So a death or a join needs no message.
/// Threads: network thread only.
class SegmentSampler {
 public:
  /// If no block is finished for this long, idle members train on the missing blocks. This keeps
  /// the run going when a worker hangs, or when members have different member lists.
  static constexpr std::chrono::seconds kStallTimeout{30};
  /// More time for each row of the largest segment of text. A worker may read 32 segments before it
  /// reports any work, at some 200,000 rows per second.
  static constexpr std::chrono::microseconds kReadTimePerRow{160};

  /// `self` is this member's key. `is_shuffled`: each segment is a random sample of the rows.
  /// REQUIRES: some segment has rows.
  SegmentSampler(std::span<const std::uint64_t> segment_rows, bool is_shuffled, std::uint64_t seed,
            std::uint64_t self);

  /// Returns the owner of each segment. All members get about as many rows, and most segments keep
  /// their owner when a member comes or goes. Source: rendezvous hashing (Thaler, Ravishankar
  /// 1998) with bounded loads (Mirrokni, Thorup, Zadimoghaddam 2018). REQUIRES: a member.
  [[nodiscard]] std::vector<std::uint64_t> assign_owners(const std::set<std::uint64_t>& members) const;

  /// Follows the keys of the `others` that have the data, and the work of all. Returns true if
  /// segments were dealt anew: rows that still wait for the workers should then be put back.
  bool update(std::set<std::uint64_t> others, const BlockCounts& counts, Instant now);
  /// The next block of this member, or nothing if it has no more in this epoch.
  [[nodiscard]] std::optional<RowRange> next(const BlockCounts& counts);
  /// These results of next() were not trained on.
  void requeue(std::span<const RowRange> rows);
  /// Counts `rows` more as trained. Returns the blocks that this completes, ascending.
  [[nodiscard]] std::vector<BlockSampler::FinishedBlock> take_finished(std::uint64_t rows);

  [[nodiscard]] std::uint64_t block_count() const { return segments_.back().end_block; }

 private:
  struct Segment {
    std::uint64_t first_row = 0;
    std::uint64_t rows = 0;
    std::uint64_t first_block = 0;
    std::uint64_t end_block = 0;
    bool is_owned = false;
  };
  struct TakenBlock {
    std::uint64_t epoch = 0;
    std::uint64_t block = 0;
    RowRange rows;
  };

  void schedule_blocks(const std::set<std::uint64_t>& members);

  // Fixed after construction.
  std::uint64_t rows_;
  bool is_shuffled_;
  std::uint64_t seed_;
  std::uint64_t self_key_;
  std::chrono::microseconds stall_timeout_ = kStallTimeout;

  std::vector<Segment> segments_;
  std::set<std::uint64_t> members_;
  std::optional<BlockCounts::Progress> progress_;
  Instant progress_at_{};
  std::vector<std::uint64_t> queued_;  ///< blocks to look at, the last one first
  std::vector<bool> is_taken_;       ///< by block, in this epoch
  std::deque<TakenBlock> taken_;     ///< and not finished yet
  std::uint64_t trained_rows_ = 0;   ///< of taken_
};

}  // namespace hogwild::sgd
