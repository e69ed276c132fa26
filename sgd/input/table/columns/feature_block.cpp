#include "sgd/input/table/columns/feature_block.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <limits>

namespace hogwild::sgd {
namespace {

/// The maximum number of entries for EntrySorter::sort_by_rank(), which takes quadratic time.
constexpr std::size_t kMaxRankSort = 64;

/// Sorts `entries` stably by feature. It is fast if they are nearly sorted.
void insertion_sort(std::span<FeatureEntry> entries) {
  for (std::size_t i = 1; i < entries.size(); ++i) {
    if (entries[i - 1].feature <= entries[i].feature) continue;
    const FeatureEntry entry = entries[i];
    std::size_t to = i;
    for (; to > 0 && entries[to - 1].feature > entry.feature; --to) entries[to] = entries[to - 1];
    entries[to] = entry;
  }
}

/// Reallocates `values` with `size` elements, and keeps the first `used` elements.
template <typename T>
void grow_array(std::size_t size, std::size_t used, Array<T>& values) {
  Array<T> larger(size);
  std::copy_n(values.data(), used, larger.data());
  values = std::move(larger);
}

}  // namespace

void EntrySorter::sort_and_sum(std::vector<FeatureEntry>& entries) {
  if (entries.size() < 2) return;

  const unsigned half_bits = (hash_bits_ + 1) / 2;
  if (entries.size() <= kMaxRankSort) {
    sort_by_rank(entries);
  } else if (entries.size() >= std::size_t{1} << half_bits) {
    sort_by_digit(entries, /*shift=*/0, half_bits);
    sort_by_digit(entries, /*shift=*/half_bits, half_bits);
  } else {
    // With two to four bins per entry, few uniform hashes share a bin and remain out of order.
    const auto bits = static_cast<unsigned>(std::bit_width(entries.size())) + 1;
    sort_by_digit(entries, /*shift=*/hash_bits_ - bits, bits);
    insertion_sort(entries);
  }

  // Merge runs of equal features in place, without a branch. `last` is the latest merged entry.
  auto last = entries.begin();
  for (auto entry = last + 1; entry != entries.end(); ++entry) {
    const bool is_repeat = entry->feature == last->feature;
    const float sum = entry->value + (is_repeat ? last->value : 0.0F);
    last += is_repeat ? 0 : 1;
    *last = {entry->feature, sum};
  }
  entries.erase(last + 1, entries.end());
}

/// Sorts `entries` stably: the position of each entry is the number of entries with a smaller key.
void EntrySorter::sort_by_rank(std::vector<FeatureEntry>& entries) {
  // key = feature·kMaxRankSort + index, so all keys are distinct. The array is padded to whole
  // vectors.
  constexpr std::size_t kVectorWidth = 16;
  std::array<std::int32_t, kMaxRankSort> keys;
  keys.fill(std::numeric_limits<std::int32_t>::max());
  const std::size_t count = entries.size();
  for (std::size_t i = 0; i < count; ++i) {
    keys[i] = static_cast<std::int32_t>(entries[i].feature * kMaxRankSort + i);
  }

  // Count the smaller keys for kVectorWidth entries at a time, and move these entries into place.
  sorted_.resize(count);
  for (std::size_t first = 0; first < count; first += kVectorWidth) {
    // Explicit vectors stay in registers, whereas GCC keeps an array of numbers in memory.
    using FourKeys = std::int32_t __attribute__((vector_size(16)));
    FourKeys own_keys[kVectorWidth / 4];
    FourKeys smaller_counts[kVectorWidth / 4]{};
    std::memcpy(own_keys, &keys[first], sizeof own_keys);
    for (std::size_t other = 0; other < count; ++other) {
#pragma GCC unroll 4
      for (std::size_t i = 0; i < std::size(own_keys); ++i) {
        smaller_counts[i] -= keys[other] < own_keys[i];  // A true comparison gives −1.
      }
    }

    const auto ranks = std::bit_cast<std::array<std::int32_t, kVectorWidth>>(smaller_counts);
    for (std::size_t i = first; i < std::min(first + kVectorWidth, count); ++i) {
      sorted_[static_cast<std::size_t>(ranks[i - first])] = entries[i];
    }
  }
  entries.swap(sorted_);
}

/// Sorts `entries` stably by `bits` bits of their features from `shift` on, with a counting sort.
void EntrySorter::sort_by_digit(std::vector<FeatureEntry>& entries, unsigned shift, unsigned bits) {
  const std::uint32_t mask = (1U << bits) - 1;
  starts_.assign(mask + 1, 0);
  for (const FeatureEntry entry : entries) ++starts_[entry.feature >> shift & mask];

  // Turn the size of each bin into its start.
  std::uint32_t total = 0;
  for (std::uint32_t& start : starts_) total += std::exchange(start, total);

  sorted_.resize(entries.size());
  for (const FeatureEntry entry : entries) {
    sorted_[starts_[entry.feature >> shift & mask]++] = entry;
  }
  entries.swap(sorted_);
}

void FeatureBlock::start_batch(std::span<double> labels) {
  labels_ = labels;
  lane_size_ = labels.size();
  scattered_.clear();
  sample_weights_.clear();
  exposures_.clear();
  groups_.clear();

  lane_pool_.used = list_pool_.used = category_pool_.used = cross_pool_.used = 0;
  lanes_.clear();
  hashed_lanes_.clear();
  hashed_lists_.clear();
  copied_ = {};
}

std::span<FeatureEntry> FeatureBlock::allocate_lane() {
  std::vector<FeatureEntry>& lane = lane_pool_.add();
  lane.assign(lane_size_, {});
  return lane;
}

std::span<FeatureEntry> FeatureBlock::add_lane(std::uint32_t order) {
  const std::span<FeatureEntry> lane = allocate_lane();
  lanes_.emplace_back(order, lane.data());
  return lane;
}

std::span<FeatureEntry> FeatureBlock::add_hashed_lane() {
  const std::span<FeatureEntry> lane = allocate_lane();
  hashed_lanes_.push_back(lane.data());
  return lane;
}

EntryLists& FeatureBlock::add_hashed_lists() {
  EntryLists& lists = list_pool_.add();
  lists.entries.clear();
  lists.ends.clear();
  hashed_lists_.push_back(&lists);
  return lists;
}

std::span<CrossValue> FeatureBlock::add_cross_values(std::size_t column) {
  auto& [owner, crossed] = cross_pool_.add();
  owner = column;
  crossed.assign(labels_.size(), {});
  return crossed;
}

std::vector<std::span<const CrossValue>> FeatureBlock::list_cross_values(std::size_t column) const {
  std::vector<std::span<const CrossValue>> lanes;
  for (std::size_t i = 0; i < cross_pool_.used; ++i) {
    const auto& [owner, crossed] = cross_pool_.elements[i];
    if (owner == column) lanes.emplace_back(crossed);
  }
  return lanes;
}

std::span<float> FeatureBlock::scale_sample_weights() {
  sample_weights_.resize(labels_.size(), 1.0F);
  return sample_weights_;
}

std::span<std::uint32_t> FeatureBlock::refine_groups() {
  groups_.resize(labels_.size());
  return groups_;
}

std::span<double> FeatureBlock::scale_exposures() {
  exposures_.resize(labels_.size(), 1.0);
  return exposures_;
}

void FeatureBlock::reserve(std::size_t entries) {
  if (entries <= features_.size()) return;
  const std::size_t size = std::max(entries, 2 * features_.size());
  grow_array(size, starts_.back(), features_);
  grow_array(size, starts_.back(), values_);
}

/// Returns the hashed entries of `row` from all columns, by ascending bucket and without repeats.
/// The result is valid until the next call.
inline std::span<const FeatureEntry> FeatureBlock::collect_hashed(std::size_t row) {
  // A single list is sorted already.
  if (hashed_lanes_.empty() && hashed_lists_.size() <= 1) {
    return hashed_lists_.empty() ? std::span<const FeatureEntry>() : hashed_lists_[0]->row(row);
  }

  hashed_.clear();
  for (const EntryLists* lists : hashed_lists_) {
    const std::span<const FeatureEntry> list = lists->row(row);
    hashed_.insert(hashed_.end(), list.begin(), list.end());
  }
  for (const FeatureEntry* lane : hashed_lanes_) {
    if (lane[row].value != 0.0F) hashed_.push_back(lane[row]);
  }
  sorter_.sort_and_sum(hashed_);
  return hashed_;
}

// Appends the batch to a CSR matrix (starts_, features_, values_). The encoders have written it by
// column: a lane has one (feature, value) per row, and a hashed list has any number per row.
void FeatureBlock::finish_batch() {
  // Put the lanes in the order of their features, so that each row comes out sorted.
  std::ranges::stable_sort(lanes_, {}, [](const auto& lane) { return lane.first; });

  std::size_t end = starts_.back();
  std::size_t max_entries = labels_.size() * (lanes_.size() + hashed_lanes_.size());
  for (const EntryLists* lists : hashed_lists_) max_entries += lists->entries.size();
  reserve(end + max_entries);

  std::uint32_t* const features = features_.data();
  float* const values = values_.data();
  // Zeros are dropped. A branch would be unpredictable, so each entry is written, and the end
  // advances only if its value is not 0.
  const auto append = [&](std::uint32_t feature, float value) {
    features[end] = feature;
    values[end] = value;
    end += value != 0.0F ? 1U : 0U;
  };

  // Transpose the lanes into sparse rows. The hashed features have the highest ids.
  for (std::size_t row = 0; row < labels_.size(); ++row) {
    for (const auto& [order, lane] : lanes_) append(lane[row].feature, lane[row].value);
    for (const auto [bucket, value] : collect_hashed(row)) append(first_hashed_ + bucket, value);

    const bool has_entries = end > starts_.back();
    if (has_entries) feature_count_ = std::max(feature_count_, features[end - 1] + 1);
    starts_.push_back(end);
  }
  if (!scattered_.empty()) merge_scattered_entries();
}

/// Inserts `scattered_` into the rows of the batch, which finish_batch() has just appended.
void FeatureBlock::merge_scattered_entries() {
  // Take the batch's entries out of the matrix again, and sort them together with the others.
  const std::size_t first_row = starts_.size() - 1 - labels_.size();
  for (std::uint32_t row = 0; row < labels_.size(); ++row) {
    for (std::size_t i = starts_[first_row + row]; i < starts_[first_row + row + 1]; ++i) {
      scattered_.push_back({row, {features_[i], values_[i]}});
    }
  }
  starts_.resize(first_row + 1);
  std::ranges::stable_sort(scattered_, {}, [](const ScatteredEntry& each) {
    return std::pair(each.row, each.entry.feature);
  });

  std::size_t end = starts_.back();
  reserve(end + scattered_.size());
  auto next = scattered_.begin();
  for (std::uint32_t row = 0; row < labels_.size(); ++row) {
    for (; next != scattered_.end() && next->row == row; ++next) {
      // The values of two columns may share a hash bucket.
      const auto [feature, value] = next->entry;
      if (end > starts_.back() && features_[end - 1] == feature) {
        values_[end - 1] += value;
        continue;
      }
      features_[end] = feature;
      values_[end] = value;
      ++end;
      feature_count_ = std::max(feature_count_, feature + 1);
    }
    starts_.push_back(end);
  }
}

/// Calls visit(entry) for each nonzero feature in `row` of the lanes that follow the `earlier`
/// ones.
void FeatureBlock::visit_entries_since(LaneCounts earlier, std::size_t row,
                                       const auto& visit) const {
  const auto visit_nonzero = [&visit](std::uint32_t offset, FeatureEntry entry) {
    if (entry.value != 0.0F) visit(FeatureEntry{offset + entry.feature, entry.value});
  };

  for (const auto& [order, lane] : std::span(lanes_).subspan(earlier.lanes)) {
    visit_nonzero(0, lane[row]);
  }
  for (const FeatureEntry* lane : std::span(hashed_lanes_).subspan(earlier.hashed_lanes)) {
    visit_nonzero(first_hashed_, lane[row]);
  }
  for (const EntryLists* hashed : std::span(hashed_lists_).subspan(earlier.hashed_lists)) {
    for (const FeatureEntry entry : hashed->row(row)) visit_nonzero(first_hashed_, entry);
  }
}

void FeatureBlock::encode_some_rows(std::span<const std::uint32_t> rows,
                                    const std::function<void()>& encode) {
  const LaneCounts earlier{lanes_.size(), hashed_lanes_.size(), hashed_lists_.size()};
  lane_size_ = rows.size();
  encode();
  lane_size_ = labels_.size();

  for (std::size_t i = 0; i < rows.size(); ++i) {
    visit_entries_since(earlier, i,
                        [&](FeatureEntry entry) { scattered_.push_back({rows[i], entry}); });
  }

  // Return the short lanes to their pools.
  lanes_.resize(earlier.lanes);
  hashed_lanes_.resize(earlier.hashed_lanes);
  hashed_lists_.resize(earlier.hashed_lists);
  lane_pool_.used = lanes_.size() + hashed_lanes_.size();
  list_pool_.used = hashed_lists_.size();
}

void FeatureBlock::copy_new_entries(EntryLists& lists) {
  for (std::size_t row = 0; row < labels_.size(); ++row) {
    visit_entries_since(copied_, row, [&](FeatureEntry entry) { lists.entries.push_back(entry); });
    lists.ends.push_back(static_cast<std::uint32_t>(lists.entries.size()));
  }

  copied_ = {lanes_.size(), hashed_lanes_.size(), hashed_lists_.size()};
}

RowMatrix FeatureBlock::take_rows() && {
  features_.truncate(starts_.back());
  values_.truncate(starts_.back());
  return {Array<std::uint64_t>::copy_of(starts_), std::move(features_), std::move(values_)};
}

}  // namespace hogwild::sgd
