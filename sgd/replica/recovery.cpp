#include "sgd/replica/recovery.hpp"

#include <algorithm>

namespace hogwild::sgd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// The origin is asked this often, then any member that has the missing deltas.
constexpr std::uint32_t kTriesAtOrigin = 3;
/// After this many failed tries, about a second, a snapshot is cheaper.
constexpr std::uint32_t kTriesBeforeSnapshot = 25;
/// Datagrams sent again for one request.
constexpr std::size_t kMostResent = 256;
/// After a restart of all, a member keeps its deltas for this time: others may start later.
constexpr std::chrono::minutes kLongestReturn{10};
/// The pause between two snapshots that replace repair. It doubles while they do not help.
constexpr milliseconds kShortestPause{500};
constexpr seconds kLongestPause{30};
/// How long members look for one that loses nothing by taking another one's state.
constexpr seconds kLongestMerging{4};
/// One call of forget_stable() looks at so many origins, because each takes a pass over the
/// members.
constexpr std::size_t kOriginsPerPass = 32;

}  // namespace

void Recovery::on_status(PeerId from, const Status& status, Instant now, RunOutbox& out) {
  Replica& replica = run_.replica;
  for (const OriginCoverage& of : status.coverage) {
    const std::uint64_t highest = of.beyond.empty() ? of.contiguous : of.beyond.back().last;
    // A live origin speaks for itself. At the end its statuses may be too rare to wait for.
    const bool is_hearsay = highest > replica.known_last(of.origin) &&
                            run_.phase < Phase::kStopped &&
                            run_.own.peers.speaks_for_itself(of.origin, now);
    if (!is_hearsay) replica.heard_of(of.origin, highest, now);
  }
  replica.heard_of(status.origin, status.last_seq, now);
  const bool has_state = status.phase >= Phase::kTraining;
  if (has_state && status.applied_hash == replica.applied_hash() &&
      status.digest != replica.digest() && !std::exchange(has_mismatch_, true)) {
    out.events.push_back({RunEventType::kDigestMismatch, from});
  }
}

void Recovery::on_nack(PeerId from, const Nack& nack, Instant now, RunOutbox& out) {
  Peer* peer = run_.own.peers.find(from);
  if (nack.run != run_.info.id || peer == nullptr) return;
  std::size_t sent = 0;
  std::size_t looked = 0;
  for (const SeqRange& range : nack.missing) {
    for (std::uint64_t seq = range.first; seq <= range.last; ++seq) {
      if (sent == kMostResent || ++looked > OriginWindow::kWindow) return;
      const auto datagram = run_.replica.retained(nack.origin, seq);
      if (datagram.empty()) continue;
      if (!peer->resends.take(now)) return;
      out.datagrams.push_back({from, Bytes(datagram.begin(), datagram.end())});
      ++sent;
    }
  }
}

void Recovery::on_ack(PeerId from, const Ack& ack, Instant now, RunOutbox& out) {
  Peer* peer = run_.own.peers.find(from);
  if (ack.run != run_.info.id || peer == nullptr || !run_.own.peers.is_in_run(*peer)) return;
  Replica& replica = run_.replica;
  if (!ack.is_request) {
    if (ack.origin != replica.self() || ack.seq > replica.last_seq()) return;
    return peer->acknowledge(ack.origin, ack.seq);
  }
  if (ack.origin != peer->status.origin) return;
  peer->requested_ack = ack.seq;
  replica.heard_of(ack.origin, ack.seq, now);
  if (replica.contiguous(ack.origin) < ack.seq) run_.own.wake_at(replica.next_repair());
  send_requested_ack(ack.origin, out);
}

void Recovery::send_requested_ack(OriginId origin, RunOutbox& out) {
  const PeerId owner = run_.own.peers.owner_of(origin);
  Peer* peer = run_.own.peers.find(owner);
  const std::uint64_t received = run_.replica.contiguous(origin);
  if (peer == nullptr || peer->requested_ack == 0 || received < peer->requested_ack) return;
  peer->requested_ack = 0;
  out.datagrams.push_back({owner, encode(Ack{run_.info.id, origin, received})});
}

PeerId Recovery::source_of(const RepairRequest& request, Instant now) {
  const Peers& peers = run_.own.peers;
  if (request.tries < kTriesAtOrigin && peers.speaks_for_itself(request.origin, now)) {
    return peers.owner_of(request.origin);
  }
  // The sender of the newest border has its deltas, before its next status shows that.
  if (run_.rounds && request.tries % 2 == 0 && peers.contains(run_.rounds->source())) {
    return run_.rounds->source();
  }
  const auto has_some = [&](const Peer& peer) {
    return peer.has_any(request.origin, request.missing);
  };
  std::vector<PeerId> sources = peers.where_in_run(has_some);
  // In a large cluster, statuses are too rare to show who has a recent delta.
  if (const PeerId owner = peers.owner_of(request.origin); sources.empty()) return owner;
  return peers.choose(std::move(sources), run_.own.random);
}

void Recovery::send_nacks(Instant now, RunOutbox& out) {
  const Timeouts& timeouts = run_.own.timeouts();
  run_.replica.set_delays(timeouts.round_trip(), timeouts.queueing_delay());
  for (RepairRequest& request : run_.replica.take_due_repairs(now)) {
    const PeerId source = source_of(request, now);
    if (source == 0) continue;  // no live member has it
    if (request.tries >= kTriesBeforeSnapshot && !needs_state_ && now >= next_) {
      const bool has_helped = run_.replica.contiguous(of_) > contiguous_;  // the last state
      pause_ = has_helped ? kShortestPause
                          : std::clamp<std::chrono::nanoseconds>(2 * pause_, kShortestPause,
                                                                 kLongestPause);
      next_ = now + pause_;
      of_ = request.origin;
      contiguous_ = run_.replica.contiguous(of_);
      fall_behind(source, now, out);
    }
    out.datagrams.push_back(
        {source, encode(Nack{run_.info.id, request.origin, std::move(request.missing)})});
  }
}

void Recovery::tidy(bool keeps_deltas, Instant now) {
  if (!keeps_deltas) forget_stable(now);
  run_.replica.forget_hearsay([this](OriginId origin) {
    const auto knows_it = [&](const Peer& peer) { return peer.coverage.contains(origin); };
    return run_.own.peers.owner_of(origin) != 0 || run_.own.peers.any_in_run(knows_it);
  });
  if (behind_since_ && run_.divergence() == 0) behind_since_.reset();
}

// A datagram that every live member of the run has need not be kept, unless others are only cut
// off.
void Recovery::forget_stable(Instant now) {
  const bool may_return = run_.resumed && now < run_.resumed->at + kLongestReturn;
  if (run_.own.peers.may_come_back() || may_return) return;
  const bool all_known = std::ranges::all_of(run_.own.peers, [&](const auto& entry) {
    const auto& [id, peer] = entry;
    return peer.has_status &&
           !(run_.is_gathering(now) && run_.own.peers.is_missing_founder(id, peer));
  });
  if (!all_known) return;
  const std::vector<OriginCoverage> coverage = run_.replica.coverage();
  for (std::size_t left = std::min(kOriginsPerPass, coverage.size()); left > 0; --left) {
    const OriginCoverage& own = coverage[next_to_forget_++ % coverage.size()];
    std::uint64_t stable = own.contiguous;
    for (const auto& [id, peer] : run_.own.peers.in_run()) {
      stable = std::min(stable, peer.contiguous(own.origin));
    }
    run_.replica.forget_through(own.origin, stable);
  }
}

void Recovery::fall_behind(PeerId source, Instant now, RunOutbox& out) {
  if (std::exchange(needs_state_, true)) return;
  if (!behind_since_) behind_since_ = now;
  out.events.push_back({RunEventType::kFellBehind, source});
}

// Once the end is fixed, only members with exactly the final state can help. Before that, those
// that have the missing datagrams.
std::vector<PeerId> Recovery::donors() const {
  const Peers& peers = run_.own.peers;
  if (!needs_state_) return {};
  if (run_.final_record) {
    return peers.where_in_run(
        [&](const Peer& peer) { return peer.status.confirms(run_.final_record->id()); });
  }
  const auto has_state = [](const Peer& peer) { return peer.status.phase >= Phase::kTraining; };
  const std::vector<PeerId> able = peers.where_in_run([&](const Peer& peer) {
    return has_state(peer) && !peer.failing_since &&
           peer.contiguous(of_) > run_.replica.contiguous(of_);
  });
  return able.empty() ? peers.where_in_run(has_state) : able;
}

// A member that still keeps all that the other state lacks ends up with the union of both. If no
// member can do that in time, the one with fewer updates gives in.
bool Recovery::take(const RunState& state, PeerId donor, Instant now, RunOutbox& out) {
  Replica& replica = run_.replica;
  needs_state_ = false;
  if (!run_.final_record && !state.final_record) {
    if (!replica.gains_by(state.image)) return false;  // the missing deltas came meanwhile
    const bool gives_in =
        behind_since_ && now - *behind_since_ > run_.own.timeouts().extended(kLongestMerging) &&
        std::pair(run_.examples(), run_.own.id) < std::pair(state.image.sums.examples(), donor);
    if (!gives_in && replica.loses_by(state.image)) {
      pause_ = {};  // soon another member may have more
      return false;
    }
  }
  behind_since_.reset();
  if (!replica.install(state.image)) {
    run_.own.peers.reject(0, Rejection::kState);
    return false;
  }
  run_.own.has_news = true;
  if (run_.final_record) return true;
  // Numbers that no member has would hold up all later ones forever, so a new origin begins.
  if (const std::uint64_t lost = replica.own_missing(); lost > 0) {
    out.events.push_back(
        {RunEventType::kWorkLost, 0, std::to_string(lost) + " datagrams that no node has kept"});
    replica.start_over(OriginId(run_.own.draw_id()));
  }
  if (run_.rounds) run_.rounds->follow(*state.border, now);
  return true;
}

}  // namespace hogwild::sgd
