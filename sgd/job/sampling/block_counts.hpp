#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

/// Counts how often the cluster has trained on each block of rows in recent epochs.
///
/// Each delta lists the blocks whose gradients it contains (sgd/cluster/replica/delta.hpp). Like
/// the model, the counts are therefore a function of the applied deltas, and they are part of
/// snapshots. The samplers read them to find untrained blocks.
///
/// An epoch is closed once no member is expected to train on it any more. Only closed epochs count
/// towards missed_blocks() and repeated_blocks(). Late deltas still correct a closed epoch until it
/// is evicted.
///
/// Uses one byte per block of each stored epoch. Not thread-safe.
class BlockCounts {
 public:
  /// The maximum number of blocks per epoch. Counting is disabled if an epoch has more blocks.
  static constexpr std::uint64_t kMaxBlocksPerEpoch = std::uint64_t{1} << 26U;

  /// Creates empty counts. If `blocks_per_epoch` is 0, counting is disabled.
  explicit BlockCounts(std::uint64_t blocks_per_epoch = 0);

  /// Returns the index that identifies block number `position` of `epoch` in a delta. Indices have
  /// 31 bits and wrap around, so epochs that are far apart share indices.
  [[nodiscard]] static std::uint64_t block_index(std::uint64_t epoch, std::uint64_t position,
                                                 std::uint64_t blocks_per_epoch);
  /// The increment for a block that was trained on by the member it was assigned to.
  static constexpr std::uint8_t kAssigned = 1;
  /// The increment for a leftover block, which one member trained on in place of the assigned
  /// member.
  static constexpr std::uint8_t kLeftover = 16;
  /// Records a visit to the block whose block_index() is `index`. `increment` is a sum of kAssigned
  /// and kLeftover values. Returns the block's epoch. Returns nullopt if counting is disabled, or
  /// if the epoch has been evicted or is implausibly far ahead. Visits in an evicted epoch are
  /// still included in visits().
  std::optional<std::uint64_t> add(std::uint64_t index, std::uint64_t increment);
  /// Returns true if any member has trained on block `position` in `epoch`, or if that epoch has
  /// been evicted.
  [[nodiscard]] bool is_trained(std::uint64_t epoch, std::uint64_t position) const;
  /// Returns true if no member has trained on block `position` in any epoch. Once the first epoch
  /// has been evicted, this is false for all blocks.
  [[nodiscard]] bool is_never_trained(std::uint64_t position) const;
  /// Returns the number of blocks for which is_never_trained() is true. Takes O(1) time.
  [[nodiscard]] std::uint64_t never_trained_blocks() const { return never_trained_; }
  /// Returns true if block `position` is a leftover of `epoch`, meaning that its assigned member
  /// has not trained on it. The result no longer changes once all members have passed the epoch.
  /// REQUIRES: has_epoch(epoch).
  [[nodiscard]] bool is_leftover(std::uint64_t epoch, std::uint64_t position) const;
  /// Returns true if the counts of `epoch` are stored. They are stored from the start of the epoch
  /// until it is evicted.
  [[nodiscard]] bool has_epoch(std::uint64_t epoch) const {
    return epoch >= first_ && epoch < end_epoch();
  }
  /// Returns the epoch after the newest stored one, or the first epoch if none is stored.
  [[nodiscard]] std::uint64_t end_epoch() const { return first_ + epochs_.size(); }
  /// The cluster's position in training: an epoch, and how much of that epoch is done.
  struct Progress {
    std::uint64_t epoch = 0;
    std::uint64_t blocks = 0;  ///< the number of trained blocks in `epoch`
    friend bool operator==(const Progress&, const Progress&) = default;
  };
  /// Returns the progress in the newest epoch, or the start of the next epoch if the newest one is
  /// complete.
  [[nodiscard]] Progress progress() const;
  /// Closes all epochs before `epoch`, meaning that no more training is expected in them. Counts
  /// are kept only for the last 8 closed epochs.
  void close_before(std::uint64_t epoch);
  /// Records that all members have reached `epoch`. Closes the earlier epochs that are complete or
  /// more than 32 epochs old. No more training is expected on a closed epoch.
  void advance_to(std::uint64_t epoch);
  /// Overrides the number of closed epochs with the value from the run's final record, so that all
  /// members report the same statistics.
  void set_closed_epochs(std::uint64_t closed_epochs);

  [[nodiscard]] std::uint64_t blocks_per_epoch() const { return blocks_; }
  /// Returns the number of closed epochs, on which no more training is expected.
  [[nodiscard]] std::uint64_t closed_epochs() const { return closed_; }
  /// Returns the number of blocks of rows that no member trained on, summed over closed epochs.
  [[nodiscard]] std::uint64_t missed_blocks() const;
  /// Returns the number of blocks of rows that were trained on more than once in the same epoch,
  /// summed over closed epochs.
  [[nodiscard]] std::uint64_t repeated_blocks() const;

  /// The number of times that blocks were trained on (visited), in both closed and open epochs.
  struct Visits {
    std::uint64_t first = 0;  ///< first visits to a block within an epoch
    std::uint64_t extra = 0;  ///< all other visits, which duplicated earlier work
  };
  /// Returns the numbers of first and extra visits. Only the total number of visits is known for
  /// evicted epochs, so any visits in excess of the number of blocks are counted as extra. Takes
  /// O(stored epochs) time.
  [[nodiscard]] Visits visits() const;

  /// Encodes or decodes `counts`, depending on the direction of `codec`.
  friend void code(Codec& codec, BlockCounts& counts);

 private:
  struct Epoch {
    /// The visit counters, one byte per block. The low 4 bits count kAssigned visits, and the high
    /// 4 bits count kLeftover visits. Both counters saturate at 15.
    std::vector<std::uint8_t> counters;
    std::uint64_t trained = 0;   ///< blocks trained on at least once
    std::uint64_t repeated = 0;  ///< blocks trained on at least twice
    std::uint64_t visits = 0;    ///< the sum of the counters, without saturation
  };
  [[nodiscard]] std::size_t max_stored_epochs() const;
  [[nodiscard]] Epoch& find_or_add_epoch(std::uint64_t epoch);
  void evict_oldest_epoch();
  [[nodiscard]] std::uint64_t count_never_trained() const;

  std::uint64_t blocks_ = 0;  ///< the number of blocks per epoch; 0 if counting is disabled
  std::uint64_t closed_ = 0;  ///< the first epoch that is not closed
  std::uint64_t first_ = 0;   ///< the epoch of epochs_.front()
  std::deque<Epoch> epochs_;
  std::uint64_t never_trained_ = blocks_;
  std::uint64_t evicted_missed_ = 0;
  std::uint64_t evicted_repeated_ = 0;
  /// The number of visits in evicted epochs, including visits reported after the eviction.
  std::uint64_t evicted_visits_ = 0;
};

}  // namespace hogwild::sgd
