#include "sgd/job/sampling/block_sweep.hpp"

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {

bool BlockSweep::includes(std::uint64_t block, const BlockCounts& counts) const {
  return mix64(mix64(number_) + block) % members_ == rank_ && counts.is_never_trained(block);
}

std::optional<std::uint64_t> BlockSweep::next(const BlockCounts& counts) {
  // Each sweep and each member starts elsewhere. Otherwise, a member would meet exactly the blocks
  // that are in flight from the previous sweep, or at a member with another list of members.
  const std::uint64_t blocks = counts.blocks_per_epoch();
  const std::uint64_t start = mix64(mix64(number_) ^ mix64(rank_)) % blocks;
  while (!is_done(counts)) {
    const std::uint64_t block = (start + position_) % blocks;
    ++position_;
    if (includes(block, counts)) return block;
  }
  return std::nullopt;
}

}  // namespace hogwild::sgd
