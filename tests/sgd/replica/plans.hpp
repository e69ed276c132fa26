#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "sgd/replica/block_plan.hpp"

namespace hogwild::sgd {

/// The block plans of one cluster, whose members have the keys 0, 1, and so on.
class Plans {
 public:
  Plans(std::uint64_t rows, std::size_t members) : rows_(rows) {
    for (std::uint64_t key = 0; key < members; ++key) sharers_[key] = {};
    for (std::uint64_t key = 0; key < members; ++key)
      start(key, BlockTally(BlockPlan::block_count_of(rows)));
  }

  /// A member trains on its next block. The others learn of it in hear().
  std::optional<RowRange> train(std::uint64_t key) {
    Member& member = members_.at(key);
    if (const auto later = member.plan.epoch_to_skip_to(0)) member.plan.skip_to(*later);
    const auto rows = member.plan.next(member.tally);
    for (const auto& block : member.plan.take_finished(0)) {
      const auto epoch = member.tally.add(block.index, block.times);
      if (block.times == BlockTally::kOwn) ++member.blocks[*epoch];
      unheard_.emplace_back(key, block);
    }
    return rows;
  }
  /// All hear what all have done.
  void hear() {
    for (const auto& [from, block] : std::exchange(unheard_, {})) {
      for (auto& [key, member] : members_) {
        if (key != from) member.tally.add(block.index, block.times);
      }
    }
    std::uint64_t open = tally().end_epoch();
    for (auto& [key, member] : members_)
      open = std::min(open, sharers_[key].epoch = member.plan.epoch());
    for (auto& [key, member] : members_) {
      member.plan.set_sharers(sharers_);
      member.plan.take_left_over(
          member.tally, [&, self = key](std::uint64_t epoch) { return share_of(self, epoch); });
      member.tally.pass(open);
    }
  }
  void kill(std::uint64_t key) {
    members_.erase(key);
    sharers_.erase(key);
  }
  void join(std::uint64_t key) {
    sharers_[key] = {tally().end_epoch(), tally().end_epoch()};
    start(key, tally());
  }
  [[nodiscard]] bool contains(std::uint64_t key) const { return members_.contains(key); }
  /// That of the first member.
  [[nodiscard]] BlockTally& tally() { return members_.begin()->second.tally; }

 private:
  struct Member {
    BlockPlan plan;
    BlockTally tally;
    std::map<std::uint64_t, std::uint64_t> blocks{};  ///< of its own pieces that it did, by epoch
  };

  void start(std::uint64_t key, const BlockTally& tally) {
    members_.emplace(key, Member{BlockPlan(rows_, 1, key), tally});
    members_.at(key).plan.start(sharers_[key].first_epoch, sharers_);
  }
  BlockPlan::Share share_of(std::uint64_t self, std::uint64_t epoch) {
    BlockPlan::Share share{.count = members_.at(self).blocks[epoch]};
    for (auto& [key, member] : members_) {
      share.first += key < self ? member.blocks[epoch] : 0;
      share.all += member.blocks[epoch];
    }
    return share;
  }

  std::uint64_t rows_;
  std::map<std::uint64_t, Member> members_;
  BlockPlan::Sharers sharers_;
  std::vector<std::pair<std::uint64_t, BlockPlan::FinishedBlock>> unheard_;
};

}  // namespace hogwild::sgd
