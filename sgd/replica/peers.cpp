#include "sgd/replica/peers.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {
namespace {

/// How long a member's status counts as recent.
constexpr std::chrono::seconds kFreshWord{2};

}  // namespace

std::uint64_t Peer::contiguous(OriginId origin) const {
  const auto at = coverage.find(origin);
  return at == coverage.end() ? 0 : at->second.contiguous;
}

bool Peer::has_any(OriginId origin, std::span<const SeqRange> ranges) const {
  const auto at = coverage.find(origin);
  return at != coverage.end() && at->second.covers_any(ranges);
}

void Peer::acknowledge(OriginId origin, std::uint64_t seq) {
  unanswered_requests = 0;
  if (seq <= contiguous(origin)) return;
  // The next status brings the ranges after a gap again.
  coverage.insert_or_assign(origin, OriginCoverage{origin, seq, {}});
}

bool Peers::is_fresh(const Peer& peer, Instant now) const {
  return now - peer.heard_at < timeouts_.extended(kFreshWord);
}

Peers::Turnover Peers::set(const std::vector<MemberView>& members, Instant now) {
  Turnover change{.fresh = {}, .gone = std::exchange(live_, {})};
  may_come_back_ = false;
  for (const MemberView& member : members) {
    auto known = change.gone.extract(member.id);
    if (member.is_lost) {
      // A founder may have entered the run unheard.
      const bool may_train_on = !known.empty() && (is_in_run(known.mapped()) ||
                                                   is_missing_founder(member.id, known.mapped()));
      if (may_train_on) lost_.insert(member.id);
      may_come_back_ = may_come_back_ || lost_.contains(member.id);
      if (!known.empty()) change.gone.insert(std::move(known));
      continue;
    }
    lost_.erase(member.id);
    if (known.empty()) {
      Peer& peer = live_[member.id];
      peer.start_time = member.start_time;
      peer.name_key = member.name_key;
      peer.since = now;
      change.fresh.push_back(member.id);
    } else {
      live_.insert(std::move(known));
    }
  }
  std::erase_if(owners_, [this](const auto& entry) { return !contains(entry.second); });
  timeouts_.set_member_count(live_.size() + 1);
  return change;
}

void Peers::enter(RunId run, std::vector<PeerId> founders) {
  run_ = run;
  founders_ = std::move(founders);
  lost_.clear();
}

bool Peers::hear(PeerId from, const Status& status, Instant now) {
  Peer& peer = live_.at(from);
  // A newer status has arrived before. If that is long ago, the number may be forged.
  if (peer.has_status && status.number < peer.status.number && is_fresh(peer, now)) return false;
  measure_round_trip(peer, status, now);
  if (peer.status.origin != status.origin) {
    const auto old = owners_.find(peer.status.origin);
    if (old != owners_.end() && old->second == from) owners_.erase(old);
    peer.requested_ack = 0;
  }
  if (status.origin != 0) owners_.try_emplace(status.origin, from);
  peer.unanswered_requests = 0;
  if (peer.status.run != status.run) peer.coverage.clear();
  if (status.run != 0 && !peer.claimed_at) peer.claimed_at = now;
  for (const OriginCoverage& coverage : status.coverage) {
    const OriginId origin = coverage.origin;
    if (peer.coverage.size() < Replica::kMostOrigins || peer.coverage.contains(origin)) {
      peer.coverage.insert_or_assign(origin, coverage);
    }
  }
  peer.has_status = true;
  peer.heard_at = now;
  if (status.is_at_work) peer.worked_at = now;
  peer.status = status;
  peer.status.coverage.clear();
  peer.status.points.clear();
  peer.status.given.clear();
  return true;
}

void Peers::measure_round_trip(Peer& peer, const Status& status, Instant now) {
  if (status.echo_us == 0 || status.echo_us > to_timestamp(now)) return;
  const std::chrono::nanoseconds measured =
      std::chrono::microseconds(static_cast<std::int64_t>(to_timestamp(now) - status.echo_us));
  peer.best_round_trip = std::min(peer.best_round_trip, measured);
  timeouts_.add_round_trip(measured, peer.best_round_trip);
}

PeerId Peers::owner_of(OriginId origin) const {
  const auto owner = owners_.find(origin);
  return owner != owners_.end() && is_in_run(live_.at(owner->second)) ? owner->second : 0;
}

const Peer* Peers::find(PeerId id) const {
  const auto at = live_.find(id);
  return at == live_.end() ? nullptr : &at->second;
}

Peer* Peers::find(PeerId id) { return const_cast<Peer*>(std::as_const(*this).find(id)); }

const Status* Peers::status_of(PeerId id) const {
  const Peer* peer = find(id);
  return peer == nullptr || !is_in_run(*peer) ? nullptr : &peer->status;
}

bool Peers::is_missing_founder(PeerId id, const Peer& peer) const {
  return std::ranges::binary_search(founders_, id) &&
         !(is_in_run(peer) && peer.status.phase >= Phase::kTraining);
}

PeerId Peers::choose(std::vector<PeerId> candidates, std::mt19937_64& random) const {
  Instant newest{};
  for (const auto& [id, peer] : live_) newest = std::max(newest, peer.heard_at);
  const auto prefer = [&](auto&& is_good) {
    std::vector<PeerId> good;
    std::ranges::copy_if(candidates, std::back_inserter(good), [&](PeerId id) {
      const Peer* peer = find(id);
      return peer != nullptr && is_good(*peer);
    });
    if (!good.empty()) candidates = std::move(good);
  };
  prefer([](const Peer& peer) { return !peer.failing_since; });
  prefer([&](const Peer& peer) { return is_fresh(peer, newest); });
  return candidates.empty() ? 0 : candidates[random() % candidates.size()];
}

void Peers::note_answer(PeerId from, bool is_good, Instant now) {
  Peer* peer = find(from);
  if (peer == nullptr) return;
  if (is_good) {
    peer->failing_since.reset();
    return;
  }
  const bool is_long_ago = now - peer->ask_again > kLongestTask;
  if (!peer->failing_since || is_long_ago) peer->failing_since = now;
  peer->ask_again = now + (now - *peer->failing_since) / 4;
}

bool Peers::speaks_for_itself(OriginId origin, Instant now) const {
  const Peer* owner = find(owner_of(origin));
  return owner != nullptr && is_fresh(*owner, now);
}

void Peers::reject(PeerId from, Rejection reason) {
  const auto at = static_cast<std::size_t>(reason);
  ++rejections_[at];
  if (Peer* peer = find(from)) ++peer->rejections[at];
}

RejectionCounts Peers::rejections_of(PeerId id) const {
  const Peer* peer = find(id);
  return peer == nullptr ? RejectionCounts{} : peer->rejections;
}

}  // namespace hogwild::sgd
