#include "sgd/replica/block_plan.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <numeric>
#include <utility>

#include "sgd/data/mix64.hpp"

namespace hogwild::sgd {
namespace {

/// The number of epochs that a member without own blocks looks ahead in one call.
constexpr int kEpochsAhead = 4;
/// So many rows may come from a disk, which is twice as fast if they are read in order. They are
/// shuffled already, so only the first block differs from epoch to epoch.
constexpr std::uint64_t kManyRows = 250'000;

}  // namespace

std::uint32_t BlockPlan::block_rows(std::uint64_t rows) {
  return static_cast<std::uint32_t>(
      std::clamp<std::uint64_t>(std::bit_floor(std::max<std::uint64_t>(rows / 512, 1)), 64, 256));
}

std::uint64_t BlockPlan::block_count_of(std::uint64_t rows) {
  return (rows + block_rows(rows) - 1) / block_rows(rows);
}

BlockPlan::BlockPlan(std::uint64_t rows, std::uint64_t seed, std::uint64_t self)
    : rows_(rows), seed_(seed), own_key_(self), block_count_(block_count_of(rows)) {
  assert(rows > 0);
}

void BlockPlan::start(std::uint64_t epoch, Sharers sharers) {
  first_epoch_ = epoch;
  set_sharers(std::move(sharers));
  open_epoch_ = epoch;
  next_.clear();
  taken_.clear();
  begin_epoch(epoch);
}

void BlockPlan::set_sharers(Sharers sharers) {
  sharers_ = std::move(sharers);
  sharers_[own_key_] = {first_epoch_, 0};
}

void BlockPlan::begin_epoch(std::uint64_t epoch) {
  epoch_ = epoch;
  std::uint64_t rank = 0;
  std::uint64_t members = 0;
  for (const auto& [member, sharer] : sharers_) {
    if (sharer.first_epoch > epoch) continue;
    if (member == own_key_) rank = members;
    ++members;
  }
  // Pieces go round: a member that is late may miss many short epochs, and those must not all lack
  // the same rows.
  const std::uint64_t turn = (rank + epoch) % members;
  piece_ = {block_count_ * turn / members, block_count_ * (turn + 1) / members};
  done_of_piece_ = 0;
  order_ = members == 1 ? 1 : own_key_;
}

// While members disagree about the roster, two pieces may overlap. Each member takes its blocks in
// an order of its own, so two members rarely train the same block twice. The order of a single
// member follows from the seed alone.
std::uint64_t BlockPlan::drawn_place(std::uint64_t epoch, std::uint64_t i,
                                     std::uint64_t size) const {
  const std::uint64_t key = mix64(order_ ^ mix64(seed_ ^ mix64(epoch)));
  std::uint64_t stride = rows_ >= kManyRows ? 1 : 1 + key % size;
  while (std::gcd(stride, size) != 1) ++stride;
  return (mix64(key) % size + i * stride) % size;
}

RowRange BlockPlan::take(const Block& block) {
  taken_.push_back(block);
  const std::uint64_t first = block.index * block_rows(rows_);
  return {first,
          static_cast<std::uint32_t>(std::min<std::uint64_t>(block_rows(rows_), rows_ - first))};
}

std::optional<BlockPlan::Block> BlockPlan::block_to_help_with(const BlockTally& tally) {
  if (static_cast<double>(epoch_) < last_epochs_ || rows_ >= kManyRows) return std::nullopt;
  const auto end = static_cast<std::uint64_t>(last_epochs_);
  const std::uint64_t epochs = std::min<std::uint64_t>(end, 2);
  while (help_position_ < epochs * block_count_) {
    const std::uint64_t epoch = end - epochs + help_position_ / block_count_;
    const std::uint64_t index = drawn_place(epoch, help_position_++ % block_count_, block_count_);
    const auto is_it = [&](const Block& own) { return own.epoch == epoch && own.index == index; };
    if (!tally.has(epoch, index) && std::ranges::none_of(taken_, is_it)) {
      return Block{epoch, index, true};
    }
  }
  return std::nullopt;
}

std::optional<RowRange> BlockPlan::next(const BlockTally& tally) {
  assert(has_started());
  while (!next_.empty()) {
    const Block block = next_.front();
    next_.pop_front();
    if (!tally.has(block.epoch, block.index)) return take(block);
  }
  for (int ahead = 0; ahead < kEpochsAhead;) {
    if (const auto block = block_to_help_with(tally)) return take(*block);
    const std::uint64_t size = piece_.end - piece_.begin;
    if (done_of_piece_ == size) {
      begin_epoch(epoch_ + 1);
      ++ahead;
      continue;
    }
    const Block block{epoch_, piece_.begin + drawn_place(epoch_, done_of_piece_++, size)};
    if (!tally.has(block.epoch, block.index)) return take(block);
  }
  return std::nullopt;
}

void BlockPlan::put_back(std::span<const RowRange> rows) {
  // Workers may have taken blocks between these.
  for (auto block = taken_.end(); !rows.empty();) {
    assert(block != taken_.begin());
    if ((--block)->index * block_rows(rows_) != rows.back().first) continue;
    next_.push_front(*block);
    block = taken_.erase(block);
    rows = rows.first(rows.size() - 1);
  }
}

void BlockPlan::skip_to(std::uint64_t epoch) {
  assert(epoch > epoch_);
  std::erase_if(next_, [](const Block& block) { return !block.is_left_over; });
  begin_epoch(epoch);
}

void BlockPlan::take_left_over(const BlockTally& tally,
                               const std::function<Share(std::uint64_t)>& share_of,
                               std::optional<std::uint64_t> tallied) {
  std::uint64_t past = tallied.value_or(epoch());
  for (const auto& [member, sharer] : sharers_) {
    if (member != own_key_) past = std::min(past, sharer.epoch);
  }
  for (; open_epoch_ < past; ++open_epoch_) {
    if (tally.keeps(open_epoch_)) take_left_over(open_epoch_, tally, share_of(open_epoch_));
  }
}

void BlockPlan::take_left_over(std::uint64_t epoch, const BlockTally& tally, Share share) {
  if (share.count == 0) return;
  std::vector<std::uint64_t> left_over;
  for (std::uint64_t index = 0; index < block_count_; ++index) {
    if (tally.is_left_over(epoch, index)) left_over.push_back(index);
  }
  if (left_over.empty()) return;
  const std::uint64_t first = left_over.size() * share.first / share.all;
  const std::uint64_t count = left_over.size() * (share.first + share.count) / share.all - first;
  for (std::uint64_t i = 0; i < count; ++i) {
    next_.push_back({epoch, left_over[first + drawn_place(epoch, i, count)], true});
  }
}

std::vector<BlockPlan::FinishedBlock> BlockPlan::take_finished(std::uint64_t unfinished) {
  std::vector<FinishedBlock> finished;
  for (; taken_.size() > unfinished; taken_.pop_front()) {
    const Block& block = taken_.front();
    finished.push_back({BlockTally::index_of(block.epoch, block.index, block_count_),
                        block.is_left_over ? BlockTally::kLeftOver : BlockTally::kOwn});
  }
  std::ranges::sort(finished, {}, &FinishedBlock::index);
  return finished;
}

std::optional<std::uint64_t> BlockPlan::epoch_to_skip_to(double most) const {
  std::uint64_t newest = 0;
  for (const auto& [member, sharer] : sharers_) {
    if (sharer.first_epoch <= epoch_) newest = std::max(newest, sharer.epoch);
  }
  if (newest <= epoch_) return std::nullopt;
  const auto put_back = std::ranges::count(next_, false, &Block::is_left_over);
  const std::uint64_t size = piece_.end - piece_.begin;
  const std::uint64_t left =
      size - done_of_piece_ + static_cast<std::uint64_t>(put_back) + (newest - epoch_ - 1) * size;
  return 8 * left > size && static_cast<double>(left) > most ? std::optional(newest) : std::nullopt;
}

std::uint64_t BlockPlan::epoch() const {
  std::uint64_t first = done_of_piece_ == piece_.end - piece_.begin ? epoch_ + 1 : epoch_;
  for (const auto* blocks : {&next_, &taken_}) {
    for (const Block& block : *blocks) {
      if (!block.is_left_over) first = std::min(first, block.epoch);
    }
  }
  return first;
}

}  // namespace hogwild::sgd
