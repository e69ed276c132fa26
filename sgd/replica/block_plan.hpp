#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "sgd/learn/row_queue.hpp"
#include "sgd/replica/block_tally.hpp"

namespace hogwild::sgd {

/// Chooses the rows that this member trains on, so that the cluster samples without replacement.
///
/// The shuffled rows are cut into blocks of block_rows(), and the blocks into one piece per member.
/// A member goes through its piece in a new order in each epoch. No member waits at the end of an
/// epoch: when the first one has finished its piece, slow ones skip the rest of theirs. When all
/// have passed an epoch, they share the blocks that no member trained on. BlockTally has the same
/// content on all members, so this needs no messages. Threads: network thread only.
class BlockSampler {
 public:
  /// Another member, as it is known here.
  struct Participant {
    std::uint64_t first_epoch = 0;
    std::uint64_t epoch = 0;  ///< see BlockPlan::epoch()
  };
  using Participants = std::map<std::uint64_t, Participant>;  ///< by their keys

  /// `self` is this member's key. REQUIRES: rows > 0.
  BlockSampler(std::uint64_t rows, std::uint64_t seed, std::uint64_t self);

  /// Begins with `epoch`, which is shared with `sharers`. This member need not be one of them.
  void start(std::uint64_t epoch, Participants participants);
  [[nodiscard]] bool has_started() const { return !participants_.empty(); }
  /// Sets the members that share the blocks, and their progress.
  void set_participants(Participants participants);
  /// The run ends after `epochs`. A member that is through with them takes blocks that slower ones
  /// have not trained on yet, so that all rows count alike. Two members may take the same block.
  void steal_work_after(double epochs) { steal_after_epochs_ = epochs; }

  /// The next block of this member, or nothing if it has none in the coming epochs. Skips blocks
  /// that `tally` contains. REQUIRES: has_started().
  [[nodiscard]] std::optional<RowRange> next(const BlockCounts& counts = BlockCounts());
  /// Returns untrained results of next(), in their order. They come again.
  void requeue(std::span<const RowRange> rows);
  /// The epoch of the fastest member, if this one is behind it by more than `most` blocks and more
  /// than an eighth of a piece.
  [[nodiscard]] std::optional<std::uint64_t> epoch_to_skip_to(double max_lag_blocks) const;
  /// Goes on with a later epoch, and leaves out what is left of its own pieces before it.
  void skip_to(std::uint64_t epoch);
  /// A member's part of something that is shared out: the units from `first` on, of `all`.
  struct WorkShare {
    std::uint64_t first = 0;
    std::uint64_t count = 0;
    std::uint64_t total = 0;
  };
  /// Takes this member's share of the blocks that are left of epochs that all members have passed.
  /// `share_of` returns which part of an epoch's trained blocks this member trained.
  /// REQUIRES: `tally` has all blocks that the members trained in these epochs. If it lacks some of
  /// this member's own, `tallied` is the first epoch that they may be of.
  void claim_leftovers(const BlockCounts& counts,
                      const std::function<WorkShare(std::uint64_t epoch)>& compute_share,
                      std::optional<std::uint64_t> first_uncounted_epoch = {});
  struct FinishedBlock {
    std::uint64_t index = 0;
    std::uint8_t increment = 0;
  };
  /// Finished blocks since the last call, ascending, for BlockTally::add(). The last `unfinished`
  /// results of next() are not finished yet.
  [[nodiscard]] std::vector<FinishedBlock> take_finished(std::uint64_t unfinished);

  /// The first epoch with blocks of this member that are not trained or not reported yet.
  [[nodiscard]] std::uint64_t epoch() const;
  [[nodiscard]] std::uint64_t first_epoch() const { return first_epoch_; }

  [[nodiscard]] std::uint64_t block_count() const { return block_count_; }
  /// 64 to 256, so that a data set has at least 2,000 blocks if possible.
  [[nodiscard]] static std::uint32_t rows_per_block(std::uint64_t rows);
  [[nodiscard]] static std::uint64_t count_blocks(std::uint64_t rows);

 private:
  struct Block {
    std::uint64_t epoch = 0;
    std::uint64_t index = 0;
    bool is_leftover = false;
  };
  struct Partition {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
  };

  void begin_epoch(std::uint64_t epoch);
  /// The i-th of `size` places in this member's own order of an epoch.
  [[nodiscard]] std::uint64_t permute_index(std::uint64_t epoch, std::uint64_t i,
                                          std::uint64_t size) const;
  void claim_leftovers(std::uint64_t epoch, const BlockCounts& counts, WorkShare share);
  [[nodiscard]] std::optional<Block> find_block_to_steal(const BlockCounts& counts);
  [[nodiscard]] RowRange take(const Block& block);

  // Fixed after construction.
  std::uint64_t rows_;
  std::uint64_t seed_;
  std::uint64_t self_key_;
  std::uint64_t block_count_;
  // Network thread only.
  Participants participants_;
  std::uint64_t first_epoch_ = 0;
  std::uint64_t epoch_ = 0;
  Partition partition_;                      ///< this member's of epoch_
  std::uint64_t partition_position_ = 0;  ///< blocks
  std::uint64_t order_key_ = 0;          ///< the key of drawn_place() in epoch_
  std::uint64_t leftover_epoch_ = 0;     ///< the first one of which nothing was shared out
  double steal_after_epochs_ = 0;           ///< see help_after(); 0: never
  std::uint64_t steal_position_ = 0;  ///< among the blocks of the last two epochs
  std::deque<Block> queued_;           ///< before what is left of piece_: put back, or left over
  std::deque<Block> taken_;          ///< by next(), and not reported yet
};

}  // namespace hogwild::sgd
