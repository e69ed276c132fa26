#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

/// Maps between a data set's sparse feature ids and the consecutive feature indices used in
/// training.
///
/// A "feature" here is a 0-based source id (the svmlight id minus 1), and an "index" is a position
/// in the weight vector. A feature that occurs in no training row has no index.
/// Invariant: to_index() and to_feature() are inverses.
class FeatureIndex {
 public:
  /// The prefetch distance, in entries, for loops that access a large table at random.
  static constexpr std::size_t kPrefetchDistance = 96;

  /// A list of 0-based feature ids from the input data.
  using Features = std::span<const std::uint32_t>;

  /// Limits the memory that each later from_features() in this process spends only on speed, to a
  /// small part of `available_bytes`. No result depends on the limit.
  static void limit_spare_memory(std::uint64_t available_bytes);
  /// Returns the mapping in which features[i] has index i. It needs 20 bytes per feature. If memory
  /// is plentiful, scattered ids get up to 140 bytes for faster lookups.
  /// REQUIRES: the features are distinct.
  [[nodiscard]] static FeatureIndex from_features(Features features, unsigned threads = 1);
  /// Returns the same mapping as from_features(), optimized for callers that look up each feature
  /// only about once. It uses at most 20 bytes per feature.
  [[nodiscard]] static FeatureIndex make_compact(Features features);
  /// Returns about how much memory the result of from_features() holds.
  [[nodiscard]] static std::size_t estimate_bytes(Features features);

  /// Returns the number of features that have an index.
  [[nodiscard]] std::uint32_t size() const { return static_cast<std::uint32_t>(features_.size()); }
  /// Returns the 0-based source feature with the given `index`. REQUIRES: index < size().
  [[nodiscard]] std::uint32_t to_feature(std::uint32_t index) const { return features_[index]; }
  /// Returns one more than the largest indexed feature, which equals the largest 1-based id.
  [[nodiscard]] std::uint32_t id_count() const {
    return ids_.empty() ? static_cast<std::uint32_t>(indices_.size()) : ids_.back() + 1;
  }
  /// Returns all source features, ordered by index.
  [[nodiscard]] std::span<const std::uint32_t> features() const { return features_.span(); }
  /// Returns the index of the 0-based source `feature`, or kNoIndex if it has none.
  [[nodiscard]] std::uint32_t to_index(std::uint32_t feature) const {
    const std::size_t slot = ids_.empty() ? feature : find_slot(feature);
    return slot < indices_.size() ? indices_[slot] : kNoIndex;
  }

  /// Returns to_index() for each of `features`. This is faster than separate calls.
  [[nodiscard]] Array<std::uint32_t> to_indices(Features features) const;
  /// The result of to_index() for an unknown feature.
  static constexpr std::uint32_t kNoIndex = 0xffffffffU;

  /// Splits the features into `partition_count` contiguous ranges, and returns the (feature, index)
  /// pairs of range number `partition`, sorted by feature. This lets threads scan them in parallel.
  [[nodiscard]] std::vector<std::pair<std::uint32_t, std::uint32_t>> list_partition(
      std::size_t partition, std::size_t partition_count) const;

 private:
  static constexpr std::uint32_t kWordBits = 32;
  /// One word of the bitmap, covering kWordBits consecutive ids. `bits` marks the ids that are
  /// present, and `first_slot` is the position in ids_ of the first such id.
  struct BitmapWord {
    std::uint32_t bits;
    std::uint32_t first_slot;
  };

  /// The lookup structures, fastest first. A table is best for dense ids, a bitmap for hashed ids,
  /// and a binary search within ranges for very sparse ids.
  enum class Layout : std::uint8_t { kTable, kBitmap, kRanges };

  /// Returns the fastest layout for the ids below `table_size` that takes no more memory than
  /// the ranges, or whose table or bitmap takes at most `spare_bytes`.
  [[nodiscard]] static Layout choose_layout(std::size_t table_size, std::size_t feature_count,
                                            std::size_t spare_bytes);
  /// Builds the mapping in the layout that choose_layout() returns for `spare_bytes`.
  [[nodiscard]] static FeatureIndex build(Features features, std::size_t spare_bytes,
                                          unsigned threads);

  // Each of the following functions builds one lookup structure for features_. All ids must be less
  // than `table_size`.
  void build_table(std::size_t table_size, unsigned threads);
  void build_bitmap(std::size_t table_size);
  void build_ranges(std::size_t table_size);

  /// Returns the position of `feature` in ids_, or a position past the end if it is not found.
  [[nodiscard]] std::size_t find_slot(std::uint32_t feature) const;
  /// Implements find_slot() for the bitmap layout.
  [[nodiscard]] std::uint32_t find_bitmap_slot(std::uint32_t feature) const;
  /// Calls find_bitmap_slot() for each element of `features`, and returns the results.
  [[nodiscard]] Array<std::uint32_t> find_bitmap_slots(Features features) const;
  /// Returns find_slot() for each element of `features`, in the layout with ranges.
  [[nodiscard]] Array<std::uint32_t> find_range_slots(Features features) const;

  Array<std::uint32_t> features_;  ///< The source feature for each index.
  /// The ids of the indexed features, in ascending order. Filled in only if a direct lookup table
  /// over all ids would be too large.
  std::vector<std::uint32_t> ids_;
  /// A bitmap of the ids. If it is not empty, it is used instead of searching ids_.
  Array<BitmapWord> bitmap_;
  /// Element i is the position in ids_ where the ids with `id >> range_shift_ == i` begin. Used to
  /// narrow the binary search.
  std::vector<std::uint32_t> range_starts_;
  int range_shift_ = 0;
  /// The index of each feature. If ids_ is empty, this array is indexed by feature. Otherwise, it
  /// is parallel to ids_.
  Array<std::uint32_t> indices_;
};

}  // namespace hogwild::sgd
