#include "sgd/cluster/reduce/owners.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/sampling/partition_sampler.hpp"

namespace hogwild::sgd {
namespace {

/// Returns how many members should share a pass over rows that all of them have. With k members, a
/// pass takes at most computing/k + k·sending, which is the time in a tree of one level.
std::size_t count_useful_members(const ProblemSize& size) {
  // The costs are in multiplications, each of which takes about a nanosecond.
  constexpr double kCostOfTask = 2e6;
  constexpr double kCostOfParameter = 40;  // 16 bytes to copy, encrypt and send
  const double computing = size.cost_per_row() * static_cast<double>(size.rows);
  const double sending = kCostOfTask + kCostOfParameter * static_cast<double>(size.parameters());
  return 1 + static_cast<std::size_t>(std::sqrt(computing / sending));
}

}  // namespace

ReduceOwners::ReduceOwners(const LocalMember& local, const RunSpec& spec)
    : local_(&local),
      partitions_(spec.partitions()),
      has_run_(true),
      initial_members_(spec.initial_members) {
  double bytes = 0;
  for (const Partition& partition : partitions_) bytes += static_cast<double>(partition.bytes);
  if (bytes > 0) reading_s_per_byte_ = 1e-3 * static_cast<double>(spec.reading_time_ms) / bytes;
  if (spec.settings.divides_rows()) return;
  max_owners_ = count_useful_members(measure_problem(spec));
}

void ReduceOwners::set_readers(const std::vector<PeerId>& readers) {
  if (readers == given_readers_) return;
  readers_ = given_readers_ = readers;
  std::ranges::sort(readers_, {}, [&](PeerId id) {
    const Peer* peer = local_->peers().find(id);
    if (peer == nullptr) return CoordinatorRank{};
    return CoordinatorRank{
        .is_missing_test = !peer->heartbeat.has_test, .start_time = peer->start_time, .id = id};
  });
  owners_ = divide(suspects_);
  if (!loaded_.empty() || initial_members_.empty()) return;
  // Before the first reduction, the initial members have loaded the shares with which they began.
  std::set<PeerId> joiners(readers.begin(), readers.end());
  for (const PeerId id : initial_members_) joiners.erase(id);
  for (std::uint32_t index = 0; const PeerId id : divide(joiners)) loaded_.emplace(id, index++);
}

void ReduceOwners::set_suspect(PeerId member, bool is_suspect) {
  if (is_suspect ? suspects_.insert(member).second : suspects_.erase(member) > 0) {
    owners_ = divide(suspects_);
  }
}

void ReduceOwners::note_loaded(PeerId member, const PartitionSet& partitions) {
  for (const std::uint32_t index : partitions.indices) loaded_.insert({member, index});
  if (has_run_ || std::ranges::count(readers_, member) == 0) return;
  for (const std::uint32_t index : partitions.indices) {
    partitions_[index].parsed_by = find_name_key(member);
    owners_[index] = member;
  }
}

std::uint64_t ReduceOwners::find_name_key(PeerId member) const {
  const Peer* peer = local_->peers().find(member);
  return peer != nullptr ? peer->name_key : local_->options().name_key;
}

bool ReduceOwners::try_relieve(PeerId member) {
  const auto has_no_rows = [this](PeerId id) { return is_relieved(id); };
  if (std::ranges::count_if(readers_, has_no_rows) >= std::ssize(readers_) / 2) return false;
  relieved_.insert(member);
  suspects_.erase(member);
  owners_ = divide(suspects_);
  return true;
}

std::map<PeerId, double> ReduceOwners::compute_loads() const {
  std::map<PeerId, double> loads;
  double total = 0;
  for (std::size_t i = 0; i < owners_.size(); ++i) {
    loads[owners_[i]] += static_cast<double>(partitions_[i].size());
    total += static_cast<double>(partitions_[i].size());
  }
  for (auto& [member, load] : loads) load /= total;
  return loads;
}

std::optional<double> ReduceOwners::estimate_move_s(const std::set<PeerId>& members) const {
  std::set<PeerId> avoided = suspects_;
  avoided.insert(members.begin(), members.end());
  const std::vector<PeerId> next = divide(avoided);
  std::map<PeerId, std::uint64_t> unread_bytes;
  std::uint64_t max_bytes = 0;
  for (std::uint32_t i = 0; i < next.size(); ++i) {
    if (!members.contains(owners_[i])) continue;
    if (avoided.contains(next[i]) || relieved_.contains(next[i])) return std::nullopt;
    if (!loaded_.contains({next[i], i})) {
      max_bytes = std::max(max_bytes, unread_bytes[next[i]] += partitions_[i].bytes);
    }
  }
  return reading_s_per_byte_ * static_cast<double>(max_bytes);
}

std::map<PeerId, PartitionSet> ReduceOwners::find_lost_shares() const {
  if (suspects_.empty()) return {};
  std::map<PeerId, PartitionSet> shares;
  const std::vector<PeerId> regular = divide({});
  for (std::uint32_t i = 0; i < regular.size(); ++i) {
    if (is_suspect(regular[i]) && !is_suspect(owners_[i])) shares[regular[i]].indices.push_back(i);
  }
  return shares;
}

std::vector<PeerId> ReduceOwners::divide(const std::set<PeerId>& avoided) const {
  std::vector<PeerId> owners(partitions_.size());
  if (readers_.empty()) return owners;
  const auto rank = [&](PeerId id) {
    return std::pair(avoided.contains(id), relieved_.contains(id));
  };
  if (partitions_.front().shard) {
    std::map<std::optional<ShardKey>, PeerId> holders;
    for (const PeerId id : readers_) {
      PeerId& holder = holders[local_->find_shard(id)];
      if (holder == 0 || rank(id) <= rank(holder)) holder = id;
    }
    for (std::size_t i = 0; i < owners.size(); ++i) owners[i] = holders[partitions_[i].shard];
    return owners;
  }
  const auto best = rank(std::ranges::min(readers_, {}, rank));
  std::vector<PeerId> preferred = readers_;
  std::erase_if(preferred, [&](PeerId id) { return rank(id) != best; });
  const auto members = choose_by_key(std::move(preferred));
  const auto keys = members | std::views::keys;
  std::ranges::transform(assign_owners(partitions_, MemberKeys(keys.begin(), keys.end())),
                         owners.begin(), [&](std::uint64_t key) { return members.at(key); });
  return owners;
}

// Divided rows go by name, as in training. Other rows go to this member and its successors by
// position, so that the order of additions does not depend on who these members are.
std::map<std::uint64_t, PeerId> ReduceOwners::choose_by_key(std::vector<PeerId> members) const {
  if (max_owners_) members.resize(std::min({members.size(), *max_owners_, partitions_.size()}));
  std::map<std::uint64_t, PeerId> by_key;
  for (std::uint64_t position = 0; const PeerId id : members) {
    by_key[max_owners_ ? position++ : find_name_key(id)] = id;
  }
  return by_key;
}

}  // namespace hogwild::sgd
