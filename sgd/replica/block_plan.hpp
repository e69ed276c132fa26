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
class BlockPlan {
 public:
  /// Another member, as it is known here.
  struct Sharer {
    std::uint64_t first_epoch = 0;
    std::uint64_t epoch = 0;  ///< see BlockPlan::epoch()
  };
  using Sharers = std::map<std::uint64_t, Sharer>;  ///< by their keys

  /// `self` is this member's key. REQUIRES: rows > 0.
  BlockPlan(std::uint64_t rows, std::uint64_t seed, std::uint64_t self);

  /// Begins with `epoch`, which is shared with `sharers`. This member need not be one of them.
  void start(std::uint64_t epoch, Sharers sharers);
  [[nodiscard]] bool has_started() const { return !sharers_.empty(); }
  /// Sets the members that share the blocks, and their progress.
  void set_sharers(Sharers sharers);
  /// The run ends after `epochs`. A member that is through with them takes blocks that slower ones
  /// have not trained on yet, so that all rows count alike. Two members may take the same block.
  void help_after(double epochs) { last_epochs_ = epochs; }

  /// The next block of this member, or nothing if it has none in the coming epochs. Skips blocks
  /// that `tally` contains. REQUIRES: has_started().
  [[nodiscard]] std::optional<RowRange> next(const BlockTally& tally = BlockTally());
  /// Returns untrained results of next(), in their order. They come again.
  void put_back(std::span<const RowRange> rows);
  /// The epoch of the fastest member, if this one is behind it by more than `most` blocks and more
  /// than an eighth of a piece.
  [[nodiscard]] std::optional<std::uint64_t> epoch_to_skip_to(double most) const;
  /// Goes on with a later epoch, and leaves out what is left of its own pieces before it.
  void skip_to(std::uint64_t epoch);
  /// A member's part of something that is shared out: the units from `first` on, of `all`.
  struct Share {
    std::uint64_t first = 0;
    std::uint64_t count = 0;
    std::uint64_t all = 0;
  };
  /// Takes this member's share of the blocks that are left of epochs that all members have passed.
  /// `share_of` returns which part of an epoch's trained blocks this member trained.
  /// REQUIRES: `tally` has all blocks that the members trained in these epochs. If it lacks some of
  /// this member's own, `tallied` is the first epoch that they may be of.
  void take_left_over(const BlockTally& tally,
                      const std::function<Share(std::uint64_t epoch)>& share_of,
                      std::optional<std::uint64_t> tallied = {});
  struct FinishedBlock {
    std::uint64_t index = 0;
    std::uint8_t times = 0;
  };
  /// Finished blocks since the last call, ascending, for BlockTally::add(). The last `unfinished`
  /// results of next() are not finished yet.
  [[nodiscard]] std::vector<FinishedBlock> take_finished(std::uint64_t unfinished);

  /// The first epoch with blocks of this member that are not trained or not reported yet.
  [[nodiscard]] std::uint64_t epoch() const;
  [[nodiscard]] std::uint64_t first_epoch() const { return first_epoch_; }

  [[nodiscard]] std::uint64_t block_count() const { return block_count_; }
  /// 64 to 256, so that a data set has at least 2,000 blocks if possible.
  [[nodiscard]] static std::uint32_t block_rows(std::uint64_t rows);
  [[nodiscard]] static std::uint64_t block_count_of(std::uint64_t rows);

 private:
  struct Block {
    std::uint64_t epoch = 0;
    std::uint64_t index = 0;
    bool is_left_over = false;
  };
  struct Piece {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
  };

  void begin_epoch(std::uint64_t epoch);
  /// The i-th of `size` places in this member's own order of an epoch.
  [[nodiscard]] std::uint64_t drawn_place(std::uint64_t epoch, std::uint64_t i,
                                          std::uint64_t size) const;
  void take_left_over(std::uint64_t epoch, const BlockTally& tally, Share share);
  [[nodiscard]] std::optional<Block> block_to_help_with(const BlockTally& tally);
  [[nodiscard]] RowRange take(const Block& block);

  // Fixed after construction.
  std::uint64_t rows_;
  std::uint64_t seed_;
  std::uint64_t own_key_;
  std::uint64_t block_count_;
  // Network thread only.
  Sharers sharers_;
  std::uint64_t first_epoch_ = 0;
  std::uint64_t epoch_ = 0;
  Piece piece_;                      ///< this member's of epoch_
  std::uint64_t done_of_piece_ = 0;  ///< blocks
  std::uint64_t order_ = 0;          ///< the key of drawn_place() in epoch_
  std::uint64_t open_epoch_ = 0;     ///< the first one of which nothing was shared out
  double last_epochs_ = 0;           ///< see help_after(); 0: never
  std::uint64_t help_position_ = 0;  ///< among the blocks of the last two epochs
  std::deque<Block> next_;           ///< before what is left of piece_: put back, or left over
  std::deque<Block> taken_;          ///< by next(), and not reported yet
};

}  // namespace hogwild::sgd
