#include "sgd/rows/training/feature_index.hpp"

#include <algorithm>
#include <atomic>
#include <bit>
#include <boost/sort/spreadsort/integer_sort.hpp>
#include <numeric>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// Returns one more than the largest of the `features`.
std::size_t count_ids(FeatureIndex::Features features) {
  return features.empty() ? 0 : std::size_t{std::ranges::max(features)} + 1;
}

/// The limit that FeatureIndex::limit_spare_memory() has set.
std::atomic<std::size_t> max_spare_bytes = SIZE_MAX;

/// Returns the memory that from_features() may spend on a table or a bitmap, to speed up lookups.
/// The sizes are heuristics.
std::size_t find_spare_bytes(FeatureIndex::Features features) {
  constexpr std::size_t kMaxBytesPerFeature = 128;
  constexpr std::size_t kSmallBytes = std::size_t{16} << 20U;
  return std::min(max_spare_bytes.load(),
                  std::max(kSmallBytes, kMaxBytesPerFeature * features.size()));
}

}  // namespace

void FeatureIndex::limit_spare_memory(std::uint64_t available_bytes) {
  // A run holds up to three indices at a time, so they take under 5 % of the memory for speed.
  constexpr std::uint64_t kAvailablePerSpareByte = 64;
  max_spare_bytes = available_bytes / kAvailablePerSpareByte;
}

FeatureIndex FeatureIndex::from_features(Features features, unsigned threads) {
  return build(features, find_spare_bytes(features), threads);
}

FeatureIndex FeatureIndex::make_compact(Features features) {
  return build(features, /*spare_bytes=*/0, /*threads=*/1);
}

std::size_t FeatureIndex::estimate_bytes(Features features) {
  const std::size_t table_size = count_ids(features);
  const std::size_t list_bytes = features.size_bytes();
  switch (choose_layout(table_size, features.size(), find_spare_bytes(features))) {
    case Layout::kTable:  // features_ and the table
      return list_bytes + table_size * sizeof(std::uint32_t);
    case Layout::kBitmap:  // features_, ids_, indices_ and the bitmap
      return 3 * list_bytes + table_size / kWordBits * sizeof(BitmapWord);
    case Layout::kRanges:  // features_, ids_, indices_ and up to two ranges per feature
      return 5 * list_bytes;
  }
  std::unreachable();
}

FeatureIndex::Layout FeatureIndex::choose_layout(std::size_t table_size, std::size_t feature_count,
                                                 std::size_t spare_bytes) {
  // The ranges take up to 16 bytes per feature. A table replaces all of these, and a bitmap 8.
  const std::size_t table_bytes = table_size * sizeof(std::uint32_t);
  const std::size_t bitmap_bytes = table_size / kWordBits * sizeof(BitmapWord);
  if (table_bytes <= std::max(spare_bytes, 16 * feature_count)) return Layout::kTable;
  if (bitmap_bytes <= std::max(spare_bytes, 8 * feature_count)) return Layout::kBitmap;
  return Layout::kRanges;
}

FeatureIndex FeatureIndex::build(Features features, std::size_t spare_bytes, unsigned threads) {
  FeatureIndex result;
  result.features_ = Array<std::uint32_t>::copy_of(features);

  const std::size_t table_size = count_ids(features);
  switch (choose_layout(table_size, features.size(), spare_bytes)) {
    case Layout::kTable:
      result.build_table(table_size, threads);
      break;
    case Layout::kBitmap:
      result.build_bitmap(table_size);
      break;
    case Layout::kRanges:
      result.build_ranges(table_size);
      break;
  }
  return result;
}

/// Builds a table that has an index, or kNoIndex, for every id below `table_size`.
void FeatureIndex::build_table(std::size_t table_size, unsigned threads) {
  constexpr std::size_t kSlotsPerTask = 1U << 19U;  // one huge page
  indices_ = Array<std::uint32_t>(table_size);
  parallel_for_ranges(table_size, kSlotsPerTask, threads, [&](std::size_t first, std::size_t last) {
    std::fill_n(&indices_[first], last - first, kNoIndex);
  });

  parallel_for_ranges(size(), kCheapItemsPerTask, threads,
                      [&](std::size_t first, std::size_t last) {
                        for (std::size_t i = first; i < last; ++i) {
                          indices_[features_[i]] = static_cast<std::uint32_t>(i);
                        }
                      });
}

/// Builds a bitmap of the ids. The slot of an id in ids_ and indices_ is the number of set bits
/// before its own bit.
void FeatureIndex::build_bitmap(std::size_t table_size) {
  bitmap_ = Array<BitmapWord>(table_size / kWordBits + 1);
  std::ranges::fill(bitmap_.span(), BitmapWord{});
  for (const std::uint32_t id : features()) bitmap_[id / kWordBits].bits |= 1U << (id % kWordBits);

  // Each word stores the number of bits before it, so that a lookup counts within one word only.
  std::uint32_t slot = 0;
  for (BitmapWord& word : bitmap_.span()) {
    word.first_slot = slot;
    slot += static_cast<std::uint32_t>(std::popcount(word.bits));
  }

  ids_.resize(size());
  indices_ = Array<std::uint32_t>(size());
  const Array<std::uint32_t> slots = find_bitmap_slots(features());
  for (std::uint32_t index = 0; index < size(); ++index) {
    ids_[slots[index]] = features_[index];
    indices_[slots[index]] = index;
  }
}

/// Builds a sorted list of the ids for binary search, and a directory that narrows each search down
/// to a few ids. All ids are below `table_size`.
void FeatureIndex::build_ranges(std::size_t table_size) {
  // Sort the pairs of feature and index by feature, and unpack them into ids_ and indices_.
  std::vector<std::uint64_t> keys;  // feature in the high half, index in the low half
  keys.reserve(size());
  for (const std::uint64_t feature : features()) keys.push_back(feature << 32U | keys.size());
  boost::sort::spreadsort::integer_sort(keys.begin(), keys.end());

  indices_ = Array<std::uint32_t>(keys.size());
  ids_.reserve(keys.size());
  for (const std::uint64_t key : keys) {
    indices_[ids_.size()] = static_cast<std::uint32_t>(key);
    ids_.push_back(static_cast<std::uint32_t>(key >> 32U));
  }

  // Divide the ids into ranges of 2^range_shift_, which is about their mean distance. Count the ids
  // in each range; the running total then gives the start of each range in ids_.
  range_shift_ = static_cast<int>(std::bit_width(table_size / size() / 2));
  range_starts_.resize((table_size >> range_shift_) + 2);
  for (const std::uint32_t id : ids_) ++range_starts_[(id >> range_shift_) + 1];
  std::partial_sum(range_starts_.begin(), range_starts_.end(), range_starts_.begin());
}

std::vector<std::pair<std::uint32_t, std::uint32_t>> FeatureIndex::list_partition(
    std::size_t partition, std::size_t partition_count) const {
  const std::size_t first = indices_.size() * partition / partition_count;
  const std::size_t last = indices_.size() * (partition + 1) / partition_count;

  // The entry of an unused id is overwritten by the next entry. A branch would be unpredictable.
  std::vector<std::pair<std::uint32_t, std::uint32_t>> entries(last - first);
  std::size_t count = 0;
  for (std::size_t slot = first; slot < last; ++slot) {
    const std::uint32_t feature = ids_.empty() ? static_cast<std::uint32_t>(slot) : ids_[slot];
    entries[count] = {feature, indices_[slot]};
    count += indices_[slot] != kNoIndex ? 1U : 0U;
  }
  entries.resize(count);
  return entries;
}

Array<std::uint32_t> FeatureIndex::to_indices(Features features) const {
  if (!ids_.empty()) {
    Array<std::uint32_t> slots =
        bitmap_.size() > 0 ? find_bitmap_slots(features) : find_range_slots(features);
    for (std::uint32_t& slot : slots.span()) slot = slot < size() ? indices_[slot] : kNoIndex;
    return slots;
  }

  const std::span<const std::uint32_t> table = indices_.span();
  const auto look_up = [table](std::uint32_t id) {
    return id < table.size() ? table[id] : kNoIndex;
  };

  // Lookups in a large table miss the cache, so prefetch the slot of a later feature.
  Array<std::uint32_t> indices(features.size());
  std::uint32_t* const out = indices.data();
  std::size_t i = 0;
  for (; i + kPrefetchDistance < features.size(); ++i) {
    __builtin_prefetch(table.data() +
                       std::min<std::size_t>(features[i + kPrefetchDistance], table.size()));
    out[i] = look_up(features[i]);
  }
  for (; i < features.size(); ++i) out[i] = look_up(features[i]);
  return indices;
}

std::uint32_t FeatureIndex::find_bitmap_slot(std::uint32_t feature) const {
  if (feature / kWordBits >= bitmap_.size()) return kNoIndex;
  const auto [bits, first_slot] = bitmap_[feature / kWordBits];
  const std::uint32_t bit = 1U << (feature % kWordBits);
  if ((bits & bit) == 0) return kNoIndex;

  const std::uint32_t lower_bits = bits & (bit - 1);
  return first_slot + static_cast<std::uint32_t>(std::popcount(lower_bits));
}

Array<std::uint32_t> FeatureIndex::find_bitmap_slots(Features features) const {
  Array<std::uint32_t> slots(features.size());
  for (std::size_t i = 0; i < features.size(); ++i) {
    const std::size_t ahead = features[std::min(i + kPrefetchDistance, features.size() - 1)];
    __builtin_prefetch(&bitmap_[std::min(ahead / kWordBits, bitmap_.size() - 1)]);
    slots[i] = find_bitmap_slot(features[i]);
  }
  return slots;
}

Array<std::uint32_t> FeatureIndex::find_range_slots(Features features) const {
  // Each step has its own loop, so that it can prefetch what the previous step has located.
  const auto find_ahead = [&](std::size_t i) {
    return std::min(i + kPrefetchDistance, features.size() - 1);
  };
  const auto find_range = [&](std::size_t i) {
    return &range_starts_[std::min(features[i], ids_.back()) >> range_shift_];
  };

  Array<std::uint32_t> slots(features.size());
  for (std::size_t i = 0; i < features.size(); ++i) {
    __builtin_prefetch(find_range(find_ahead(i)));
    slots[i] = *find_range(i);
  }

  for (std::size_t i = 0; i < features.size(); ++i) {
    __builtin_prefetch(&ids_[slots[find_ahead(i)]]);
    if (ids_[slots[i]] != features[i]) {
      slots[i] = static_cast<std::uint32_t>(find_slot(features[i]));
    }
  }
  return slots;
}

std::size_t FeatureIndex::find_slot(std::uint32_t feature) const {
  if (bitmap_.size() > 0) return find_bitmap_slot(feature);
  if (feature > ids_.back()) return indices_.size();

  const std::size_t range = feature >> range_shift_;
  const auto found = std::lower_bound(ids_.begin() + range_starts_[range],
                                      ids_.begin() + range_starts_[range + 1], feature);
  return *found == feature ? static_cast<std::size_t>(found - ids_.begin()) : indices_.size();
}

}  // namespace hogwild::sgd
