#include "sgd/cluster/member/peers.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

#include "sgd/base/strings.hpp"

namespace hogwild::sgd {
namespace {

/// Moves the `entries` of a heartbeat, which cover only some origins, into the version vector of
/// `peer`. A full vector takes no new origins, which limits the memory that a faulty peer can
/// claim.
void merge_into_version_vector(std::vector<VersionVectorEntry>& entries, Peer& peer) {
  for (VersionVectorEntry& entry : entries) {
    const OriginId origin = entry.origin;
    const bool has_room =
        peer.version_vector.size() < Replica::kMaxOrigins || peer.version_vector.contains(origin);
    if (has_room) peer.version_vector.insert_or_assign(origin, std::move(entry));
  }
  entries.clear();
}

}  // namespace

std::uint64_t Peer::cumulative_ack(OriginId origin) const {
  const auto at = version_vector.find(origin);
  return at == version_vector.end() ? 0 : at->second.cumulative_ack;
}

bool Peer::has_any_delta(OriginId origin, std::span<const SeqRange> ranges) const {
  const auto at = version_vector.find(origin);
  return at != version_vector.end() && at->second.covers_any(ranges);
}

void Peer::acknowledge(OriginId origin, std::uint64_t seq) {
  unanswered_requests = 0;
  if (seq <= cumulative_ack(origin)) return;
  // This drops the ranges beyond a gap. The next heartbeat restores them.
  version_vector.insert_or_assign(origin, VersionVectorEntry{origin, seq, {}});
}

bool Peers::is_fresh(const Peer& peer, Instant now) const {
  return now - peer.last_heartbeat_at < timeouts_.extended(kHeartbeatFreshness);
}

Peers::Changes Peers::set_members(const std::vector<MemberView>& members, Instant now) {
  // Count all known peers as departed, and then move each peer that is still alive back.
  Changes change{.joined = {}, .departed = std::exchange(live_, {})};
  gone_.clear();

  for (const MemberView& member : members) {
    if (member.is_lost || member.has_left) {
      gone_.push_back(member);
      continue;
    }

    auto known = change.departed.extract(member.id);
    if (known.empty()) {
      Peer& peer = live_[member.id];
      peer.start_time = member.start_time;
      peer.name_key = member.name_key;
      peer.name = member.name;
      peer.joined_at = now;
      change.joined.push_back(member.id);
    } else {
      live_.insert(std::move(known));
    }
  }

  // Forget under which origins the departed peers have published their deltas.
  std::erase_if(owners_, [this](const auto& entry) { return !contains(entry.second); });
  timeouts_.set_member_count(live_.size() + 1);
  return change;
}

void Peers::enter_run(RunId run, std::vector<PeerId> initial_members) {
  assert(std::ranges::is_sorted(initial_members));
  run_ = run;
  initial_members_ = std::move(initial_members);
}

void Peers::drop_all() {
  live_.clear();
  owners_.clear();
  timeouts_.set_member_count(1);
}

// ── Names ──

std::string Peers::format_names(const std::vector<PeerId>& ids) const {
  std::vector<std::string> names;
  for (const PeerId id : ids) names.push_back(live_.at(id).name);
  std::ranges::sort(names);
  return names.empty() ? "another node" : format_short_list(std::move(names));
}

Wait Peers::wait_for_transfer(const std::string& object, const std::vector<PeerId>& donors) const {
  std::vector<PeerId> failing = donors;
  std::erase_if(failing, [this](PeerId id) { return !live_.at(id).failing_since; });
  const auto is_sending = [this](PeerId id) { return live_.at(id).is_sending; };
  if (failing.empty() || std::ranges::any_of(donors, is_sending)) {
    return {Wait::Reason::kTransfer, object + " from " + format_names(donors)};
  }
  return {Wait::Reason::kTransfer, object + " from " + format_names(failing) +
                                       "; TCP requests to the gossip port are failing"};
}

std::string Peers::find_shard_holder(const ShardKey& shard) const {
  const auto holder = shard_holders_.find(shard);
  return holder == shard_holders_.end() ? "" : holder->second;
}

// ── Heartbeats ──

bool Peers::record_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now) {
  Peer& peer = live_.at(from);
  // Ignore reordered heartbeats, but not for long, because the higher number may have been forged.
  if (peer.has_heartbeat && heartbeat.number < peer.heartbeat.number && is_fresh(peer, now)) {
    return false;
  }

  // These steps compare the new heartbeat with the previous heartbeat.
  update_origin(from, peer, heartbeat.origin());
  if (peer.heartbeat.run != heartbeat.run) peer.version_vector.clear();

  // Note the signs of life.
  measure_round_trip(peer, heartbeat, now);
  peer.unanswered_requests = 0;
  peer.last_heartbeat_at = now;
  if (heartbeat.run != 0 && !peer.first_seen_in_run_at) peer.first_seen_in_run_at = now;
  if (heartbeat.has_coordinator_task) peer.last_active_at = now;

  // Store the heartbeat without its two lists. Its version vector may be partial, and moves into
  // the peer's accumulated vector. Its recent rows of the evaluation history are not kept.
  peer.has_heartbeat = true;
  peer.heartbeat = heartbeat;
  if (auto& running = peer.heartbeat.running) {
    merge_into_version_vector(running->version_vector, peer);
    running->recent_rows.clear();
  }

  // Remember who holds the shard, so that a message can name that node if the shard goes missing.
  if (heartbeat.shard && shard_holders_.size() < kMaxRunMembers) {
    shard_holders_[*heartbeat.shard] = peer.name;
  }
  return true;
}

/// Records that `peer`, the member `id`, now publishes as `origin`, which is 0 if it holds no run.
void Peers::update_origin(PeerId id, Peer& peer, OriginId origin) {
  if (peer.heartbeat.origin() != origin) {
    const auto old = owners_.find(peer.heartbeat.origin());
    if (old != owners_.end() && old->second == id) owners_.erase(old);
    peer.requested_ack = 0;
  }
  if (origin != 0) owners_.try_emplace(origin, id);
}

/// Measures the round trip to `peer` as now − Heartbeat::echo_us, and adapts the timeouts to it.
/// Ignores an echo that is missing, lies in the future, or predates a suspension of this process.
void Peers::measure_round_trip(Peer& peer, const Heartbeat& heartbeat, Instant now) {
  if (heartbeat.echo_us <= to_timestamp(stalled_until_) || heartbeat.echo_us > to_timestamp(now)) {
    return;
  }

  const std::chrono::nanoseconds measured =
      std::chrono::microseconds(static_cast<std::int64_t>(to_timestamp(now) - heartbeat.echo_us));
  peer.best_round_trip = std::min(peer.best_round_trip, measured);
  peer.queueing_delay = measured - peer.best_round_trip;
  timeouts_.add_round_trip(measured, peer.best_round_trip);
}

std::chrono::nanoseconds Peers::find_own_delay() const {
  auto delays = in_run() | std::views::values | std::views::transform(&Peer::queueing_delay);
  return std::ranges::distance(delays) < 2 ? std::chrono::nanoseconds(0) : std::ranges::min(delays);
}

bool Peers::have_acknowledged(OriginId origin, std::uint64_t seq) const {
  return !any_in_run([&](const Peer& peer) { return peer.cumulative_ack(origin) < seq; });
}

PeerId Peers::find_owner(OriginId origin) const {
  const auto owner = owners_.find(origin);
  return owner != owners_.end() && is_in_run(live_.at(owner->second)) ? owner->second : 0;
}

const Peer* Peers::find(PeerId id) const {
  const auto at = live_.find(id);
  return at == live_.end() ? nullptr : &at->second;
}

Peer* Peers::find(PeerId id) { return const_cast<Peer*>(std::as_const(*this).find(id)); }

const RunningSection* Peers::find_running(PeerId id) const {
  const Peer* peer = find(id);
  if (peer == nullptr || !is_in_run(*peer) || !peer->heartbeat.running) return nullptr;
  return &*peer->heartbeat.running;
}

double Peers::find_current_rate(PeerId id, Instant now) const {
  const RunningSection* running = find_running(id);
  if (running == nullptr || running->is_stalled) return 0;

  const Peer& peer = live_.at(id);
  const bool is_training = peer.heartbeat.phase == Phase::kTraining && is_fresh(peer, now);
  return is_training ? static_cast<double>(running->rate) : 0;
}

bool Peers::is_missing_initial_member(PeerId id, const Peer& peer) const {
  return std::ranges::binary_search(initial_members_, id) &&
         !(is_in_run(peer) && peer.heartbeat.phase >= Phase::kTraining);
}

PeerId Peers::choose_source(std::vector<PeerId> candidates, std::mt19937_64& random) const {
  // The arrival of the newest heartbeat stands in for the current time.
  Instant newest{};
  for (const auto& [id, peer] : live_) newest = std::max(newest, peer.last_heartbeat_at);

  // Narrows the candidates down to the preferred peers, unless that would leave none.
  const auto prefer = [&](auto&& is_preferred) {
    std::vector<PeerId> preferred;
    std::ranges::copy_if(candidates, std::back_inserter(preferred), [&](PeerId id) {
      const Peer* peer = find(id);
      return peer != nullptr && is_preferred(*peer);
    });
    if (!preferred.empty()) candidates = std::move(preferred);
  };

  prefer([](const Peer& peer) { return !peer.failing_since; });
  prefer([&](const Peer& peer) { return is_fresh(peer, newest); });
  return candidates.empty() ? 0 : candidates[random() % candidates.size()];
}

void Peers::record_response(PeerId from, bool is_success, Instant now) {
  Peer* peer = find(from);
  if (peer == nullptr) return;
  if (is_success) {
    peer->failing_since.reset();
    return;
  }

  // A failure long after the previous failure starts a new series.
  const bool is_failure_stale = now - peer->retry_at > kTaskTimeout;
  if (!peer->failing_since || is_failure_stale) peer->failing_since = now;
  peer->retry_at = now + (now - *peer->failing_since) / 4;
}

bool Peers::has_fresh_owner(OriginId origin, Instant now) const {
  const Peer* owner = find(find_owner(origin));
  return owner != nullptr && is_fresh(*owner, now);
}

void Peers::record_rejection(Rejection reason) { ++rejections_[static_cast<std::size_t>(reason)]; }

}  // namespace hogwild::sgd
