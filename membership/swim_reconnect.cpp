// The part of Swim that looks for dead members, to heal partitions and to find restarted nodes.
//
// The address of a dead member may have gone to an unrelated process, and a push-pull would merge
// the two clusters for good. So a node first sends a lookup, which changes nothing at its
// recipient, and merges only if it recognizes the members in the response. Seeds need no lookup,
// because the user has asked to join whichever process is there.
//
// One case cannot be decided here. A lone stranger with the dead member's name and address looks
// exactly like that member after a restart without saved state. It is admitted, and the application
// has to decide whether to work with it.

#include <algorithm>
#include <functional>
#include <set>
#include <string_view>
#include <utility>

#include "membership/swim.hpp"

namespace hogwild::membership {

void Swim::reconnect(Instant now) {
  reconnect_.next = kNever;
  const std::vector<Endpoint> targets = reconnect_targets();
  if (targets.empty()) return;
  const std::size_t count = std::min<std::size_t>(kReconnectFanout, targets.size());
  for (std::size_t i = 0; i < count; ++i) {
    reconnect_to(targets[reconnect_.cursor++ % targets.size()]);
  }
  if (targets.size() > kRecentReconnectTargets) {
    reconnect_to(targets[random_() % kRecentReconnectTargets]);
  }
  reconnect_.interval = std::min(kMaxReconnectInterval, reconnect_.interval * 3 / 2);
  std::uniform_int_distribution<Duration::rep> jitter(0, reconnect_.interval.count() / 2);
  reconnect_.next = now + reconnect_.interval * 3 / 4 + Duration(jitter(random_));
}

/// Starts a push-pull if `address` is a seed, and otherwise a lookup, unless one is in progress.
void Swim::reconnect_to(Endpoint address) {
  if (std::ranges::count(seeds_, address, &Seed::endpoint) > 0) {
    return start_push_pull(address, 0);
  }
  const bool is_running = std::ranges::any_of(pending_tcp_, [&](const auto& entry) {
    return entry.second.purpose == TcpPurpose::kLookup && entry.second.to == address;
  });
  if (is_running) return;
  send_tcp_request({.purpose = TcpPurpose::kLookup, .to = address},
                   {.type = TcpMessageType::kLookup}, kPushPullTimeout);
}

/// Returns the distinct addresses that may be on the other side of a partition: the addresses of
/// dead members and then of their tombstones, each with the most recent first, and seeds that led
/// to no live member.
std::vector<Endpoint> Swim::reconnect_targets() const {
  using DatedAddress = std::pair<Instant, Endpoint>;
  std::vector<DatedAddress> dead;
  for (const Member& member : members().all()) {
    if (member.state == MemberState::kDead) dead.emplace_back(member.since, member.profile.gossip);
  }
  std::vector<DatedAddress> reaped;
  for (const auto& [id, tombstone] : view_.tombstones().all()) {
    if (tombstone.state == MemberState::kDead) {
      reaped.emplace_back(tombstone.since, tombstone.gossip);
    }
  }
  std::ranges::sort(dead, std::greater());
  std::ranges::sort(reaped, std::greater());

  // Skip this node's own address, and addresses of live members, which are probed anyway.
  std::set<Endpoint> skipped;
  for (const Member& member : members().all()) {
    if (member.is_live()) skipped.insert(member.profile.gossip);
  }
  std::vector<Endpoint> targets;
  const auto add = [&](Endpoint address) {
    if (skipped.insert(address).second) targets.push_back(address);
  };
  for (const auto& [since, address] : dead) add(address);
  for (const auto& [since, address] : reaped) add(address);
  for (const Seed& seed : seeds_) {
    if (!is_joined_via(seed.endpoint)) add(seed.endpoint);
  }
  return targets;
}

/// Returns true if the process that responded to a lookup at `address` is part of this cluster:
///  * after a partition, this node knows the id of that process or of one of its peers;
///  * after a restart, the process has the name of a member that is missing at this address, and it
///    is alone or has a peer with the name of another missing member.
bool Swim::belongs_to_cluster(const TcpMessage& lookup_response, Endpoint address) const {
  const Profile* responder = nullptr;
  std::vector<std::string_view> peer_names;
  for (const MemberUpdate& update : lookup_response.updates) {
    if (!update.profile) return false;
    if (update.subject == lookup_response.member) {
      responder = &*update.profile;
    } else {
      peer_names.push_back(update.profile->name);
    }
  }
  if (responder == nullptr) return false;
  const auto has_known_id = [&](const MemberUpdate& update) {
    return members().find(update.subject) != nullptr ||
           view_.tombstones().find(update.subject) != nullptr;
  };
  if (std::ranges::any_of(lookup_response.updates, has_known_id)) return true;

  std::set<std::string_view> missing_names;
  bool had_this_address = false;
  const auto add_former_member = [&](std::string_view name, Endpoint gossip) {
    missing_names.insert(name);
    had_this_address = had_this_address || (name == responder->name && gossip == address);
  };
  for (const auto& [id, tombstone] : view_.tombstones().all()) {
    add_former_member(tombstone.name, tombstone.gossip);
  }
  for (const Member& member : members().all()) {
    if (!member.is_live()) add_former_member(member.profile.name, member.profile.gossip);
  }
  for (const Member& member : members().all()) {
    if (member.is_live()) missing_names.erase(member.profile.name);
  }
  const auto is_missing = [&](std::string_view name) { return missing_names.contains(name); };
  return had_this_address && is_missing(responder->name) &&
         (peer_names.empty() || std::ranges::any_of(peer_names, is_missing));
}

}  // namespace hogwild::membership
