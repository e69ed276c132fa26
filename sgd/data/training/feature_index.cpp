#include "sgd/data/training/feature_index.hpp"

#include <algorithm>
#include <atomic>
#include <boost/sort/spreadsort/integer_sort.hpp>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// A dense table of up to this many ids (16 MiB) is always acceptable.
constexpr std::size_t kSmallTable = std::size_t{1} << 22U;

/// Returns the distinct features in `chunks`, sorted. Deduplicates along the way, to use only about
/// twice the size of the result, or 64 MiB.
std::vector<std::uint32_t> collect_features(std::span<const FeatureIndex::Features> chunks) {
  std::vector<std::uint32_t> features;
  const auto deduplicate = [&features] {
    boost::sort::spreadsort::integer_sort(features.begin(), features.end());
    features.erase(std::unique(features.begin(), features.end()), features.end());
  };
  std::size_t threshold = std::size_t{1} << 24U;
  for (const auto chunk : chunks) {
    features.insert(features.end(), chunk.begin(), chunk.end());
    if (features.size() < threshold) continue;
    deduplicate();
    threshold = std::max(threshold, 2 * features.size());
  }
  deduplicate();
  return features;
}

}  // namespace

FeatureIndex::Builder::Builder(std::span<const Features> sample, std::span<const Features> all,
                               std::uint32_t feature_count, unsigned threads) {
  std::size_t entries = 0;
  for (const Features chunk : all) entries += chunk.size();
  const bool is_dense = feature_count <= std::max(kSmallTable, 8 * entries);
  if (!is_dense) result_.ids_ = collect_features(all);
  auto& table = result_.indices_;
  table.resize(is_dense ? feature_count : result_.ids_.size());
  constexpr std::size_t kStep = std::size_t{1} << 19U;
  parallel_for_ranges(table.size(), kStep, threads, [&](std::size_t first, std::size_t last) {
    std::fill(table.data() + first, table.data() + last, kNoIndex);
  });

  // Borrow the table to count occurrences in the sample, counting down from kNoIndex.
  std::vector<std::uint32_t> seen;
  std::size_t sampled = 0;
  for (std::size_t row = 0; row < sample.size(); ++row) {
    sampled += sample[row].size();
    for (const std::uint32_t upcoming : sample[std::min(row + 1, sample.size() - 1)]) {
      __builtin_prefetch(table.data() + upcoming, 1);
    }
    for (const std::uint32_t feature : sample[row]) {
      if (table[result_.to_slot(feature)]-- == kNoIndex) seen.push_back(feature);
    }
  }
  std::vector<std::uint64_t> frequent;
  for (std::size_t i = 0; i < seen.size(); ++i) {
    if (i + kPrefetchDistance < seen.size())
      __builtin_prefetch(table.data() + seen[i + kPrefetchDistance], 1);
    const std::uint32_t feature = seen[i];
    const std::uint64_t rarity = std::exchange(table[result_.to_slot(feature)], kNoIndex);
    if (rarity < kNoIndex - 1) frequent.push_back(rarity << 32U | feature);
  }
  std::ranges::sort(frequent);
  const std::size_t singletons = seen.size() - frequent.size();
  expected_size_ = std::min(table.size(), seen.size() + singletons * (entries / (sampled + 1)));
  result_.features_.reserve(expected_size_);
  for (const std::uint64_t key : frequent) add(static_cast<std::uint32_t>(key));
}

// Relaxed, here and in assign_indices(): an index never changes once it is set.
inline std::uint32_t FeatureIndex::Builder::add(std::uint32_t feature) {
  const std::atomic_ref index(result_.indices_[result_.to_slot(feature)]);
  if (index.load(std::memory_order_relaxed) == kNoIndex) {
    index.store(result_.size(), std::memory_order_relaxed);
    result_.features_.push_back(feature);
  }
  return index.load(std::memory_order_relaxed);
}

// Three short loops are faster than one, because more table reads are in flight at a time.
std::optional<std::size_t> FeatureIndex::Builder::assign_indices(std::span<std::uint32_t> features,
                                                                 OrderedTicket& ticket) {
  constexpr std::uint32_t kNew = 1U << 31U;  // larger than any feature or index
  std::uint32_t* const table = result_.indices_.data();
  const bool is_dense = result_.ids_.empty();
  for (std::size_t i = 0; i < features.size(); ++i) {
    if (i + kPrefetchDistance < features.size())
      __builtin_prefetch(table + features[i + kPrefetchDistance]);
    const std::atomic_ref index(table[is_dense ? features[i] : result_.find_slot(features[i])]);
    features[i] = std::min(index.load(std::memory_order_relaxed), features[i] + kNew);
  }

  Array<std::uint32_t*> unassigned(features.size() + 1);  // untouched pages cost no memory
  std::size_t count = 0;
  for (std::uint32_t& feature : features) {
    unassigned[count] = &feature;
    count += feature >= kNew ? 1U : 0U;  // branch-free: new features are unpredictable
  }

  if (!ticket.wait()) return std::nullopt;
  for (std::size_t i = 0; i < count; ++i) {
    if (i + kPrefetchDistance < count)
      __builtin_prefetch(table + (*unassigned[i + kPrefetchDistance] - kNew), 1);
    *unassigned[i] = add(*unassigned[i] - kNew);
  }
  const std::size_t index_count = result_.size();
  ticket.release();
  return index_count;
}

FeatureIndex FeatureIndex::Builder::finish() && {
  while (!result_.indices_.empty() && result_.indices_.back() == kNoIndex)
    result_.indices_.pop_back();
  return std::move(result_);
}

FeatureIndex FeatureIndex::from_features(std::span<const std::uint32_t> features) {
  FeatureIndex result;
  result.features_.assign(features.begin(), features.end());
  const std::size_t table_size = features.empty() ? 0 : std::size_t{std::ranges::max(features)} + 1;
  if (table_size <= std::max(kSmallTable, 32 * features.size())) {
    result.indices_.assign(table_size, kNoIndex);
    for (std::uint32_t index = 0; index < result.size(); ++index)
      result.indices_[features[index]] = index;
    return result;
  }
  std::vector<std::uint64_t> keys;  // feature in the high half, index in the low half
  keys.reserve(features.size());
  for (const std::uint64_t feature : features) keys.push_back(feature << 32U | keys.size());
  boost::sort::spreadsort::integer_sort(keys.begin(), keys.end());
  result.indices_.reserve(keys.size());
  result.ids_.reserve(keys.size());
  for (const std::uint64_t key : keys) {
    result.ids_.push_back(static_cast<std::uint32_t>(key >> 32U));
    result.indices_.push_back(static_cast<std::uint32_t>(key));
  }
  return result;
}

std::vector<std::pair<std::uint32_t, std::uint32_t>> FeatureIndex::list_partition(
    std::size_t partition, std::size_t partition_count) const {
  const std::size_t first = indices_.size() * partition / partition_count;
  std::vector<std::pair<std::uint32_t, std::uint32_t>> entries(
      indices_.size() * (partition + 1) / partition_count - first);
  std::size_t count = 0;
  for (std::size_t slot = first; slot < first + entries.size(); ++slot) {
    entries[count] = {ids_.empty() ? static_cast<std::uint32_t>(slot) : ids_[slot], indices_[slot]};
    count += indices_[slot] != kNoIndex ? 1U : 0U;  // branch-free: used ids are scattered
  }
  entries.resize(count);
  return entries;
}

bool FeatureIndex::has_unique_features() const {
  const auto unused =
      static_cast<std::size_t>(std::count(indices_.begin(), indices_.end(), kNoIndex));
  return indices_.size() - unused == size() && std::ranges::adjacent_find(ids_) == ids_.end();
}

std::size_t FeatureIndex::find_slot(std::uint32_t feature) const {
  const auto found = std::ranges::lower_bound(ids_, feature);
  return found != ids_.end() && *found == feature ? static_cast<std::size_t>(found - ids_.begin())
                                                  : indices_.size();
}

}  // namespace hogwild::sgd
