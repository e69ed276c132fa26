#include "sgd/replica/split_plan.hpp"

#include <algorithm>
#include <cassert>
#include <map>
#include <numeric>
#include <utility>

#include "sgd/data/mix64.hpp"

namespace hogwild::sgd {

SplitPlan::SplitPlan(std::span<const std::uint64_t> segment_rows, bool is_shuffled,
                     std::uint64_t seed, std::uint64_t self)
    : rows_(std::reduce(segment_rows.begin(), segment_rows.end())),
      is_shuffled_(is_shuffled),
      seed_(seed),
      own_key_(self) {
  assert(rows_ > 0);
  if (!is_shuffled)
    patience_ += kReadingPerRow * static_cast<std::int64_t>(std::ranges::max(segment_rows));
  const std::uint32_t block_rows = BlockPlan::block_rows(rows_);
  Segment last;
  for (const std::uint64_t rows : segment_rows) {
    last = {.first_row = last.first_row + last.rows,
            .rows = rows,
            .first_block = last.end_block,
            .end_block = last.end_block + (rows + block_rows - 1) / block_rows};
    segments_.push_back(last);
  }
}

std::vector<std::uint64_t> SplitPlan::owners(const std::set<std::uint64_t>& members) const {
  std::vector<std::size_t> largest_first(segments_.size());
  std::iota(largest_first.begin(), largest_first.end(), std::size_t{0});
  std::ranges::sort(largest_first, std::ranges::greater{},
                    [&](std::size_t i) { return std::pair(segments_[i].rows, mix64(i)); });
  const std::uint64_t fair = rows_ / members.size();
  std::map<std::uint64_t, std::uint64_t> loads;
  for (const std::uint64_t member : members) loads[member] = 0;
  std::vector<std::uint64_t> found(segments_.size());
  for (const std::size_t i : largest_first) {
    // The hash decides among the members that have room. If none has, the smallest load does.
    const auto owner = std::ranges::min_element(loads, {}, [&](const auto& entry) {
      const auto& [member, load] = entry;
      return std::pair(std::max(fair, load + segments_[i].rows), mix64(member ^ mix64(i)));
    });
    owner->second += segments_[i].rows;
    found[i] = owner->first;
  }
  return found;
}

bool SplitPlan::update(std::set<std::uint64_t> others, const BlockTally& tally, Instant now) {
  const auto before = std::exchange(progress_, tally.progress());
  if (before != progress_ || !next_.empty() || !taken_.empty()) progress_at_ = now;
  const bool is_new_epoch = !before || before->epoch != progress_->epoch;
  const bool stands_still = now - progress_at_ > patience_;
  others.insert(own_key_);
  if (is_new_epoch || stands_still) {
    is_taken_.assign(block_count(), false);
  } else if (others == members_) {
    return false;
  }
  members_ = std::move(others);
  deal(stands_still ? std::set{own_key_} : members_);
  return true;
}

// A disk is fastest if rows are read in order. Shuffled rows only begin with another segment in
// each epoch. Text may be sorted, so random groups of its segments are read side by side.
void SplitPlan::deal(const std::set<std::uint64_t>& members) {
  const std::vector<std::uint64_t> owner = owners(members);
  const std::uint64_t order = members.size() == 1 ? 0 : own_key_;  // as in BlockPlan::drawn_place()
  const std::uint64_t random = order ^ mix64(seed_ ^ mix64(progress_->epoch));
  std::map<std::uint64_t, const Segment*> own;  // by their places in this epoch
  for (std::size_t i = 0; i < segments_.size(); ++i) {
    segments_[i].is_own = owner[i] == own_key_;
    const std::uint64_t place =
        is_shuffled_ ? (i + random % owner.size()) % owner.size() : mix64(random + i);
    if (segments_[i].is_own) own[place] = &segments_[i];
  }
  constexpr std::size_t kLeastSideBySide = 64;
  const std::size_t groups =
      is_shuffled_ ? own.size() : std::max<std::size_t>(1, own.size() / kLeastSideBySide);
  std::vector<std::pair<double, std::uint64_t>> turns;  // group g has those from g to g + 1
  for (std::size_t i = 0; const auto& [key, segment] : own) {
    const auto group = static_cast<double>(i++ % groups);
    const double offset = static_cast<double>(mix64(key)) * 0x1p-64;
    const std::uint64_t blocks = segment->end_block - segment->first_block;
    for (std::uint64_t block = 0; block < blocks; ++block) {
      turns.emplace_back(
          group + (static_cast<double>(block) + offset) / static_cast<double>(blocks),
          segment->first_block + block);
    }
  }
  std::ranges::sort(turns, std::ranges::greater{});
  next_.clear();
  for (const auto& [turn, block] : turns) next_.push_back(block);
}

std::optional<RowRange> SplitPlan::next(const BlockTally& tally) {
  const std::uint64_t block_rows = BlockPlan::block_rows(rows_);
  while (!next_.empty()) {
    const std::uint64_t block = next_.back();
    next_.pop_back();
    const Segment& segment = *std::ranges::upper_bound(segments_, block, {}, &Segment::end_block);
    if (!segment.is_own || is_taken_[block] || tally.has(progress_->epoch, block)) continue;
    const std::uint64_t first = (block - segment.first_block) * block_rows;
    const auto count = static_cast<std::uint32_t>(std::min(block_rows, segment.rows - first));
    is_taken_[block] = true;
    taken_.push_back({progress_->epoch, block, {segment.first_row + first, count}});
    return taken_.back().rows;
  }
  return std::nullopt;
}

void SplitPlan::put_back(std::span<const RowRange> rows) {
  // Workers may have taken blocks between these.
  for (auto taken = taken_.end(); !rows.empty();) {
    assert(taken != taken_.begin());
    if ((--taken)->rows != rows.back()) continue;
    if (taken->epoch == progress_->epoch) {
      is_taken_[taken->block] = false;
      next_.push_back(taken->block);
    }
    taken = taken_.erase(taken);
    rows = rows.first(rows.size() - 1);
  }
}

std::vector<BlockPlan::FinishedBlock> SplitPlan::take_finished(std::uint64_t rows) {
  trained_rows_ += rows;
  std::set<std::uint64_t> indices;
  for (; !taken_.empty() && taken_.front().rows.count <= trained_rows_; taken_.pop_front()) {
    trained_rows_ -= taken_.front().rows.count;
    indices.insert(BlockTally::index_of(taken_.front().epoch, taken_.front().block, block_count()));
  }
  std::vector<BlockPlan::FinishedBlock> finished;
  for (const std::uint64_t index : indices) finished.push_back({index, BlockTally::kOwn});
  return finished;
}

}  // namespace hogwild::sgd
