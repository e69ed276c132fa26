#include "sgd/input/table/fitting/shard_rounds.hpp"

#include "sgd/input/table/fitting/recipe_fitter.hpp"

namespace hogwild::sgd {

/// Adds this shard's profile to `answer`, and returns the answer as other nodes will decode it.
Result<SharedShardStatistics> ShardRounds::complete(ShardStatistics answer) const {
  answer.profile = fitter_->share_profile().profile;
  SharedShardStatistics shared = share_shard_statistics(std::move(answer));
  if (!shared) return file_error(name_, "this shard's statistics are too large to send");
  return shared;
}

Result<SharedShardStatistics> ShardRounds::share_profile() const { return complete({}); }

Result<SharedShardStatistics> ShardRounds::share_sample(const ShardStatistics& request,
                                                        const TableSample& sample,
                                                        unsigned threads) const {
  const auto common = fitter_->adopt(request);
  if (!common) return std::unexpected(common.error());
  auto summary = fitter_->share_sample(*common, sample, threads);
  if (!summary) return std::unexpected(summary.error());
  return complete({.sample = std::move(*summary), .id = request.id});
}

Result<CommonRecipe> ShardRounds::fit_common_recipe(const ShardStatistics& request) const {
  const auto common = fitter_->adopt(request);
  if (!common) return std::unexpected(common.error());
  const auto recipe = std::make_shared<const Recipe>(common->make_provisional_recipe());

  const auto answer = complete({.recipe_hash = hash_recipe(recipe), .id = request.id});
  if (!answer) return std::unexpected(answer.error());
  return CommonRecipe{recipe, common->summary(), common->warnings(), *answer};
}

}  // namespace hogwild::sgd
