#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "sgd/data/dataset/source.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/training/feature_index.hpp"
#include "sgd/data/values/tokenizer.hpp"

namespace hogwild::sgd {

/// A feature that the recipe alone describes.
struct UnhashedFeature {
  std::string name{};      ///< `COLUMN`, `COLUMN=VALUE`, or `COLUMN~INDEX` for a basis function.
  std::size_t column = 0;  ///< The index in Recipe::columns.
  bool is_curve = false;   ///< True for a basis function of a curve.
};

/// Describes the features below FeatureLayout::first_hashed, in order.
[[nodiscard]] std::vector<UnhashedFeature> list_unhashed_features(const Recipe& recipe);

/// Returns the hash bucket of a cross for the categories or calendar values `a` and `b`, which are
/// empty for a number. `seed` is murmur3() of Recipe::cross_name().
[[nodiscard]] inline std::uint32_t hash_product(std::string_view a, std::string_view b,
                                                unsigned hash_bits, std::uint32_t seed) {
  return hash_to_bucket(b, hash_bits, murmur3(a, seed));
}
/// Returns the name of the product of `a` and `b`, as in hash_product(), in recipe.crosses[cross].
[[nodiscard]] std::string name_product(const Recipe& recipe, std::size_t cross, std::string_view a,
                                       std::string_view b);
/// Returns, by feature, the names of all products of listed values that hash to one of the
/// ascending `features`. Skips crosses with more than 2^18 products.
[[nodiscard]] std::multimap<std::uint32_t, std::string> list_products(
    const Recipe& recipe, std::span<const std::uint32_t> features);

/// The names that one chunk proposes for hashed features, in the order of its records.
struct NameVotes {
  std::string text{};                                         ///< All names, concatenated.
  std::vector<std::pair<std::uint32_t, std::size_t>> ends{};  ///< The bucket and end of each name.

  /// Proposes the concatenation of `parts` as the name of the hash bucket `bucket`.
  void add(std::uint32_t bucket, std::initializer_list<std::string_view> parts) {
    for (const std::string_view part : parts) text += part;
    ends.emplace_back(bucket, text.size());
  }
};

/// Finds readable names for the hashed features while the training rows are converted:
/// `COLUMN=VALUE`, `COLUMN:term`, `term`, or `A*B=VALUE` for a cross.
///
/// If several names hash to one feature, a majority vote (Boyer and Moore) over its first few
/// occurrences picks one. Only the first 2^20 hashed features get names, of at most 100 bytes.
/// These names reveal the data, so row files keep them, but models and logs do not.
/// Thread safety: any thread may call is_decided(). Calls of the other members must not overlap.
class FeatureNames {
 public:
  explicit FeatureNames(const Recipe& recipe);

  /// Returns true if votes for the hash bucket `bucket` would be ignored. It may lag behind add().
  [[nodiscard]] bool is_decided(std::uint32_t bucket) const {
    // Relaxed: a stale value only causes a vote that add() then ignores.
    return is_decided_[bucket].load(std::memory_order_relaxed);
  }
  /// Counts the votes of the next chunk. The result depends only on the order of the chunks.
  void add(const NameVotes& votes);
  /// Returns the names that have won so far.
  [[nodiscard]] HashedNames list() const;

 private:
  struct Election {
    std::string coordinator{};
    std::uint8_t lead = 0;
    std::uint8_t votes = 0;
  };

  std::uint32_t first_hashed_;
  std::vector<std::atomic<bool>> is_decided_;  ///< One per hash bucket.
  std::vector<std::uint32_t> election_;        ///< Per bucket: 1 + its index in elections_, or 0.
  std::vector<Election> elections_;
};

/// Finds the column or the cross to which a feature belongs, from the name of the feature.
class ColumnFinder {
 public:
  /// Adds the next column. `name` must outlive this object.
  void add(std::string_view name) { index_.emplace(name, count_++); }
  /// Returns the index of the column of the feature `COLUMN`, `COLUMN=VALUE` or `COLUMN:term`.
  [[nodiscard]] std::optional<std::size_t> find(std::string_view feature) const;

 private:
  std::unordered_map<std::string_view, std::size_t> index_;
  std::size_t count_ = 0;
};

/// Concatenates the `names` of all features of `index`, each terminated by a zero byte. A feature
/// without a name gets an empty one. Returns "" if there are no names at all.
[[nodiscard]] std::string join_names(const HashedNames& names, const FeatureIndex& index);

/// Splits the result of join_names() into one view per feature index.
[[nodiscard]] std::vector<std::string_view> split_names(std::string_view joined);

}  // namespace hogwild::sgd
