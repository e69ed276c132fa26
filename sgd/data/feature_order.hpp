#pragma once

#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "sgd/data/array.hpp"

namespace hogwild::sgd {

/// A row among those whose features are numbered.
struct CountedRow {
  std::uint32_t place;    ///< its place in the training order: leading bits of its key
  std::uint32_t entries;  ///< its features
};

/// Rows in any order: the features of all of them, one after another.
struct CountedRows {
  std::span<const std::uint32_t> features;
  std::vector<CountedRow> rows;
};

/// The numbering of features that a run trains in: by descending frequency in the first rows that
/// are trained, then by the first row that has them, then by id.
///
/// Frequent features get small ranks, so that their weights lie together and gaps between ranks in
/// messages are short. Rare features that first occur in the same row get ranks next to each other,
/// so a row touches few cache lines. A feature that no training row has gets no rank. A constant of
/// the run.
/// Invariant: rank_of() and feature_of() are inverse to each other.
class FeatureOrder {
 public:
  /// Rows whose features are counted, about as many: the first ones. Smaller sets are counted
  /// whole.
  static constexpr std::uint32_t kSample = 8192;

  /// No features.
  FeatureOrder() = default;

  /// Features that occur more than once in a sample of rows come first, ordered by how often they
  /// do. All others follow, ordered by the first row that has them (by the leading 16 bits of its
  /// place). `parts` are all rows, in any order and division (it takes least time if places
  /// ascend); any number of threads gives the same numbering.
  /// REQUIRES: every feature < feature_count; places are spread evenly over all numbers; the
  /// entries of a part's rows are its features.
  /// Cost: one pass over the rows, and 4 bytes per feature id (or 8 a used one, and a sort of all
  /// entries, where ids are so wide that this would be more than the rows themselves).
  [[nodiscard]] static FeatureOrder by_frequency(std::span<const CountedRows> parts,
                                                 std::uint32_t feature_count, unsigned threads);

  /// The order that another node found: `features` by rank. REQUIRES: no feature twice.
  [[nodiscard]] static FeatureOrder of_features(std::span<const std::uint32_t> features);

  /// Features that have a rank.
  [[nodiscard]] std::uint32_t size() const {
    return static_cast<std::uint32_t>(feature_of_rank_.size());
  }
  /// The feature (id less one) of a rank. REQUIRES: rank < size().
  [[nodiscard]] std::uint32_t feature_of(std::uint32_t rank) const {
    return feature_of_rank_[rank];
  }
  /// One more than the largest feature that has a rank.
  [[nodiscard]] std::uint32_t id_count() const {
    return ids_.empty() ? static_cast<std::uint32_t>(rank_.size()) : ids_.back() + 1;
  }
  /// All features in the order of their ranks.
  [[nodiscard]] std::span<const std::uint32_t> features() const { return feature_of_rank_; }
  /// The rank of any feature, or kNoRank where no training row has it.
  [[nodiscard]] std::uint32_t rank_of(std::uint32_t feature) const {
    const std::size_t slot = slot_of(feature);
    return slot < rank_.size() ? rank_[slot] : kNoRank;
  }

  static constexpr std::uint32_t kNoRank = 0xffffffffU;

  /// The features of part `part` of `parts`, ascending, each with its rank.
  [[nodiscard]] std::vector<std::pair<std::uint32_t, std::uint32_t>> ranks_of(
      std::size_t part, std::size_t parts) const;
  /// Asks for what rank_of(feature) reads, where that is a table.
  void prefetch(std::uint32_t feature) const { __builtin_prefetch(rank_.data() + feature); }

 private:
  /// Where the rank of a feature stands in rank_; past its end if it has none.
  [[nodiscard]] std::size_t slot_of(std::uint32_t feature) const {
    return ids_.empty() ? feature : find_slot(feature);
  }
  [[nodiscard]] std::size_t find_slot(std::uint32_t feature) const;
  template <class Take>
  void for_each_group(const CountedRows& part, std::uint64_t end_place, const Take& take);
  void count_sample(std::span<const CountedRows> parts, std::uint64_t end_place);
  void find_first_places(std::span<const CountedRows> parts, unsigned threads);
  void number_groups(unsigned threads);

  std::vector<std::uint32_t, HugeAllocator<std::uint32_t>> feature_of_rank_;
  /// Features that have a rank, ascending, where a table of all ids would be too large; else empty.
  std::vector<std::uint32_t> ids_;
  /// One per feature id, up to the last that has a rank, or one per feature in ids_.
  std::vector<std::uint32_t, HugeAllocator<std::uint32_t>> rank_;
};

}  // namespace hogwild::sgd
