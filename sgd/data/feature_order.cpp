#include "sgd/data/feature_order.hpp"

#include <algorithm>
#include <atomic>
#include <numeric>
#include <utility>

#include "sgd/data/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// A table of this many ids is small beside any program.
constexpr std::size_t kSmallTable = std::size_t{1} << 22U;

// While features are numbered, each has a group in place of its rank, the lowest one that applies:
// kFrequent less its frequency in the sample, or kFrequent and the first place of a row.
constexpr std::uint32_t kFrequent = 2 * FeatureOrder::kSample;
constexpr std::uint32_t kGroups = kFrequent + (1U << 16U);

constexpr std::uint64_t kPlaces = std::uint64_t{1} << 32U;

using Parts = std::span<const CountedRows>;

/// All features of the rows, ascending, each once. Memory: for twice as many, or for 64 MiB.
std::vector<std::uint32_t> features_in(Parts parts) {
  std::vector<std::uint32_t> features;
  const auto keep_each_once = [&features] {
    std::ranges::sort(features);
    features.erase(std::unique(features.begin(), features.end()), features.end());
  };
  std::size_t most = std::size_t{1} << 24U;
  for (const CountedRows& part : parts) {
    features.insert(features.end(), part.features.begin(), part.features.end());
    if (features.size() < most) continue;
    keep_each_once();
    most = std::max(most, 2 * features.size());
  }
  keep_each_once();
  return features;
}

/// A feature, and behind it its rank, in the order of features: three passes of eleven bits each.
std::vector<std::uint64_t> ranks_by_feature(std::span<const std::uint32_t> features) {
  constexpr unsigned kBits = 11;
  constexpr std::size_t kDigits = std::size_t{1} << kBits;
  std::vector<std::uint64_t> keys(features.size());
  for (std::size_t rank = 0; rank < features.size(); ++rank) {
    keys[rank] = std::uint64_t{features[rank]} << 32U | rank;
  }
  std::vector<std::uint64_t> sorted(features.size());
  for (unsigned shift = 32; shift < 64; shift += kBits) {
    std::vector<std::size_t> place(kDigits + 1);
    const auto digit = [&](std::uint64_t key) { return key >> shift & (kDigits - 1); };
    for (const std::uint64_t key : keys) ++place[digit(key) + 1];
    std::inclusive_scan(place.begin(), place.end(), place.begin());
    for (const std::uint64_t key : keys) sorted[place[digit(key)]++] = key;
    keys.swap(sorted);
  }
  return keys;
}

}  // namespace

FeatureOrder FeatureOrder::by_frequency(Parts parts, std::uint32_t feature_count,
                                        unsigned threads) {
  std::size_t entries = 0;
  std::size_t rows = 0;
  for (const CountedRows& part : parts) {
    entries += part.features.size();
    rows += part.rows.size();
  }
  FeatureOrder order;
  // Or a table that is small beside these rows.
  const bool is_dense = feature_count <= std::max(kSmallTable, 8 * entries);
  if (!is_dense) order.ids_ = features_in(parts);
  order.rank_.resize(is_dense ? feature_count : order.ids_.size());
  constexpr std::size_t kStep = std::size_t{1} << 19U;
  for_each_range(order.rank_.size(), kStep, threads, [&](std::size_t first, std::size_t last) {
    std::fill(order.rank_.data() + first, order.rank_.data() + last, kNoRank);
  });
  order.count_sample(parts, rows <= kSample ? kPlaces : kPlaces * kSample / rows);
  order.find_first_places(parts, threads);
  order.number_groups(threads);
  return order;
}

/// Calls take(row, group) for each entry of the rows before `end_place`.
template <class Take>
void FeatureOrder::for_each_group(const CountedRows& part, std::uint64_t end_place,
                                  const Take& take) {
  constexpr std::size_t kAhead = 48;  // entries
  const std::span<const std::uint32_t> features = part.features;
  std::size_t entry = 0;
  for (const CountedRow& row : part.rows) {
    const std::size_t end = entry + row.entries;
    for (; row.place < end_place && entry < end; ++entry) {
      prefetch(features[std::min(entry + kAhead, features.size() - 1)]);
      take(row, rank_[slot_of(features[entry])]);
    }
    entry = end;
  }
}

/// Gives features that are more than once in rows before `end_place` the group of their frequency.
void FeatureOrder::count_sample(Parts parts, std::uint64_t end_place) {
  for (const CountedRows& part : parts) {
    for_each_group(part, end_place, [](const CountedRow&, std::uint32_t& group) {
      // After the first row it is past all groups still, as kNoRank is.
      group = group == kNoRank ? kNoRank - 1 : std::min(group, kFrequent - 1) - 1;
    });
  }
}

/// Gives all others the group of the first row that has them.
void FeatureOrder::find_first_places(Parts parts, unsigned threads) {
  for_each_part(parts.size(), threads, [&](std::size_t part) {
    for_each_group(parts[part], kPlaces, [](const CountedRow& row, std::uint32_t& group) {
      const std::uint32_t place = kFrequent + (row.place >> 16U);
      const std::atomic_ref shared(group);
      // Relaxed: the lowest one stays, whoever comes first. Few are written more than once.
      std::uint32_t known = shared.load(std::memory_order_relaxed);
      while (place < known &&
             !shared.compare_exchange_weak(known, place, std::memory_order_relaxed)) {
      }
    });
  });
}

/// Replaces groups by ranks: those of a group ascend by id.
void FeatureOrder::number_groups(unsigned threads) {
  const std::size_t slices = std::clamp<std::size_t>(rank_.size() >> 18U, 1, threads);
  const auto for_each_group = [&](std::size_t slice, const auto& take) {
    const std::size_t last = rank_.size() * (slice + 1) / slices;
    for (std::size_t slot = rank_.size() * slice / slices; slot < last; ++slot) {
      if (rank_[slot] != kNoRank) take(slot, rank_[slot]);
    }
  };
  std::vector<std::vector<std::uint32_t>> next(slices);  // rank of each group
  for_each_part(slices, threads, [&](std::size_t slice) {
    next[slice].resize(kGroups);
    for_each_group(slice, [&](std::size_t, std::uint32_t group) { ++next[slice][group]; });
  });
  std::uint32_t size = 0;
  for (std::uint32_t group = 0; group < kGroups; ++group) {
    for (auto& ranks : next) size += std::exchange(ranks[group], size);
  }
  feature_of_rank_.resize(size);
  for_each_part(slices, threads, [&](std::size_t slice) {
    for_each_group(slice, [&](std::size_t slot, std::uint32_t& group) {
      const std::uint32_t rank = next[slice][group]++;
      feature_of_rank_[rank] = ids_.empty() ? static_cast<std::uint32_t>(slot) : ids_[slot];
      group = rank;
    });
  });
  while (size > 0 && rank_.back() == kNoRank) rank_.pop_back();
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
  order.rank_.reserve(features.size());
  order.ids_.reserve(features.size());
  for (const std::uint64_t key : ranks_by_feature(features)) {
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

std::size_t FeatureOrder::find_slot(std::uint32_t feature) const {
  const auto found = std::ranges::lower_bound(ids_, feature);
  return found != ids_.end() && *found == feature ? static_cast<std::size_t>(found - ids_.begin())
                                                  : rank_.size();
}

}  // namespace hogwild::sgd
