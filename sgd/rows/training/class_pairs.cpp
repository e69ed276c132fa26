#include "sgd/rows/training/class_pairs.hpp"

#include <algorithm>
#include <bit>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cmath>
#include <cstddef>
#include <functional>
#include <map>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::sgd {
namespace {

std::pair<std::uint32_t, float> to_sort_key(const ClassPairs::Pair& pair) {
  return {pair.feature, pair.label};
}

/// Adds up pairs that arrive in any order.
class PairTally {
 public:
  void add_row(const RowBatch& batch, std::size_t row) {
    if (batch.row_weight(row) == 0 || !(std::abs(batch.label[row]) <= kMaxClassLabel)) return;
    const auto label = static_cast<float>(batch.label[row] + 0.0);  // Adding 0 turns −0 into 0.
    classes_[label] += batch.row_weight(row);
    batch.rows.for_each_nonzero(row, [&](std::uint32_t feature, float value) {
      if (value != 0.0F) add_pair({.feature = feature, .label = label, .rows = 1});
    });
  }

  void add(const ClassPairs& more) {
    for (const ClassPairs::Pair& pair : more.pairs) add_pair(pair);
    for (const auto [label, weight] : more.classes) classes_[label] += weight;
  }

  /// Returns the totals. The pairs are in no particular order.
  [[nodiscard]] ClassPairs list() const {
    ClassPairs listed;
    listed.pairs.reserve(rows_.size());
    for (const auto& [key, rows] : rows_) {
      listed.pairs.push_back({.feature = static_cast<std::uint32_t>(key >> 32U),
                              .label = std::bit_cast<float>(static_cast<std::uint32_t>(key)),
                              .rows = rows});
    }
    for (const auto& [label, weight] : classes_) listed.classes.push_back({label, weight});
    return listed;
  }

  [[nodiscard]] ClassPairs list_sorted() const {
    ClassPairs listed = list();
    std::ranges::sort(listed.pairs, {}, to_sort_key);
    return listed;
  }

 private:
  void add_pair(const ClassPairs::Pair& pair) {
    std::uint32_t& rows =
        rows_[(std::uint64_t{pair.feature} << 32U) | std::bit_cast<std::uint32_t>(pair.label)];
    rows += std::min(pair.rows, UINT32_MAX - rows);
  }

  /// The key has the feature in its high half, and the bits of the label in its low half.
  boost::unordered_flat_map<std::uint64_t, std::uint32_t> rows_;
  std::map<double, double> classes_;
};

}  // namespace

ClassPairs count_class_pairs(std::span<const RowSelection> selections, unsigned threads) {
  PairTally total;
  for (const RowSelection& rows : selections) {
    const auto add_range = [&](std::size_t first, std::size_t last, OrderedTicket& turn) {
      PairTally part;
      rows.for_each_row_in(first, last,
                           [&](const RowBatch& batch, std::size_t row, std::uint64_t /*number*/) {
                             part.add_row(batch, row);
                           });
      const ClassPairs listed = part.list();
      if (turn.wait()) total.add(listed);
      return Result<void>();
    };
    parallel_for_ranges_ordered(rows.row_count(), kCheapItemsPerTask, threads, add_range).value();
  }
  return total.list_sorted();
}

ClassPairs combine_class_pairs(std::span<const ClassPairs* const> parts) {
  if (parts.size() == 1) return *parts.front();
  PairTally total;
  for (const ClassPairs* part : parts) total.add(*part);
  return total.list_sorted();
}

void code(Codec& codec, ClassPairs& pairs) {
  codec.array(pairs.pairs, kMaxCells);
  codec.array(pairs.classes, kMaxOutputs);

  const auto is_valid_pair = [](const ClassPairs::Pair& pair) {
    return pair.feature < kMaxFeatures && std::abs(pair.label) <= kMaxClassLabel;
  };
  const auto is_valid_class = [](WeightedValue total) {
    constexpr double kMaxWeight = 1e60;  // Sums of such totals stay finite.
    return std::abs(total.value) <= kMaxClassLabel && total.weight > 0 && total.weight < kMaxWeight;
  };
  codec.check([&] {
    return std::ranges::all_of(pairs.pairs, is_valid_pair) &&
           std::ranges::all_of(pairs.classes, is_valid_class) &&
           std::ranges::adjacent_find(pairs.pairs, std::greater_equal(), to_sort_key) ==
               pairs.pairs.end();
  });
}

}  // namespace hogwild::sgd
