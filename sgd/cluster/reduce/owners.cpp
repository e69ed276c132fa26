#include "sgd/cluster/reduce/owners.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/cluster/state/election.hpp"
#include "sgd/job/sampling/partition_sampler.hpp"

namespace hogwild::sgd {
namespace {

/// Returns how many members should share a pass over rows that all of them have. With k members, a
/// pass takes at most computing/k + k·sending, which is the time in a tree of one level.
/// This bound is smallest at k = √(computing / sending).
std::size_t count_useful_members(const ProblemSize& size) {
  // The costs are in multiplications, each of which takes about a nanosecond.
  // They are rough estimates.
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

// Divides the partitions of the rows anew if `readers`, the live members with rows, have changed.
void ReduceOwners::set_readers(const std::vector<PeerId>& readers) {
  if (readers == given_readers_) return;
  given_readers_ = readers;

  // Sort the readers in the order in which they would succeed this member as the coordinator.
  readers_ = readers;
  std::ranges::sort(readers_, {}, [&](PeerId id) { return rank_successor(*local_, id); });
  owners_ = divide(suspects_);

  // On the first call in a run, record what has been parsed so far: the initial members hold the
  // partitions that they would own without the later joiners.
  const bool is_first_call_in_run = loaded_.empty() && !initial_members_.empty();
  if (!is_first_call_in_run) return;
  std::set<PeerId> joiners(readers.begin(), readers.end());
  for (const PeerId id : initial_members_) joiners.erase(id);
  const std::vector<PeerId> initial_owners = divide(/*avoided=*/joiners);
  for (std::uint32_t i = 0; i < initial_owners.size(); ++i) loaded_.emplace(initial_owners[i], i);
}

void ReduceOwners::set_suspect(PeerId member, bool is_suspect) {
  if (suspects_.contains(member) == is_suspect) return;

  if (is_suspect) {
    suspects_.insert(member);
  } else {
    suspects_.erase(member);
  }
  owners_ = divide(suspects_);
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
  const std::vector<PeerId> next_owners = divide(avoided);

  // The new owners read in parallel, so the owner with the most unread bytes sets the time.
  std::map<PeerId, std::uint64_t> unread_bytes;
  std::uint64_t max_bytes = 0;
  for (std::uint32_t i = 0; i < next_owners.size(); ++i) {
    if (!members.contains(owners_[i])) continue;
    const PeerId next_owner = next_owners[i];
    if (avoided.contains(next_owner) || relieved_.contains(next_owner)) return std::nullopt;
    if (loaded_.contains({next_owner, i})) continue;

    unread_bytes[next_owner] += partitions_[i].bytes;
    max_bytes = std::max(max_bytes, unread_bytes[next_owner]);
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

/// Returns the owner of each partition, or 0 where it has no reader. The `avoided` members own
/// partitions only if no other member can.
std::vector<PeerId> ReduceOwners::divide(const std::set<PeerId>& avoided) const {
  std::vector<PeerId> owners(partitions_.size());
  if (readers_.empty()) return owners;

  // A lower rank is better: healthy members come first, then members that were relieved of their
  // work for being slow, and then avoided members.
  const auto rank = [&](PeerId id) {
    return std::pair(avoided.contains(id), relieved_.contains(id));
  };

  // With --shard, every partition is a node's private rows, and goes to the best of its holders.
  if (partitions_.front().shard) {
    std::map<std::optional<ShardKey>, PeerId> holders;
    for (const PeerId id : readers_) {
      PeerId& holder = holders[local_->find_shard(id)];
      if (holder == 0 || rank(id) <= rank(holder)) holder = id;
    }
    for (std::size_t i = 0; i < owners.size(); ++i) owners[i] = holders[partitions_[i].shard];
    return owners;
  }

  // Otherwise every reader can read every partition, so all readers of the best rank share them.
  // assign_owners() knows members by their hash keys, which `members` maps back to ids.
  const auto best = rank(std::ranges::min(readers_, {}, rank));
  std::vector<PeerId> preferred = readers_;
  std::erase_if(preferred, [&](PeerId id) { return rank(id) != best; });
  const auto members = choose_by_key(std::move(preferred));
  const auto keys = members | std::views::keys;
  std::ranges::transform(assign_owners(partitions_, MemberKeys(keys.begin(), keys.end())),
                         owners.begin(), [&](std::uint64_t key) { return members.at(key); });
  return owners;
}

/// Chooses the owners among `members`, and returns them by their keys for assign_owners().
///
/// With divided rows, the key comes from the name, as in training. Replicated rows go to the first
/// `max_owners_` members, keyed by position, so that the order of additions does not depend on who
/// these members are.
std::map<std::uint64_t, PeerId> ReduceOwners::choose_by_key(std::vector<PeerId> members) const {
  if (max_owners_) members.resize(std::min({members.size(), *max_owners_, partitions_.size()}));
  std::map<std::uint64_t, PeerId> by_key;
  for (std::size_t position = 0; position < members.size(); ++position) {
    const PeerId id = members[position];
    const std::uint64_t key = max_owners_ ? position : find_name_key(id);
    by_key[key] = id;
  }
  return by_key;
}

}  // namespace hogwild::sgd
