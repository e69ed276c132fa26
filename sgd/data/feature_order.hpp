#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sgd/data/array.hpp"

namespace hogwild::sgd {

class OrderedTicket;

/// The numbering of features that a run trains in: by descending frequency in the first rows that
/// are trained, then by the first row that has them, then by id.
///
/// Frequent features get small ranks, so that their weights lie together and gaps between ranks in
/// messages are short. Rare features that first occur in the same row get ranks next to each other,
/// so a row touches few cache lines. A feature that no training row has gets no rank. A constant of
/// the run.
/// Invariant: rank_of() and feature_of() are inverse to each other.
class FeatureIndex {
 public:
  /// Rows whose features are counted, about as many: the first ones. Smaller sets are counted
  /// whole.
  static constexpr std::uint32_t kSampleRows = 8192;

  /// How many entries ahead of their use the places of a large table are prefetched.
  static constexpr std::size_t kPrefetchDistance = 96;

  /// No features.
  FeatureIndex() = default;

  using Features = std::span<const std::uint32_t>;
  class Builder;

  /// The order that another node found: `features` by rank.
  [[nodiscard]] static FeatureIndex from_features(Features features);
  /// False if of_features() got a feature twice. The order is then of no use.
  [[nodiscard]] bool has_unique_features() const;

  /// Features that have a rank.
  [[nodiscard]] std::uint32_t size() const {
    return static_cast<std::uint32_t>(features_.size());
  }
  /// The feature (id less one) of a rank. REQUIRES: rank < size().
  [[nodiscard]] std::uint32_t to_feature(std::uint32_t index) const {
    return features_[index];
  }
  /// One more than the largest feature that has a rank.
  [[nodiscard]] std::uint32_t id_count() const {
    return ids_.empty() ? static_cast<std::uint32_t>(indices_.size()) : ids_.back() + 1;
  }
  /// All features in the order of their ranks.
  [[nodiscard]] std::span<const std::uint32_t> features() const { return features_; }
  /// The rank of any feature, or kNoRank if no training row has it.
  [[nodiscard]] std::uint32_t to_index(std::uint32_t feature) const {
    const std::size_t slot = to_slot(feature);
    return slot < indices_.size() ? indices_[slot] : kNoIndex;
  }

  static constexpr std::uint32_t kNoIndex = 0xffffffffU;

  /// The features of part `part` of `parts`, ascending, each with its rank.
  [[nodiscard]] std::vector<std::pair<std::uint32_t, std::uint32_t>> list_partition(
      std::size_t partition, std::size_t partition_count) const;

 private:
  /// Where the rank of a feature stands in rank_; past its end if it has none.
  [[nodiscard]] std::size_t to_slot(std::uint32_t feature) const {
    return ids_.empty() ? feature : find_slot(feature);
  }
  [[nodiscard]] std::size_t find_slot(std::uint32_t feature) const;

  std::vector<std::uint32_t, HugePageAllocator<std::uint32_t>> features_;
  /// Features that have a rank, ascending, if a table of all ids would be too large; else empty.
  std::vector<std::uint32_t> ids_;
  /// One per feature id, up to the last that has a rank, or one per feature in ids_.
  std::vector<std::uint32_t, HugePageAllocator<std::uint32_t>> indices_;
};

/// Makes a FeatureOrder in one pass over the rows, in the order in which they are trained.
///
/// Threads: number() from several.
/// Cost: 4 bytes per feature id. If that were more than the rows themselves, 8 bytes per used id
/// and a sort of all entries.
class FeatureIndex::Builder {
 public:
  /// Numbers the features that occur more than once in `sample`, the first rows. `all` has the
  /// features of all rows, in any order and division. REQUIRES: every feature < feature_count.
  Builder(std::span<const Features> sample, std::span<const Features> all,
            std::uint32_t feature_count, unsigned threads);

  /// A generous estimate of the number of features: new ones keep coming as at the end of the
  /// sample (Good 1953).
  [[nodiscard]] std::size_t expected_size() const { return expected_size_; }
  /// Replaces the features of the next rows by their ranks. New features wait for the `turn`, so
  /// any number of threads gives the same ranks. Returns the number of ranks so far, or nothing if
  /// another piece has failed.
  [[nodiscard]] std::optional<std::size_t> assign_indices(std::span<std::uint32_t> features, OrderedTicket& ticket);
  /// REQUIRES: each feature of the rows has a rank.
  [[nodiscard]] FeatureIndex finish() &&;

 private:
  /// The rank of a feature of the rows. If it has none yet, it gets the next one.
  std::uint32_t add(std::uint32_t feature);

  FeatureIndex result_;
  std::size_t expected_size_ = 0;
};

}  // namespace hogwild::sgd
