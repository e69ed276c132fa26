#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "sgd/job/sampling/block_sampler.hpp"

namespace hogwild::sgd {

/// Simulates the block samplers of a cluster whose members have the keys 0, 1, and so on.
class SamplerCluster {
 public:
  SamplerCluster(std::uint64_t rows, std::size_t members) : rows_(rows) {
    for (std::uint64_t key = 0; key < members; ++key) participants_[key] = {};
    for (std::uint64_t key = 0; key < members; ++key) {
      start(key, BlockCounts(BlockSampler::count_blocks(rows)));
    }
  }

  /// Trains one member on its next block. The other members learn of it in exchange_deltas().
  std::optional<RowRange> train(std::uint64_t key) {
    Member& member = members_.at(key);
    if (const auto later = member.sampler.epoch_to_skip_to(0)) member.sampler.skip_to(*later);
    const auto rows = member.sampler.next(member.counts);
    for (const auto& block : member.sampler.take_finished(rows ? rows->count : 0)) {
      const auto epoch = member.counts.add(block.index, block.increment);
      if (block.increment == BlockCounts::kAssigned) ++member.blocks[*epoch];
      undelivered_.emplace_back(key, block);
    }
    return rows;
  }
  /// Delivers all block reports, then lets each member claim leftovers and close epochs.
  void exchange_deltas() {
    for (const auto& [from, block] : std::exchange(undelivered_, {})) {
      for (auto& [key, member] : members_) {
        if (key != from) member.counts.add(block.index, block.increment);
      }
    }
    std::uint64_t open = counts().end_epoch();
    for (auto& [key, member] : members_) {
      open = std::min(open, participants_[key].epoch = member.sampler.epoch());
    }
    for (auto& [key, member] : members_) {
      member.sampler.set_participants(participants_);
      member.sampler.claim_leftovers(member.counts, [&, self = key](std::uint64_t epoch) {
        return compute_share(self, epoch);
      });
      member.counts.advance_to(open);
    }
  }
  void kill(std::uint64_t key) {
    members_.erase(key);
    participants_.erase(key);
  }
  void join(std::uint64_t key) {
    participants_[key] = {counts().end_epoch(), counts().end_epoch()};
    start(key, counts());
  }
  [[nodiscard]] bool contains(std::uint64_t key) const { return members_.contains(key); }
  /// Returns the block counts of the first member.
  [[nodiscard]] BlockCounts& counts() { return members_.begin()->second.counts; }

 private:
  struct Member {
    BlockSampler sampler;
    BlockCounts counts;
    std::map<std::uint64_t, std::uint64_t> blocks{};  ///< assigned blocks trained, by epoch
  };

  void start(std::uint64_t key, const BlockCounts& counts) {
    members_.emplace(key, Member{BlockSampler(rows_, 1, key), counts});
    members_.at(key).sampler.start(participants_[key].first_epoch, participants_);
  }
  BlockSampler::WorkShare compute_share(std::uint64_t self, std::uint64_t epoch) {
    BlockSampler::WorkShare share{.count = members_.at(self).blocks[epoch]};
    for (auto& [key, member] : members_) {
      share.first += key < self ? member.blocks[epoch] : 0;
      share.total += member.blocks[epoch];
    }
    return share;
  }

  std::uint64_t rows_;
  std::map<std::uint64_t, Member> members_;
  BlockSampler::Participants participants_;
  std::vector<std::pair<std::uint64_t, BlockSampler::FinishedBlock>> undelivered_;
};

}  // namespace hogwild::sgd
