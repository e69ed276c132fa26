#pragma once

// Private shards agree on a recipe in three rounds. In each round, the run's creator sends the
// merged answers from the previous round, and every shard derives the same decisions from them:
//
//   round   the request has           a shard                            and answers with
//   1       nothing                   reads its rows                     its profile
//   2       the profile               decides the kinds and the classes  the summary of its sample
//   3       the profile and summary   fits the recipe, reads its rows    the hash of the recipe
//
// As a result, no shard reveals a column's values until all shards agree that it is categorical.

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "sgd/input/table/fitting/sample_summary.hpp"
#include "sgd/input/table/fitting/table_profile.hpp"

namespace hogwild::sgd {

/// The table statistics exchanged in a round. An answer holds the statistics of one shard, and a
/// request holds the merged statistics of all shards.
struct ShardStatistics {
  TableProfile profile{};
  std::optional<SampleSummary> sample{};
  std::string recipe_hash{};  ///< The result of hash_recipe(). Only set in the answer to round 3.
  std::uint64_t id = 0;       ///< The request id. An answer carries the same id as its request.
};

/// A ShardStatistics that several messages can share. Null if the rows do not need a recipe, or
/// already have one.
using SharedShardStatistics = std::shared_ptr<const ShardStatistics>;

/// Computes the next round's request from the `answers` to the current `request`. In round 1,
/// `request` is null. Returns null after round 3, or an error message if the shards are
/// incompatible.
/// REQUIRES: `answers` is not empty, and contains no null.
[[nodiscard]] std::expected<SharedShardStatistics, std::string> plan_next_round(
    const SharedShardStatistics& request, std::span<const SharedShardStatistics> answers);

/// Returns `statistics` as other nodes will decode them, that is, without example values. Returns
/// null if they are too large to encode.
[[nodiscard]] SharedShardStatistics share_shard_statistics(ShardStatistics statistics);

/// Encodes or decodes `statistics`, depending on the direction of `codec`. Decoding validates them.
void code(Codec& codec, SharedShardStatistics& statistics);

}  // namespace hogwild::sgd
