#include "sgd/sampling/segment_sampler.hpp"

#include <algorithm>
#include <cassert>
#include <map>
#include <numeric>
#include <utility>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {

SegmentSampler::SegmentSampler(std::span<const std::uint64_t> segment_rows, bool is_shuffled,
                               std::uint64_t seed, std::uint64_t self)
    : rows_(std::reduce(segment_rows.begin(), segment_rows.end())),
      is_shuffled_(is_shuffled),
      seed_(seed),
      self_key_(self) {
  assert(rows_ > 0);
  if (!is_shuffled)
    stall_timeout_ += kReadTimePerRow * static_cast<std::int64_t>(std::ranges::max(segment_rows));
  const std::uint32_t rows_per_block = BlockSampler::rows_per_block(rows_);
  Segment last;
  for (const std::uint64_t rows : segment_rows) {
    last = {.first_row = last.first_row + last.rows,
            .rows = rows,
            .first_block = last.end_block,
            .end_block = last.end_block + (rows + rows_per_block - 1) / rows_per_block};
    segments_.push_back(last);
  }
}

std::vector<std::uint64_t> SegmentSampler::assign_owners(
    const std::set<std::uint64_t>& members) const {
  std::vector<std::size_t> largest_first(segments_.size());
  std::iota(largest_first.begin(), largest_first.end(), std::size_t{0});
  std::ranges::sort(largest_first, std::ranges::greater{},
                    [&](std::size_t i) { return std::pair(segments_[i].rows, mix64(i)); });
  const std::uint64_t fair_load = rows_ / members.size();
  std::map<std::uint64_t, std::uint64_t> loads;
  for (const std::uint64_t member : members) loads[member] = 0;
  std::vector<std::uint64_t> found(segments_.size());
  for (const std::size_t i : largest_first) {
    // The hash decides among the members that stay within the fair load. If there is no such
    // member, the least loaded member wins.
    const auto owner = std::ranges::min_element(loads, {}, [&](const auto& entry) {
      const auto& [member, load] = entry;
      return std::pair(std::max(fair_load, load + segments_[i].rows), mix64(member ^ mix64(i)));
    });
    owner->second += segments_[i].rows;
    found[i] = owner->first;
  }
  return found;
}

bool SegmentSampler::update(std::set<std::uint64_t> others, const BlockCounts& counts,
                            Instant now) {
  const auto before = std::exchange(progress_, counts.progress());
  if (before != progress_ || !queued_.empty() || !taken_.empty()) progress_at_ = now;
  const bool is_new_epoch = !before || before->epoch != progress_->epoch;
  const bool is_stalled = now - progress_at_ > stall_timeout_;
  others.insert(self_key_);
  if (is_new_epoch || is_stalled) {
    is_taken_.assign(block_count(), false);
  } else if (others == members_) {
    return false;
  }
  members_ = std::move(others);
  schedule_blocks(is_stalled ? std::set{self_key_} : members_);
  return true;
}

// Disks are fastest when rows are read in order. If the rows are already shuffled, each epoch only
// starts at a different segment. Text may be sorted, so its segments are put into random groups,
// and the blocks within a group are interleaved.
void SegmentSampler::schedule_blocks(const std::set<std::uint64_t>& members) {
  const std::vector<std::uint64_t> owner = assign_owners(members);
  const std::uint64_t order = members.size() == 1 ? 0 : self_key_;  // as in BlockSampler
  const std::uint64_t random = order ^ mix64(seed_ ^ mix64(progress_->epoch));
  std::map<std::uint64_t, const Segment*> owned;  // keyed by position in this epoch
  for (std::size_t i = 0; i < segments_.size(); ++i) {
    segments_[i].is_owned = owner[i] == self_key_;
    const std::uint64_t position =
        is_shuffled_ ? (i + random % owner.size()) % owner.size() : mix64(random + i);
    if (segments_[i].is_owned) owned[position] = &segments_[i];
  }
  constexpr std::size_t kMinInterleavedSegments = 64;
  const std::size_t groups = is_shuffled_
                                 ? owned.size()
                                 : std::max<std::size_t>(1, owned.size() / kMinInterleavedSegments);
  // Pairs of (position, block). The positions of group g lie in [g, g + 1).
  std::vector<std::pair<double, std::uint64_t>> schedule;
  for (std::size_t i = 0; const auto& [key, segment] : owned) {
    const auto group = static_cast<double>(i++ % groups);
    const double offset = static_cast<double>(mix64(key)) * 0x1p-64;
    const std::uint64_t blocks = segment->end_block - segment->first_block;
    for (std::uint64_t block = 0; block < blocks; ++block) {
      schedule.emplace_back(
          group + (static_cast<double>(block) + offset) / static_cast<double>(blocks),
          segment->first_block + block);
    }
  }
  std::ranges::sort(schedule, std::ranges::greater{});
  queued_.clear();
  for (const auto& [position, block] : schedule) queued_.push_back(block);
}

std::optional<RowRange> SegmentSampler::next(const BlockCounts& counts) {
  const std::uint64_t rows_per_block = BlockSampler::rows_per_block(rows_);
  while (!queued_.empty()) {
    const std::uint64_t block = queued_.back();
    queued_.pop_back();
    const Segment& segment = *std::ranges::upper_bound(segments_, block, {}, &Segment::end_block);
    if (!segment.is_owned || is_taken_[block] || counts.is_trained(progress_->epoch, block))
      continue;
    const std::uint64_t first = (block - segment.first_block) * rows_per_block;
    const auto count = static_cast<std::uint32_t>(std::min(rows_per_block, segment.rows - first));
    is_taken_[block] = true;
    taken_.push_back({progress_->epoch, block, {segment.first_row + first, count}});
    return taken_.back().rows;
  }
  return std::nullopt;
}

void SegmentSampler::requeue(std::span<const RowRange> rows) {
  // `rows` may not be consecutive in taken_, because workers may have taken blocks in between.
  for (auto taken = taken_.end(); !rows.empty();) {
    assert(taken != taken_.begin());
    if ((--taken)->rows != rows.back()) continue;
    if (taken->epoch == progress_->epoch) {
      is_taken_[taken->block] = false;
      queued_.push_back(taken->block);
    }
    taken = taken_.erase(taken);
    rows = rows.first(rows.size() - 1);
  }
}

std::vector<BlockSampler::FinishedBlock> SegmentSampler::take_finished(std::uint64_t rows) {
  trained_rows_ += rows;
  std::set<std::uint64_t> indices;
  for (; !taken_.empty() && taken_.front().rows.count <= trained_rows_; taken_.pop_front()) {
    trained_rows_ -= taken_.front().rows.count;
    indices.insert(
        BlockCounts::block_index(taken_.front().epoch, taken_.front().block, block_count()));
  }
  std::vector<BlockSampler::FinishedBlock> finished;
  for (const std::uint64_t index : indices) finished.push_back({index, BlockCounts::kAssigned});
  return finished;
}

}  // namespace hogwild::sgd
