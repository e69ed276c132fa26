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

/// Contacts a few addresses of dead members and unreached seeds, and schedules the next attempt.
void Swim::reconnect(Instant now) {
  reconnect_.next = kNever;
  const std::vector<Endpoint> targets = reconnect_targets();
  if (targets.empty()) return;

  // Go through the targets round-robin. A cycle through a long list is slow, so also try one of the
  // most recent targets, which are at the front.
  const std::size_t count = std::min<std::size_t>(kReconnectFanout, targets.size());
  for (std::size_t i = 0; i < count; ++i) {
    reconnect_to(targets[reconnect_.cursor++ % targets.size()]);
  }
  if (targets.size() > kRecentReconnectTargets) {
    reconnect_to(targets[random_() % kRecentReconnectTargets]);
  }

  // Back off by a factor of 1.5, and wait for a random time of 0.75 to 1.25 intervals.
  reconnect_.interval = std::min(kMaxReconnectInterval, reconnect_.interval * 3 / 2);
  std::uniform_int_distribution<Duration::rep> jitter(0, reconnect_.interval.count() / 2);
  reconnect_.next = now + reconnect_.interval * 3 / 4 + Duration(jitter(random_));
}

/// Starts a push-pull if `address` is a seed, and otherwise a lookup, unless one is in progress.
void Swim::reconnect_to(Endpoint address) {
  const bool is_seed = std::ranges::count(seeds_, address, &Seed::endpoint) > 0;
  if (is_seed) {
    start_push_pull(address, /*to_id=*/0);
  } else if (!has_pending_request(TcpPurpose::kLookup, address)) {
    send_tcp_request({.purpose = TcpPurpose::kLookup, .to = address},
                     {.type = TcpMessageType::kLookup}, kPushPullTimeout);
  }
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
  std::ranges::sort(dead, std::greater());

  std::vector<DatedAddress> reaped;
  for (const auto& [id, tombstone] : view_.tombstones().all()) {
    if (tombstone.state == MemberState::kDead) {
      reaped.emplace_back(tombstone.since, tombstone.gossip);
    }
  }
  std::ranges::sort(reaped, std::greater());

  // Skip this node's own address, and addresses of live members, which are probed anyway.
  std::set<Endpoint> skipped;
  for (const Member& member : members().all()) {
    if (member.is_live()) skipped.insert(member.profile.gossip);
  }

  std::vector<Endpoint> targets;
  const auto add_once = [&](Endpoint address) {
    if (skipped.insert(address).second) targets.push_back(address);
  };
  for (const auto& [since, address] : dead) add_once(address);
  for (const auto& [since, address] : reaped) add_once(address);
  for (const Seed& seed : seeds_) {
    if (!is_joined_via(seed.endpoint)) add_once(seed.endpoint);
  }
  return targets;
}

/// Returns true if the process that responded to a lookup at `address` is part of this cluster,
/// either as a member behind a healed partition or as a restarted member.
bool Swim::belongs_to_cluster(const TcpMessage& lookup_response, Endpoint address) const {
  // The response lists the responder and its live peers.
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

  // After a partition, this node knows the id of the responder or of one of its peers.
  const auto has_known_id = [&](const MemberUpdate& update) {
    return members().find(update.subject) != nullptr ||
           view_.tombstones().find(update.subject) != nullptr;
  };
  if (std::ranges::any_of(lookup_response.updates, has_known_id)) return true;

  // A restarted process has a new id, and can be recognized only by its name.
  return is_restarted_member(responder->name, address, peer_names);
}

/// Returns true if an unknown process looks like a member of this cluster after a restart. It must
/// have the `name` and the `address` of a missing member. If it has peers, one of their
/// `peer_names` must belong to a missing member too.
bool Swim::is_restarted_member(std::string_view name, Endpoint address,
                               std::span<const std::string_view> peer_names) const {
  // Collect the names of all former members, whether they have been reaped or not.
  std::set<std::string_view> missing_names;
  bool had_this_address = false;
  const auto add_former_member = [&](std::string_view former_name, Endpoint former_address) {
    missing_names.insert(former_name);
    if (former_name == name && former_address == address) had_this_address = true;
  };
  for (const auto& [id, tombstone] : view_.tombstones().all()) {
    add_former_member(tombstone.name, tombstone.gossip);
  }
  for (const Member& member : members().all()) {
    if (!member.is_live()) add_former_member(member.profile.name, member.profile.gossip);
  }

  // A name that a live member has taken over is no longer missing.
  for (const Member& member : members().all()) {
    if (member.is_live()) missing_names.erase(member.profile.name);
  }

  const auto is_missing = [&](std::string_view other) { return missing_names.contains(other); };
  return had_this_address && is_missing(name) &&
         (peer_names.empty() || std::ranges::any_of(peer_names, is_missing));
}

}  // namespace hogwild::membership
