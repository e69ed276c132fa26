#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/rows/dataset/source.hpp"

namespace hogwild::sgd {

/// Describes the features below FeatureLayout::first_cell, in order.
[[nodiscard]] std::vector<FeatureDescription> list_column_features(const Recipe& recipe);

/// Describes the given `features`, which must be strictly ascending. A hashed feature has a name
/// and a term only if it appears in `names`. These may come from an untrusted source, and those
/// that are not in ascending order are ignored.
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
  [[nodiscard]] HashedNames list(unsigned threads) const;

 private:
  struct Ballot;

  [[nodiscard]] bool count_vote(std::uint32_t bucket, std::uint32_t term, std::string_view name);
  [[nodiscard]] Ballot read_ballot(std::uint32_t offset) const;
  [[nodiscard]] std::string_view read_candidate(std::uint32_t offset) const;
  [[nodiscard]] HashedNames list_range(std::size_t first_bucket, std::size_t last_bucket) const;

  std::uint32_t first_hashed_;
  BucketFlags is_decided_;  ///< The buckets that need no more votes.
  /// For each bucket, the offset of its Ballot in `ballots_`, or 0 if the bucket has no votes.
  std::vector<std::uint32_t> offsets_;
  /// Each Ballot, followed by the name of its candidate. Most buckets of a large model get only one
  /// vote, which then costs one scattered access and no allocation. The first byte is unused.
  TextBuffer ballots_;
  std::size_t named_buckets_ = 0;
};

}  // namespace hogwild::sgd
