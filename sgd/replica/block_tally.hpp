#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "sgd/replica/wire.hpp"

namespace hogwild::sgd {

/// Counts how often the cluster trained on each block of the latest epochs.
///
/// Each delta names the blocks that it was trained on, as entries past the cells of the state
/// (sgd/replica/delta.hpp). So a tally is a function of the applied deltas, like the sums, and part
/// of snapshots. BlockPlan uses it. An epoch is closed when no member has blocks of it any more.
/// Later deltas still correct it while it is kept.
/// Threads: network thread only. Memory: one byte per block of each kept epoch.
class BlockCounts {
 public:
  /// Of an epoch. With more, nothing is counted.
  static constexpr std::uint64_t kMaxBlocksPerEpoch = std::uint64_t{1} << 26U;

  /// Epochs whose blocks are counted from `first_epoch` on. 0 blocks: nothing is counted.
  explicit BlockCounts(std::uint64_t blocks_per_epoch = 0, std::uint64_t first_epoch = 0);

  /// Names a block by its place in an epoch's order. Of epochs that are far apart some blocks have
  /// the same index.
  [[nodiscard]] static std::uint64_t block_index(std::uint64_t epoch, std::uint64_t position,
                                              std::uint64_t blocks_per_epoch);
  /// The values of an entry: the block was in this member's own piece, or left over.
  static constexpr std::uint8_t kAssigned = 1;
  static constexpr std::uint8_t kLeftover = 16;
  /// Adds an entry, a sum of the values above. Returns the epoch of the block, or nothing if that
  /// epoch is not kept.
  std::optional<std::uint64_t> add(std::uint64_t index, std::uint64_t increment);
  /// Whether a member trained on a block, or its epoch is no longer kept.
  [[nodiscard]] bool is_trained(std::uint64_t epoch, std::uint64_t position) const;
  /// Whether no member trained on a block as part of its own piece. This does not change once the
  /// epoch is over. REQUIRES: the epoch is kept.
  [[nodiscard]] bool is_leftover(std::uint64_t epoch, std::uint64_t position) const;
  [[nodiscard]] bool has_epoch(std::uint64_t epoch) const {
    return epoch >= first_ && epoch < end_epoch();
  }
  /// The epoch after the newest one that has a trained block.
  [[nodiscard]] std::uint64_t end_epoch() const { return first_ + epochs_.size(); }
  struct Progress {
    std::uint64_t epoch = 0;
    std::uint64_t blocks = 0;  ///< of this epoch that were trained on
    friend bool operator==(const Progress&, const Progress&) = default;
  };
  /// The newest epoch that was begun, or the next one if it is complete.
  [[nodiscard]] Progress progress() const;
  /// All epochs before this one are over.
  void close_before(std::uint64_t epoch);
  /// All members have reached `epoch`. Closes the earlier epochs that are complete, and very old
  /// ones.
  void advance_to(std::uint64_t epoch);
  /// Sets the number of closed epochs from the final record.
  void set_closed_epochs(std::uint64_t closed_epochs);

  [[nodiscard]] std::uint64_t blocks_per_epoch() const { return blocks_; }
  /// The number of closed epochs, and how many of their blocks no member, or more than one, trained
  /// on.
  [[nodiscard]] std::uint64_t closed_epochs() const { return closed_ - base_; }
  [[nodiscard]] std::uint64_t missed_blocks() const;
  [[nodiscard]] std::uint64_t repeated_blocks() const;

  friend void code(Codec& codec, BlockCounts& counts);

 private:
  struct Epoch {
    /// By position: how often as kOwn, and as kLeftOver; 15 at most.
    std::vector<std::uint8_t> counters;
    std::uint64_t trained = 0;
    std::uint64_t repeated = 0;
  };
  [[nodiscard]] std::size_t max_stored_epochs() const;
  [[nodiscard]] Epoch& find_or_add_epoch(std::uint64_t epoch);
  void evict_oldest_epoch();

  std::uint64_t blocks_ = 0;
  std::uint64_t base_ = 0;    ///< the first epoch that was counted
  std::uint64_t closed_ = 0;  ///< epochs before it are over
  std::uint64_t first_ = 0;   ///< of epochs_
  std::deque<Epoch> epochs_;
  std::uint64_t evicted_missed_ = 0;
  std::uint64_t evicted_repeated_ = 0;
};

}  // namespace hogwild::sgd
