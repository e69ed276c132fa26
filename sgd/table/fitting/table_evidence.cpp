#include "sgd/table/fitting/table_evidence.hpp"

#include <algorithm>
#include <vector>

#include "sgd/base/block_hash.hpp"

namespace hogwild::sgd {

// This function is static, because Codec would not find it in an unnamed namespace.
static void code(Codec& codec, TableEvidence& evidence) {
  constexpr std::size_t kMaxHashBytes = 16;
  code(codec, evidence.profile);
  codec.flags(evidence.sample);
  if (evidence.sample) code(codec, *evidence.sample);
  codec.array(evidence.recipe_hash, kMaxHashBytes);
  codec.fixed(evidence.id);
}

void code(Codec& codec, SharedEvidence& evidence) {
  bool is_present = evidence != nullptr;
  codec.flags(is_present);
  if (!is_present) return;
  // A writing Codec only reads it.
  if (!codec.is_reading()) return code(codec, const_cast<TableEvidence&>(*evidence));
  const auto read = std::make_shared<TableEvidence>();
  code(codec, *read);
  evidence = read;
}

SharedEvidence share_evidence(TableEvidence evidence) {
  auto shared = decode<TableEvidence>(encode(evidence));
  return shared ? std::make_shared<const TableEvidence>(std::move(*shared)) : nullptr;
}

std::expected<SharedEvidence, std::string> plan_next_round(
    const SharedEvidence& request, std::span<const SharedEvidence> answers) {
  constexpr const char* kDisagreement =
      "the shards have derived different recipes from the same statistics; give all nodes the same "
      "options, and the same version of tzdata";
  if (request && request->sample) {
    const auto agrees = [&](const SharedEvidence& answer) {
      return answer->recipe_hash == answers.front()->recipe_hash;
    };
    if (std::ranges::all_of(answers, agrees)) return nullptr;
    return std::unexpected(kDisagreement);
  }
  TableEvidence next;
  if (request) {
    std::vector<const SampleSummary*> samples;
    for (const SharedEvidence& answer : answers) {
      if (!answer->sample) return std::unexpected(kDisagreement);
      samples.push_back(&*answer->sample);
    }
    auto sample = merge_samples(samples);
    if (!sample) return std::unexpected(std::move(sample.error()));
    next = {request->profile, std::move(*sample)};
  } else {
    std::vector<const TableProfile*> profiles;
    for (const SharedEvidence& answer : answers) profiles.push_back(&answer->profile);
    auto profile = merge_profiles(profiles);
    if (!profile) return std::unexpected(std::move(profile.error()));
    next.profile = std::move(*profile);
  }
  const Bytes bytes = encode(next);
  next.id = hash_chunk({reinterpret_cast<const char*>(bytes.data()), bytes.size()}) | 1U;
  if (SharedEvidence shared = share_evidence(std::move(next))) return shared;
  return std::unexpected("the statistics of the shards are too large");
}

}  // namespace hogwild::sgd
