#include "sgd/input/table/fitting/shard_statistics.hpp"

#include <algorithm>
#include <vector>

#include "sgd/base/block_hash.hpp"

namespace hogwild::sgd {

// This function is static, because Codec would not find it in an unnamed namespace.
static void code(Codec& codec, ShardStatistics& statistics) {
  constexpr std::size_t kMaxHashBytes = 16;
  code(codec, statistics.profile);
  codec.flags(statistics.sample);
  if (statistics.sample) code(codec, *statistics.sample);
  codec.array(statistics.recipe_hash, kMaxHashBytes);
  codec.fixed(statistics.id);
}

void code(Codec& codec, SharedShardStatistics& statistics) {
  bool is_present = statistics != nullptr;
  codec.flags(is_present);
  if (!is_present) return;

  if (!codec.is_reading()) {
    // The cast is safe, because encoding does not change its argument.
    code(codec, const_cast<ShardStatistics&>(*statistics));
    return;
  }

  const auto read = std::make_shared<ShardStatistics>();
  code(codec, *read);
  statistics = read;
}

SharedShardStatistics share_shard_statistics(ShardStatistics statistics) {
  auto shared = decode<ShardStatistics>(encode(statistics));
  return shared ? std::make_shared<const ShardStatistics>(std::move(*shared)) : nullptr;
}

// Nodes with private rows (shards) agree on a recipe in three rounds. The last `request` shows
// which round has just ended: it is null in round 1, has the merged profile of the columns in round
// 2, and also a summary of their values in round 3. A null result means that all is done.
std::expected<SharedShardStatistics, std::string> plan_next_round(
    const SharedShardStatistics& request, std::span<const SharedShardStatistics> answers) {
  constexpr const char* kDisagreement =
      "the shards derived different recipes from the same statistics; use the same options and the "
      "same version of tzdata on all nodes";

  // After round 3, only check that all shards have derived the same recipe.
  if (request && request->sample) {
    const auto agrees = [&](const SharedShardStatistics& answer) {
      return answer->recipe_hash == answers.front()->recipe_hash;
    };
    if (std::ranges::all_of(answers, agrees)) return nullptr;
    return std::unexpected(kDisagreement);
  }

  ShardStatistics next;
  if (request) {
    // After round 2, add the merged sample summaries to the profile.
    std::vector<const SampleSummary*> samples;
    for (const SharedShardStatistics& answer : answers) {
      if (!answer->sample) return std::unexpected(kDisagreement);
      samples.push_back(&*answer->sample);
    }
    auto sample = merge_samples(samples);
    if (!sample) return std::unexpected(std::move(sample.error()));
    next = {request->profile, std::move(*sample)};
  } else {
    // After round 1, merge the profiles.
    std::vector<const TableProfile*> profiles;
    for (const SharedShardStatistics& answer : answers) profiles.push_back(&answer->profile);
    auto profile = merge_profiles(profiles);
    if (!profile) return std::unexpected(std::move(profile.error()));
    next.profile = std::move(*profile);
  }

  // The id is a hash of the contents. It is never 0, which is the id of round 1.
  const Bytes bytes = encode(next);
  next.id = hash_chunk({reinterpret_cast<const char*>(bytes.data()), bytes.size()}) | 1U;
  if (SharedShardStatistics shared = share_shard_statistics(std::move(next))) return shared;
  return std::unexpected("the statistics of the shards are too large");
}

}  // namespace hogwild::sgd
