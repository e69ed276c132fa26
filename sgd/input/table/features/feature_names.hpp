#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/rows/dataset/source.hpp"

namespace hogwild::sgd {

/// Describes the features below FeatureLayout::first_cell, in order.
[[nodiscard]] std::vector<FeatureDescription> list_column_features(const Recipe& recipe);

/// Describes the given `features`, which must be distinct but can be in any order. A hashed feature
/// has a name and a term only if it appears in `names`, which may come from an untrusted source.
[[nodiscard]] std::vector<FeatureDescription> describe_features(
    const Recipe& recipe, std::span<const std::uint32_t> features, const HashedNames& names = {});

/// The sizes of the strings in a model, including JSON and CSV escapes.
struct NameSizes {
  std::uint64_t feature_bytes = 0;   ///< The total size of the feature names.
  std::uint64_t hashed_bytes = 0;    ///< The size of the HashedNames.
  std::uint64_t class_bytes = 0;     ///< The total size of the class names.
  std::uint64_t category_bytes = 0;  ///< The total size of the recipe's categories.
  std::uint64_t category_count = 0;
};

/// Estimates the string sizes of a model from its `recipe`, its feature ids and its hashed `names`.
[[nodiscard]] NameSizes measure_names(const Recipe& recipe, std::span<const std::uint32_t> features,
                                      const HashedNames& names);

/// Finds readable names for the hashed features while the training rows are converted:
/// `COLUMN=VALUE`, `COLUMN:term`, `term`, or `A:B=VALUE` for a cross.
///
/// If several names hash to the same feature, a majority vote (Boyer and Moore) over the feature's
/// first few occurrences picks one. Only the first 2^20 hashed features are named, and names are
/// limited to 100 bytes. The names reveal the training data, so they are stored in row files, but
/// not in models or logs.
/// Thread safety: any thread may call collect_in(). Calls to other methods must not overlap.
class FeatureNames {
 public:
  explicit FeatureNames(const Recipe& recipe);

  /// Returns a collector that adds proposed names for undecided buckets to `votes`.
  [[nodiscard]] NameProposals collect_in(NameVotes& votes) const { return {is_decided_, votes}; }
  /// Counts the votes from the next chunk. The result is deterministic for a given order of chunks.
  void add(const NameVotes& votes);
  /// Returns the current winning name of each bucket that has votes.
  [[nodiscard]] HashedNames list() const;

 private:
  /// The vote on the name of one hash bucket.
  struct MajorityVote {
    std::string candidate{};  ///< The name that currently leads the vote.
    std::uint32_t term = 0;   ///< The column or cross that the candidate belongs to.
    std::uint8_t lead = 0;    ///< Votes for the candidate minus votes against it.
    std::uint8_t votes = 0;
  };

  [[nodiscard]] bool count_vote(std::uint32_t bucket, std::uint32_t term, std::string_view name);
  void prefetch_votes(std::size_t position, std::size_t size, const auto& get_bucket) const;

  std::uint32_t first_hashed_;
  /// For each hash bucket, true if its name has been decided.
  std::vector<std::atomic<bool>> is_decided_;
  /// For each bucket, a one-based index into `votes_`, or 0 if the bucket has no votes.
  std::vector<std::uint32_t> vote_numbers_;
  std::vector<MajorityVote> votes_;
};

}  // namespace hogwild::sgd
