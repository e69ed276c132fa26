#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

class OrderedTicket;

/// Maps between a data set's sparse feature ids and the consecutive feature indices used in
/// training.
///
/// A "feature" here is a 0-based source id (the svmlight id minus 1), and an "index" is a position
/// in the weight vector. Features that occur at least twice in a sample of the rows come first, by
/// descending frequency, so their weights share cache lines and the index gaps in deltas are small.
/// The rest follow in order of first appearance, so the rare features of a row are adjacent. A
/// feature that occurs in no training row has no index. In dense rows all features are frequent,
/// and keep the order of their ids. The mapping is fixed for a whole run. Invariant: to_index() and
/// to_feature() are inverses.
class FeatureIndex {
 public:
  /// The approximate number of rows in the sample whose feature frequencies are counted. Smaller
  /// data sets are counted in full.
  static constexpr std::uint32_t kSampleRows = 8192;

  /// How many entries ahead a loop prefetches when it accesses a large table at random.
  static constexpr std::size_t kPrefetchDistance = 96;

  /// Creates an empty mapping.
  FeatureIndex() = default;

  /// A list of 0-based feature ids, as the input data numbers them.
  using Features = std::span<const std::uint32_t>;
  class Builder;

  /// Returns the mapping in which features[i] has index i, as stored in a cache or sent by a peer.
  [[nodiscard]] static FeatureIndex from_features(Features features);
  /// Returns false if from_features() was given a duplicate, in which case the mapping is invalid.
  [[nodiscard]] bool has_unique_features() const;

  /// Returns the number of features that have an index.
  [[nodiscard]] std::uint32_t size() const { return static_cast<std::uint32_t>(features_.size()); }
  /// Returns the 0-based source feature with the given `index`. REQUIRES: index < size().
  [[nodiscard]] std::uint32_t to_feature(std::uint32_t index) const { return features_[index]; }
  /// Returns the largest feature that has an index, plus one. This is the largest 1-based id.
  [[nodiscard]] std::uint32_t id_count() const {
    return ids_.empty() ? static_cast<std::uint32_t>(indices_.size()) : ids_.back() + 1;
  }
  /// Returns all source features, ordered by index.
  [[nodiscard]] std::span<const std::uint32_t> features() const { return features_; }
  /// Returns the index of the 0-based source `feature`, or kNoIndex if it has none.
  [[nodiscard]] std::uint32_t to_index(std::uint32_t feature) const {
    const std::size_t slot = to_slot(feature);
    return slot < indices_.size() ? indices_[slot] : kNoIndex;
  }

  /// The result of to_index() for an unknown feature.
  static constexpr std::uint32_t kNoIndex = 0xffffffffU;

  /// Splits the features into `partition_count` contiguous ranges, and returns the (feature, index)
  /// pairs of range number `partition`, sorted by feature. This lets threads scan them in parallel.
  [[nodiscard]] std::vector<std::pair<std::uint32_t, std::uint32_t>> list_partition(
      std::size_t partition, std::size_t partition_count) const;

 private:
  /// Returns the position of `feature` in indices_, or a position past the end if it has none.
  [[nodiscard]] std::size_t to_slot(std::uint32_t feature) const {
    return ids_.empty() ? feature : find_slot(feature);
  }
  [[nodiscard]] std::size_t find_slot(std::uint32_t feature) const;

  std::vector<std::uint32_t, HugePageAllocator<std::uint32_t>> features_;  ///< by index
  /// The indexed features in ascending order, if a table over all ids would be too large; else
  /// empty.
  std::vector<std::uint32_t> ids_;
  /// The index of each feature. It is addressed by feature if ids_ is empty, else parallel to ids_.
  std::vector<std::uint32_t, HugePageAllocator<std::uint32_t>> indices_;
};

/// Builds a FeatureIndex in one pass over the rows, in training order.
///
/// It uses a table of 4 bytes per possible feature id. If that would be much larger than the rows,
/// it instead sorts all entries and uses 8 bytes per id that occurs.
/// Thread safety: assign_indices() may be called concurrently.
class FeatureIndex::Builder {
 public:
  /// Assigns the first indices to the features that occur at least twice in `sample`, which has one
  /// span per sampled row. `all` holds the features of all rows, in any order and grouping.
  /// REQUIRES: every feature is below `feature_count`.
  Builder(std::span<const Features> sample, std::span<const Features> all,
          std::uint32_t feature_count, unsigned threads);

  /// Returns a generous estimate of the final number of features. It assumes that new features keep
  /// appearing at the same rate as at the end of the sample (Good, 1953).
  [[nodiscard]] std::size_t expected_size() const { return expected_size_; }
  /// Replaces each element of `features` by its index, and assigns indices to new features. New
  /// indices are assigned in `ticket` order, so they do not depend on the number of threads.
  /// Returns the number of indices assigned so far, or nullopt if another work item has failed.
  [[nodiscard]] std::optional<std::size_t> assign_indices(std::span<std::uint32_t> features,
                                                          OrderedTicket& ticket);
  /// Returns the finished mapping. REQUIRES: assign_indices() was called for all rows.
  [[nodiscard]] FeatureIndex finish() &&;

 private:
  /// Returns the index of `feature`, and assigns it the next free index if it has none.
  std::uint32_t add(std::uint32_t feature);

  FeatureIndex result_;
  std::size_t expected_size_ = 0;
};

}  // namespace hogwild::sgd
