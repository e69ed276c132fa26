#include "sgd/cluster/state/coverage.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "sgd/job/sampling/partition_sampler.hpp"

namespace hogwild::sgd {
namespace {

bool is_reader(const Heartbeat& heartbeat) {
  return heartbeat.phase >= Phase::kTraining && heartbeat.has_train();
}

}  // namespace

bool Coverage::has_encoded_rows() const {
  return local_.data() && local_.data()->encoding_key == state_.encoding_key();
}

bool Coverage::can_evaluate() const {
  return local_.data() && local_.data()->has_test && has_encoded_rows();
}

bool Coverage::awaits_download() const {
  const RunOptions& options = local_.options();
  return options.is_trainer && !options.names_training_data && !local_.will_train() &&
         !state_.spec().is_read_in_parts();
}

bool Coverage::is_waiting_for_initial_members(Instant now) const {
  return local_.lifecycle().phase() == Phase::kTraining &&
         now - state_.clock().created_at() < local_.timeouts().extended(kInitialMemberTimeout);
}

bool Coverage::is_trainer(PeerId id, const Peer& peer, Instant now) const {
  if (peers_.is_in_run(peer) && peer.heartbeat.phase == Phase::kTraining) {
    return peer.heartbeat.has_train();
  }
  return is_waiting_for_initial_members(now) && peers_.is_missing_initial_member(id, peer);
}

std::vector<PeerId> Coverage::find_readers() const {
  auto readers = peers_.filter_in_run([](const Peer& peer) { return is_reader(peer.heartbeat); });
  if (can_train()) readers.push_back(local_.id());
  return readers;
}

std::vector<ShardKey> Coverage::find_missing_shards() const {
  if (state_.spec().constants.shards.empty()) return {};

  std::vector<ShardKey> present;
  if (can_train()) present.push_back(*local_.data()->shard);
  for (const auto& [id, peer] : peers_.in_run()) {
    if (is_reader(peer.heartbeat) && peer.heartbeat.shard) present.push_back(*peer.heartbeat.shard);
  }
  std::ranges::sort(present);

  std::vector<ShardKey> missing;
  std::ranges::set_difference(state_.spec().constants.shards, present, std::back_inserter(missing));
  return missing;
}

std::optional<std::uint64_t> Coverage::rows_missing() const {
  if (state_.spec().constants.shards.empty()) return std::nullopt;
  std::uint64_t rows = 0;
  for (const ShardKey& shard : find_missing_shards()) rows += shard.rows;
  return rows;
}

std::optional<Wait> Coverage::find_wait_for_rows() const {
  const auto has_train = [](const Peer& peer) { return peer.heartbeat.has_train(); };
  if (local_.will_train() || peers_.any_in_run(has_train)) return std::nullopt;

  const auto loading = peers_.filter([this](const Peer& peer) {
    const RowState rows = peer.heartbeat.rows;
    return rows == RowState::kLoading || (rows == RowState::kEncoding && peers_.is_in_run(peer));
  });
  if (loading.empty()) {
    return Wait{Wait::Reason::kTrainingRows, "a node with training data (see --train)"};
  }
  return Wait{Wait::Reason::kPeers, peers_.format_names(loading) + " to load its data"};
}

std::optional<Wait> Coverage::find_wait_for_partitions() const {
  std::vector<ShardKey> missing = find_missing_shards();
  if (missing.empty()) return find_wait_for_rows();
  if (local_.will_train() && !can_train()) return wait_for_own_data();

  // A shard is not really missing if its member is in the run, and is only not ready yet.
  std::vector<PeerId> loading;
  for (const auto& [id, peer] : peers_.in_run()) {
    const bool has_missing_shard = std::erase(missing, peer.heartbeat.shard) > 0;
    if (has_missing_shard) loading.push_back(id);
  }
  if (missing.empty()) {
    return Wait{Wait::Reason::kPeers, peers_.format_names(loading) + " to load its data"};
  }

  // Name the first missing shard by its last holder, or else by its size.
  const std::string holder = peers_.find_shard_holder(missing.front());
  std::string text = "a node with the shard of " +
                     (holder.empty() ? std::to_string(missing.front().rows) + " rows" : holder);
  if (missing.size() > 1) text += ", and for " + std::to_string(missing.size() - 1) + " more";
  return Wait{Wait::Reason::kTrainingRows, std::move(text)};
}

std::vector<ShardResult> Coverage::list_shards(bool has_given_up) const {
  const std::vector<ShardKey>& shards = state_.spec().constants.shards;
  if (shards.empty()) return {};

  const auto epochs = PartitionSampler::count_epochs(partitions_, state_.replica().block_counts());
  std::vector<ShardKey> gone;
  if (has_given_up && !local_.lifecycle().is_interrupted()) gone = find_missing_shards();

  std::vector<ShardResult> results;
  for (std::size_t i = 0; i < shards.size(); ++i) {
    const bool is_local = local_.data()->shard == shards[i];
    results.push_back(
        {.shard = shards[i],
         .holder = is_local ? local_.options().name : peers_.find_shard_holder(shards[i]),
         .epochs = epochs[i],
         .is_missing = std::ranges::binary_search(gone, shards[i])});
  }
  return results;
}

}  // namespace hogwild::sgd
