#include "daemon/core/reachability.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace hogwild::daemon {
namespace {

using membership::Instant;

// These limits are heuristics. In a small cluster, they detect a fault in about six seconds. The
// two timeouts grow with the size and the load of the cluster.

constexpr std::chrono::milliseconds kReachabilityPollInterval{500};
/// Probing starts after this time without a round trip.
constexpr membership::Duration kMinReceiptTimeout = std::chrono::seconds(2);
/// A route is blocked after this many consecutive probes have failed over at least this time. Each
/// probe consists of three or more pings.
constexpr int kMinMissedProbes = 4;
constexpr membership::Duration kMinBlockedTime = std::chrono::milliseconds(2500);
/// The other half of the prober's capacity is left for failure detection.
constexpr std::size_t kMaxProbesPerPoll = membership::Prober::kMaxProbes / 2;

/// Returns true if `peer` is in a run or is creating one. `peer` may be null.
bool is_active_peer(const sgd::Peer* peer) {
  return peer != nullptr && (peer->heartbeat.run != 0 || peer->heartbeat.has_coordinator_task);
}

}  // namespace

void RouteHealth::confirm(Instant time) {
  if (time <= confirmed_at_) return;
  confirmed_at_ = time;
  missed_probes_ = 0;
  is_blocked_ = false;
}

void RouteHealth::record_probe(Instant probed_at, membership::Duration timeout) {
  if (is_blocked_ || probed_at <= std::max(confirmed_at_, last_missed_at_)) return;

  if (missed_probes_ == 0) first_missed_at_ = probed_at;
  last_missed_at_ = probed_at;
  ++missed_probes_;
  is_blocked_ = missed_probes_ >= kMinMissedProbes && probed_at - first_missed_at_ >= timeout;
}

void Reachability::record_receipt(std::uint64_t id, Instant now) { paths_[id].direct.confirm(now); }

void Reachability::record_departure(std::uint64_t id, Instant now) {
  const Path* path = find_path(id);
  if (path != nullptr && path->any_route.has_missed_probes() &&
      now - path->direct.confirmed_at() > kMinReceiptTimeout) {
    unreachable_.try_emplace(id, now);
  }
}

const Reachability::Path* Reachability::find_path(std::uint64_t id) const {
  const auto path = paths_.find(id);
  return path == paths_.end() ? nullptr : &path->second;
}

Reachability::PollResult Reachability::poll(const membership::Swim& swim, const sgd::Peers& peers,
                                            bool has_run, Instant now) {
  next_poll_at_ = now + kReachabilityPollInterval;
  const membership::MemberTable& members = swim.members();
  const auto is_forgotten = [&](const auto& entry) { return members.find(entry.first) == nullptr; };
  std::erase_if(paths_, is_forgotten);
  std::erase_if(unreachable_, is_forgotten);

  const sgd::Timeouts& timeouts = peers.timeouts();
  const auto receipt_timeout = std::max(kMinReceiptTimeout, 3 * timeouts.heartbeat_interval());
  const auto blocked_time = std::max(kMinBlockedTime, timeouts.coordinator_timeout());

  // An ack returns to the source address of its ping, but all other datagrams go to this node's
  // advertised address. If those are expected and none arrive, acks do not prove a usable path.
  const bool is_addressable =
      now - std::max(last_datagram_at_, swim.last_pinged_at()) < receipt_timeout;

  PollResult result;
  for (const membership::Member& member : members.all()) {
    if (member.is_self || !member.is_live()) continue;
    const std::uint64_t id = member.short_id();
    const bool expects_datagrams =
        is_unreachable(id) || peers.find_running(sgd::PeerId(id)) != nullptr;
    const Path& path = update_path(member, is_addressable || !expects_datagrams, blocked_time, now);

    if (path.any_route.is_blocked() != is_unreachable(id)) {
      result.changed.push_back(id);
      if (path.any_route.is_blocked()) {
        unreachable_.emplace(id, now);
      } else {
        unreachable_.erase(id);
      }
    }

    // Idle members exchange almost no receipts, so they are left to SWIM until a probe fails.
    const bool is_watched =
        has_run || is_active_peer(peers.find(sgd::PeerId(id))) || path.direct.has_missed_probes();
    const auto unconfirmed_for = now - std::max(path.direct.confirmed_at(), path.created_at);
    if (is_watched && unconfirmed_for > receipt_timeout) result.to_probe.push_back(id);
  }

  // If many members need a probe, they take turns.
  std::ranges::stable_sort(result.to_probe, {},
                           [&](std::uint64_t id) { return members.find(id)->last_probed; });
  result.to_probe.resize(std::min(result.to_probe.size(), kMaxProbesPerPoll));
  return result;
}

/// Applies the latest acks and the latest probe of `member` to its path, and returns the path.
const Reachability::Path& Reachability::update_path(const membership::Member& member,
                                                    bool trusts_acks, membership::Duration timeout,
                                                    Instant now) {
  Path& path = paths_[member.short_id()];
  if (path.address != member.profile.gossip) {
    // Probes that failed at an earlier address are not evidence about this address.
    const Instant confirmed_at = path.direct.confirmed_at();
    path = {.address = member.profile.gossip, .created_at = now};
    path.direct.confirm(confirmed_at);
  }

  if (trusts_acks) {
    path.direct.confirm(member.last_ack);
    path.any_route.confirm(member.last_relayed_ack);
  }
  path.any_route.confirm(path.direct.confirmed_at());

  // Only a probe that started before the previous poll has had enough time to be answered.
  const Instant probed_at = std::exchange(path.probed_at, member.last_probed);
  if (probed_at >= path.created_at && member.last_contact > probed_at) {
    path.direct.record_probe(probed_at, timeout);
    path.any_route.record_probe(probed_at, timeout);
  }
  return path;
}

}  // namespace hogwild::daemon
