#pragma once

// Private shards agree on a recipe in three rounds. In each, the creator of the run sends the
// merged answers of the round before, and every shard draws the same conclusions from them:
//
//   round   the request has           a shard                            and answers with
//   1       nothing                   reads its rows                     its profile
//   2       the profile               decides the kinds and the classes  the summary of its sample
//   3       the profile and summary   fits the recipe, reads its rows    the hash of the recipe
//
// So no shard lists the values of a column before all have found it to be categorical.

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "sgd/table/fitting/sample_summary.hpp"
#include "sgd/table/fitting/table_profile.hpp"

namespace hogwild::sgd {

/// The statistics of one shard's table in an answer, or those of all shards merged in a request.
struct ShardStatistics {
  TableProfile profile{};
  std::optional<SampleSummary> sample{};
  std::string recipe_hash{};  ///< In the answer of round 3, the result of hash_recipe().
  std::uint64_t id = 0;       ///< Identifies a request. An answer has the id of its request.
};

/// Statistics that several messages share. Null if the rows need no recipe, or already have one.
using SharedShardStatistics = std::shared_ptr<const ShardStatistics>;

/// Returns the request that follows on the `answers` to `request`, which is null in round 1.
/// Returns null after round 3, and a message for the user if the shards do not fit together.
/// REQUIRES: there is an answer, and none is null.
[[nodiscard]] std::expected<SharedShardStatistics, std::string> plan_next_round(
    const SharedShardStatistics& request, std::span<const SharedShardStatistics> answers);

/// Returns `statistics` as other nodes will decode them, which is without examples of values.
/// Returns null if they exceed the limits of the encoding.
[[nodiscard]] SharedShardStatistics share_shard_statistics(ShardStatistics statistics);

/// Encodes or decodes `statistics`, depending on the direction of `codec`. Decoding validates them.
void code(Codec& codec, SharedShardStatistics& statistics);

}  // namespace hogwild::sgd
