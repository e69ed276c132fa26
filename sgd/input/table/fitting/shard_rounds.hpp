#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sgd/input/table/fitting/shard_statistics.hpp"

namespace hogwild::sgd {

class RecipeFitter;

/// The result of round 3 for one shard.
struct CommonRecipe {
  SharedRecipe recipe;
  std::vector<std::string> summary;   ///< See RecipeFitter::summary().
  std::vector<std::string> warnings;  ///< See RecipeFitter::warnings().
  /// The shard's answer. It contains the recipe hash, which is used to check that all shards agree.
  SharedShardStatistics answer;
};

/// Computes one shard's answers in the three rounds of shard_statistics.hpp. It does no I/O.
///
/// Each `request` argument holds the merged answers from the previous round. The methods fail if
/// the request does not match this shard, or if the answer is too large to send.
class ShardRounds {
 public:
  /// `name` identifies the input. `fitter` is the input's SourceFindings::fitter, taken after all
  /// rows have been read.
  ShardRounds(std::string name, std::shared_ptr<const RecipeFitter> fitter)
      : name_(std::move(name)), fitter_(std::move(fitter)) {}

  /// Answers round 1 with the counts used to decide the column kinds.
  [[nodiscard]] Result<SharedShardStatistics> share_profile() const;
  /// Answers round 2 with the categories, quantiles and means of this shard's `sample`.
  [[nodiscard]] Result<SharedShardStatistics> share_sample(const ShardStatistics& request,
                                                           const TableSample& sample,
                                                           unsigned threads) const;
  /// Answers round 3, in which every shard derives the same recipe.
  [[nodiscard]] Result<CommonRecipe> fit_common_recipe(const ShardStatistics& request) const;

 private:
  [[nodiscard]] Result<SharedShardStatistics> complete(ShardStatistics answer) const;

  std::string name_;
  std::shared_ptr<const RecipeFitter> fitter_;
};

}  // namespace hogwild::sgd
