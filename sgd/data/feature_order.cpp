#include "sgd/data/feature_order.hpp"

#include <algorithm>
#include <atomic>
#include <boost/sort/spreadsort/integer_sort.hpp>

#include "sgd/data/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// A table of this many ids is small beside any program.
constexpr std::size_t kSmallTable = std::size_t{1} << 22U;

/// All features of the rows, ascending, each once. Memory: for twice as many, or for 64 MiB.
std::vector<std::uint32_t> features_in(std::span<const FeatureOrder::Features> parts) {
  std::vector<std::uint32_t> features;
  const auto keep_each_once = [&features] {
    boost::sort::spreadsort::integer_sort(features.begin(), features.end());
    features.erase(std::unique(features.begin(), features.end()), features.end());
  };
  std::size_t most = std::size_t{1} << 24U;
  for (const auto part : parts) {
    features.insert(features.end(), part.begin(), part.end());
    if (features.size() < most) continue;
    keep_each_once();
    most = std::max(most, 2 * features.size());
  }
  keep_each_once();
  return features;
}

}  // namespace

FeatureOrder::Numbering::Numbering(std::span<const Features> sample, std::span<const Features> all,
                                   std::uint32_t feature_count, unsigned threads) {
  std::size_t entries = 0;
  for (const Features part : all) entries += part.size();
  const bool is_dense = feature_count <= std::max(kSmallTable, 8 * entries);
  if (!is_dense) order_.ids_ = features_in(all);
  auto& table = order_.rank_;
  table.resize(is_dense ? feature_count : order_.ids_.size());
  constexpr std::size_t kStep = std::size_t{1} << 19U;
  for_each_range(table.size(), kStep, threads, [&](std::size_t first, std::size_t last) {
    std::fill(table.data() + first, table.data() + last, kNoRank);
  });

  // The table counts the sample, downwards from kNoRank.
  std::vector<std::uint32_t> seen;
  std::size_t sampled = 0;
  for (std::size_t row = 0; row < sample.size(); ++row) {
    sampled += sample[row].size();
    for (const std::uint32_t soon : sample[std::min(row + 1, sample.size() - 1)]) {
      __builtin_prefetch(table.data() + soon, 1);
    }
    for (const std::uint32_t feature : sample[row]) {
      if (table[order_.slot_of(feature)]-- == kNoRank) seen.push_back(feature);
    }
  }
  std::vector<std::uint64_t> frequent;
  for (std::size_t i = 0; i < seen.size(); ++i) {
    if (i + kAhead < seen.size()) __builtin_prefetch(table.data() + seen[i + kAhead], 1);
    const std::uint32_t feature = seen[i];
    const std::uint64_t rarity = std::exchange(table[order_.slot_of(feature)], kNoRank);
    if (rarity < kNoRank - 1) frequent.push_back(rarity << 32U | feature);
  }
  std::ranges::sort(frequent);
  const std::size_t once = seen.size() - frequent.size();
  expected_size_ = std::min(table.size(), seen.size() + once * (entries / (sampled + 1)));
  order_.feature_of_rank_.reserve(expected_size_);
  for (const std::uint64_t key : frequent) add(static_cast<std::uint32_t>(key));
}

// Relaxed, here and in number(): a rank never changes once it is set.
inline std::uint32_t FeatureOrder::Numbering::add(std::uint32_t feature) {
  const std::atomic_ref rank(order_.rank_[order_.slot_of(feature)]);
  if (rank.load(std::memory_order_relaxed) == kNoRank) {
    rank.store(order_.size(), std::memory_order_relaxed);
    order_.feature_of_rank_.push_back(feature);
  }
  return rank.load(std::memory_order_relaxed);
}

// Three short loops are faster than one: more reads of the table are under way at a time.
std::optional<std::size_t> FeatureOrder::Numbering::number(std::span<std::uint32_t> features,
                                                           Turn& turn) {
  constexpr std::uint32_t kNew = 1U << 31U;  // above every feature and every rank
  std::uint32_t* const table = order_.rank_.data();
  const bool is_dense = order_.ids_.empty();
  for (std::size_t i = 0; i < features.size(); ++i) {
    if (i + kAhead < features.size()) __builtin_prefetch(table + features[i + kAhead]);
    const std::atomic_ref rank(table[is_dense ? features[i] : order_.find_slot(features[i])]);
    features[i] = std::min(rank.load(std::memory_order_relaxed), features[i] + kNew);
  }

  Array<std::uint32_t*> waiting(features.size() + 1);  // pages that stay unused cost no memory
  std::size_t count = 0;
  for (std::uint32_t& feature : features) {
    waiting[count] = &feature;
    count += feature >= kNew ? 1U : 0U;  // no branch: new features come at random
  }

  if (!turn.await()) return std::nullopt;
  for (std::size_t i = 0; i < count; ++i) {
    if (i + kAhead < count) __builtin_prefetch(table + (*waiting[i + kAhead] - kNew), 1);
    *waiting[i] = add(*waiting[i] - kNew);
  }
  const std::size_t rank_count = order_.size();
  turn.pass();
  return rank_count;
}

FeatureOrder FeatureOrder::Numbering::finish() && {
  while (!order_.rank_.empty() && order_.rank_.back() == kNoRank) order_.rank_.pop_back();
  return std::move(order_);
}

FeatureOrder FeatureOrder::of_features(std::span<const std::uint32_t> features) {
  FeatureOrder order;
  order.feature_of_rank_.assign(features.begin(), features.end());
  const std::size_t table_size = features.empty() ? 0 : std::size_t{std::ranges::max(features)} + 1;
  if (table_size <= std::max(kSmallTable, 32 * features.size())) {
    order.rank_.assign(table_size, kNoRank);
    for (std::uint32_t rank = 0; rank < order.size(); ++rank) order.rank_[features[rank]] = rank;
    return order;
  }
  std::vector<std::uint64_t> keys;  // a feature, and then its rank
  keys.reserve(features.size());
  for (const std::uint64_t feature : features) keys.push_back(feature << 32U | keys.size());
  boost::sort::spreadsort::integer_sort(keys.begin(), keys.end());
  order.rank_.reserve(keys.size());
  order.ids_.reserve(keys.size());
  for (const std::uint64_t key : keys) {
    order.ids_.push_back(static_cast<std::uint32_t>(key >> 32U));
    order.rank_.push_back(static_cast<std::uint32_t>(key));
  }
  return order;
}

std::vector<std::pair<std::uint32_t, std::uint32_t>> FeatureOrder::ranks_of(
    std::size_t part, std::size_t parts) const {
  const std::size_t first = rank_.size() * part / parts;
  std::vector<std::pair<std::uint32_t, std::uint32_t>> ranks(rank_.size() * (part + 1) / parts -
                                                             first);
  std::size_t count = 0;
  for (std::size_t slot = first; slot < first + ranks.size(); ++slot) {
    ranks[count] = {ids_.empty() ? static_cast<std::uint32_t>(slot) : ids_[slot], rank_[slot]};
    count += rank_[slot] != kNoRank ? 1U : 0U;  // no branch: hashed ids are in use at random
  }
  ranks.resize(count);
  return ranks;
}

bool FeatureOrder::has_each_once() const {
  const auto unused = static_cast<std::size_t>(std::count(rank_.begin(), rank_.end(), kNoRank));
  return rank_.size() - unused == size() && std::ranges::adjacent_find(ids_) == ids_.end();
}

std::size_t FeatureOrder::find_slot(std::uint32_t feature) const {
  const auto found = std::ranges::lower_bound(ids_, feature);
  return found != ids_.end() && *found == feature ? static_cast<std::size_t>(found - ids_.begin())
                                                  : rank_.size();
}

}  // namespace hogwild::sgd
