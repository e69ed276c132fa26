#pragma once

#include <cstdint>
#include <optional>

#include "sgd/job/sampling/block_counts.hpp"

namespace hogwild::sgd {

/// One member's part in a *sweep*, which divides the blocks that have never been trained on among
/// all current members.
///
/// The owner of a block depends only on the number of the sweep and on the members, so members need
/// not agree on which blocks are left. Each sweep chooses other owners. The share of a slow or dead
/// member therefore shrinks by the number of members with every further sweep.
class BlockSweep {
 public:
  /// Creates the part of the member with this `rank` among `members`.
  /// REQUIRES: rank < members.
  BlockSweep(std::uint64_t number, std::uint64_t rank, std::uint64_t members)
      : number_(number), rank_(rank), members_(members) {}

  [[nodiscard]] std::uint64_t number() const { return number_; }
  [[nodiscard]] std::uint64_t members() const { return members_; }
  /// Returns true if `block` is this member's, and has never been trained on.
  [[nodiscard]] bool includes(std::uint64_t block, const BlockCounts& counts) const;
  /// Returns the next block for which includes() is true, or nullopt at the end of the sweep.
  [[nodiscard]] std::optional<std::uint64_t> next(const BlockCounts& counts);
  /// Returns true if next() has passed all blocks.
  [[nodiscard]] bool is_done(const BlockCounts& counts) const {
    return position_ == counts.blocks_per_epoch();
  }

 private:
  std::uint64_t number_;
  std::uint64_t rank_;
  std::uint64_t members_;
  std::uint64_t position_ = 0;  ///< The number of blocks that next() has passed.
};

}  // namespace hogwild::sgd
