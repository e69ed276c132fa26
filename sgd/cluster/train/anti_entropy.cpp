#include "sgd/cluster/train/anti_entropy.hpp"

#include <algorithm>

namespace hogwild::sgd {
namespace {

// The limits in this file were chosen by hand. They balance the speed of a repair against the
// traffic that it causes and the time that it takes on the network thread.

/// The first requests for a missing delta go to its origin, and later requests to any member that
/// has it.
constexpr std::uint32_t kTriesAtOrigin = 3;
/// After this many failed requests, which take about a second, a snapshot is cheaper.
constexpr std::uint32_t kTriesBeforeSnapshot = 25;
/// The maximum number of deltas that are retransmitted for one Nack.
constexpr std::size_t kMaxRetransmitsPerNack = 256;
/// The number of origins that one call of trim_delta_log() handles. Each origin takes a pass over
/// all members.
constexpr std::size_t kOriginsPerPass = 32;
/// A peer's version vector is pruned once it has this many more entries than the replica has active
/// origins. Pruning takes a pass over the vector, so it should be rare.
constexpr std::size_t kMaxStaleEntries = 64;

}  // namespace

// Records which deltas exist according to a heartbeat, so that the replica can request the missing
// ones. Each publisher (origin) numbers its deltas, and the version vector lists the numbers
// received.
void AntiEntropy::on_heartbeat(PeerId from, const RunningSection& heartbeat, Instant now,
                               RunOutbox& out) {
  Replica& replica = state_.replica();
  replica.revive(heartbeat.origin);  // It may have been retired while the sender was unreachable.

  // Learn of the deltas that the sender has received, and then of the deltas that it has published.
  for (const VersionVectorEntry& entry : heartbeat.version_vector) {
    if (replica.is_settled(entry)) continue;
    const std::uint64_t highest =
        entry.selective_acks.empty() ? entry.cumulative_ack : entry.selective_acks.back().last;

    // Ignore news of a third member's deltas while that member's own heartbeats arrive. After the
    // stop, any member's word counts, because heartbeats may be too infrequent to wait for.
    const bool is_secondhand = highest > replica.highest_known(entry.origin) &&
                               local_.lifecycle().phase() < Phase::kStopped &&
                               peers_.has_fresh_owner(entry.origin, now);
    if (!is_secondhand) replica.note_published(entry.origin, highest, now);
  }
  replica.note_published(heartbeat.origin, heartbeat.last_seq, now);

  // Members that have applied the same set of deltas must have the same sums. Warn once if not.
  const bool is_mismatch =
      heartbeat.applied_hash == replica.applied_hash() && heartbeat.digest != replica.digest();
  if (is_mismatch && !has_mismatch_) {
    has_mismatch_ = true;
    out.warn(
        "digest_mismatch",
        {{"node", from},
         {"hint", "the same deltas produced different sums; this is a bug or a hardware fault"}});
  }
}

void AntiEntropy::on_nack(PeerId from, const Nack& nack, Instant now, RunOutbox& out) {
  Peer* peer = peers_.find(from);
  if (nack.run != state_.spec().id || peer == nullptr) return;

  // A faulty member may name huge ranges, so both the lookups and the datagrams are limited.
  std::size_t sent = 0;
  std::size_t scanned = 0;
  for (const SeqRange& range : nack.missing) {
    for (std::uint64_t seq = range.first; seq <= range.last; ++seq) {
      ++scanned;
      if (sent == kMaxRetransmitsPerNack || scanned > SeqWindow::kSize) return;

      const auto datagram = state_.replica().find_datagram(nack.origin, seq);
      if (datagram.empty()) continue;
      if (!peer->retransmit_limit.try_spend_one(now)) return;
      out.datagrams.push_back({from, Bytes(datagram.begin(), datagram.end())});
      ++sent;
    }
  }
}

// An Ack either acknowledges the deltas of the publisher `origin` up to `seq`, or, with
// `is_request`, asks this member for such an acknowledgement.
void AntiEntropy::on_ack(PeerId from, const Ack& ack, Instant now, RunOutbox& out) {
  Peer* peer = peers_.find(from);
  if (ack.run != state_.spec().id || peer == nullptr || !peers_.is_in_run(*peer)) return;

  Replica& replica = state_.replica();
  if (!ack.is_request) {
    const bool is_for_own_delta = ack.origin == replica.self() && ack.seq <= replica.last_seq();
    if (is_for_own_delta) peer->acknowledge(ack.origin, ack.seq);
    return;
  }

  // The sender wants an ack for its own deltas. If some are missing, they are repaired first, and
  // their arrival triggers the ack.
  if (ack.origin != peer->heartbeat.origin()) return;
  peer->requested_ack = ack.seq;
  replica.note_published(ack.origin, ack.seq, now);
  if (replica.cumulative_ack(ack.origin) < ack.seq) {
    local_.ticks().wake_at(replica.next_repair_deadline());
  }
  send_requested_ack(ack.origin, out);
}

void AntiEntropy::send_requested_ack(OriginId origin, RunOutbox& out) {
  const PeerId owner = peers_.find_owner(origin);
  Peer* peer = peers_.find(owner);
  const std::uint64_t received = state_.replica().cumulative_ack(origin);
  if (peer == nullptr || peer->requested_ack == 0 || received < peer->requested_ack) return;

  peer->requested_ack = 0;
  out.datagrams.push_back({owner, encode(Ack{state_.spec().id, origin, received})});
}

/// Returns the member to ask for the missing deltas of `request`, or 0 if none is likely to have
/// them.
PeerId AntiEntropy::choose_repair_source(const RepairRequest& request, Instant now) {
  // The first requests go to the member that has published the deltas.
  const PeerId owner = peers_.find_owner(request.origin);
  const bool hears_owner = peers_.has_fresh_owner(request.origin, now);
  if (request.retries < kTriesAtOrigin && hears_owner) return owner;

  // In a synchronous run, every second attempt is sent to the sender of the newest commit, which
  // has that commit's deltas. In an asynchronous run, `newest` is 0, which is not a member.
  const PeerId newest = commits_.newest_source();
  if (request.retries % 2 == 0 && peers_.contains(newest)) return newest;

  // Otherwise ask any member whose heartbeats show some of the deltas.
  const auto has_some = [&](const Peer& peer) {
    return peer.has_any_delta(request.origin, request.missing);
  };
  std::vector<PeerId> sources = peers_.filter_in_run(has_some);
  if (!sources.empty()) return peers_.choose_source(std::move(sources), local_.random());

  // In a large cluster, heartbeats are too infrequent to show who has a recent delta, so guess.
  return !hears_owner && peers_.contains(newest) ? newest : owner;
}

void AntiEntropy::send_nacks(Instant now, RunOutbox& out) {
  const Timeouts& timeouts = local_.timeouts();
  state_.replica().set_delays(timeouts.round_trip(), timeouts.queueing_delay());

  for (RepairRequest& request : state_.replica().take_due_repairs(now)) {
    const PeerId source = choose_repair_source(request, now);
    if (source == 0) continue;

    if (request.retries >= kTriesBeforeSnapshot && !needs_snapshot_ && now >= next_snapshot_at_) {
      give_up_on_retransmission(request.origin, source, now, out);
    }
    out.datagrams.push_back(
        {source, encode(Nack{state_.spec().id, request.origin, std::move(request.missing)})});
  }
}

/// Falls back to a snapshot, because `source` has not retransmitted the deltas of `origin`. The
/// delay before a further snapshot doubles for as long as snapshots do not help.
void AntiEntropy::give_up_on_retransmission(OriginId origin, PeerId source, Instant now,
                                            RunOutbox& out) {
  // The previous snapshot has helped if it advanced the origin that was stalled then.
  const bool has_helped = state_.replica().cumulative_ack(stalled_origin_) > stalled_ack_;
  if (has_helped) {
    snapshot_backoff_ = kMinSnapshotBackoff;
  } else {
    snapshot_backoff_ = std::clamp<std::chrono::nanoseconds>(
        2 * snapshot_backoff_, kMinSnapshotBackoff, kMaxSnapshotBackoff);
  }
  next_snapshot_at_ = now + snapshot_backoff_;

  stalled_origin_ = origin;
  stalled_ack_ = state_.replica().cumulative_ack(origin);
  fall_back_to_snapshot(source, now, out);
}

void AntiEntropy::collect_garbage(bool should_keep_deltas, Instant now) {
  if (!should_keep_deltas) trim_delta_log(now);

  const auto is_available = [this](OriginId origin) {
    const auto knows_origin = [&](const Peer& peer) {
      return peer.version_vector.contains(origin);
    };
    return peers_.find_owner(origin) != 0 || peers_.any_in_run(knows_origin);
  };
  state_.replica().drop_unconfirmed_origins(is_available);
  retire_origins();

  if (behind_since_ && replica_lag() == 0) behind_since_.reset();
}

/// Retires the oldest origins without a live owner, once there are too many.
void AntiEntropy::retire_origins() {
  Replica& replica = state_.replica();
  const auto has_owner = [&](OriginId origin) { return peers_.find_owner(origin) != 0; };
  replica.retire_ended_origins(local_.options().max_ended_origins, has_owner);

  // The peers' version vectors must forget these origins too. They are limited in size, and a full
  // vector could not record the acknowledgements for a new origin.
  const auto has_stale_entries = [&](const Peer& peer) {
    return peer.version_vector.size() > replica.active_origin_count() + kMaxStaleEntries;
  };
  for (const PeerId id : peers_.filter_in_run(has_stale_entries)) {
    std::erase_if(peers_.find(id)->version_vector, [&](const auto& entry) {
      const OriginId origin = entry.first;
      return !replica.is_active(origin) && origin != replica.self() && !has_owner(origin);
    });
  }
}

/// Returns true if a member whose version vector is unknown may still ask for old deltas. It may be
/// cut off, about to restart, or about to join.
bool AntiEntropy::may_absent_member_need_deltas(Instant now) const {
  const bool is_recently_resumed =
      state_.resumed() && now < state_.resumed()->at + kRestartRetention;
  const bool is_lost_member_expected =
      std::ranges::any_of(peers_.gone(), [this](const MemberView& member) {
        return member.is_lost && local_.participants().contains(member.id, member.name);
      });
  if (is_lost_member_expected || is_recently_resumed) return true;

  const bool expects_initial_members = coverage_.is_waiting_for_initial_members(now);
  for (const auto& [id, peer] : peers_) {
    if (!peer.has_heartbeat) return true;
    if (expects_initial_members && peers_.is_missing_initial_member(id, peer)) return true;
  }
  return false;
}

/// Drops the logged deltas that every live member of the run has. Successive calls cycle through
/// the origins.
void AntiEntropy::trim_delta_log(Instant now) {
  if (may_absent_member_need_deltas(now)) return;

  const std::vector<VersionVectorEntry> version_vector = state_.replica().version_vector();
  const std::size_t origin_count = std::min(kOriginsPerPass, version_vector.size());
  for (std::size_t i = 0; i < origin_count; ++i) {
    const VersionVectorEntry& entry = version_vector[next_trim_index_ % version_vector.size()];
    ++next_trim_index_;

    std::uint64_t received_by_all = entry.cumulative_ack;
    for (const auto& [id, peer] : peers_.in_run()) {
      received_by_all = std::min(received_by_all, peer.cumulative_ack(entry.origin));
    }
    state_.replica().discard_up_to(entry.origin, received_by_all);
  }
}

void AntiEntropy::fall_back_to_snapshot(PeerId source, Instant now, RunOutbox& out) {
  if (needs_snapshot_) return;

  needs_snapshot_ = true;
  if (!behind_since_) behind_since_ = now;
  out.events.push_back(notice::FellBehind{source});
}

void AntiEntropy::on_caught_up() {
  // Rounds go on without the deltas that the coordinator lacks too, so these may still be missing.
  const bool is_stalled =
      stalled_origin_ != 0 && state_.replica().cumulative_ack(stalled_origin_) == stalled_ack_;
  if (!is_stalled) needs_snapshot_ = false;
}

std::vector<PeerId> AntiEntropy::donors() const {
  // With a final record, only the members that hold the final state can help.
  if (local_.lifecycle().final_record()) {
    if (local_.lifecycle().phase() != Phase::kStopped ||
        state_.matches(*local_.lifecycle().final_record())) {
      return {};
    }
    return peers_.filter_in_run([&](const Peer& peer) {
      return peer.heartbeat.has_confirmed(local_.lifecycle().final_record()->id());
    });
  }

  // Before that, prefer the reachable members that have the missing deltas.
  if (!needs_snapshot_) return {};
  const auto has_state = [](const Peer& peer) { return peer.heartbeat.phase >= Phase::kTraining; };
  const std::vector<PeerId> preferred = peers_.filter_in_run([&](const Peer& peer) {
    return has_state(peer) && !peer.failing_since &&
           peer.cumulative_ack(stalled_origin_) > state_.replica().cumulative_ack(stalled_origin_);
  });
  return preferred.empty() ? peers_.filter_in_run(has_state) : preferred;
}

/// Returns true if this member should install the `state` of `donor` even though it loses deltas.
/// If neither of two members can merge the other's state in time, the member with fewer updates
/// yields.
bool AntiEntropy::should_accept_loss(const StateSnapshot& state, PeerId donor, Instant now) const {
  const bool has_timed_out =
      behind_since_ && now - *behind_since_ > local_.timeouts().extended(kLosslessMergeTimeout);
  if (!has_timed_out) return false;
  return std::pair(state_.updates(), local_.id()) < std::pair(state.replica.sums.updates(), donor);
}

// Installing merges two states: the replica adopts the snapshot, and then reapplies the logged
// deltas that are missing from the snapshot. Only deltas that are no longer in the log can be lost.
bool AntiEntropy::try_install(StateSnapshot& state, PeerId donor, Instant now, RunOutbox& out) {
  Replica& replica = state_.replica();
  needs_snapshot_ = false;

  // The state with which the run has ended is always installed, unless this member has trained
  // clearly further, and will therefore reject that result. Any other state must be an improvement.
  const bool is_final = local_.lifecycle().final_record() ||
                        (state.final_record && !state_.is_ahead_of(*state.final_record));
  if (!is_final) {
    // The record of a running final evaluation must describe the state that is being evaluated.
    if (replica.is_frozen() && state_.evaluator().is_busy()) return false;
    // The missing deltas may have arrived in the meantime.
    if (!replica.would_gain_deltas(state.replica)) return false;
    if (!should_accept_loss(state, donor, now) && replica.would_lose_deltas(state.replica)) {
      snapshot_backoff_ = {};  // Retry soon, because another donor may have more deltas.
      return false;
    }
  }

  behind_since_.reset();
  if (!replica.install(std::move(state.replica))) {
    peers_.record_rejection(Rejection::kBadSnapshot);
    return false;
  }
  local_.ticks().note_change();
  if (local_.lifecycle().final_record()) return true;

  // If this member has lost some of its own deltas, their sequence has a gap that nobody can fill.
  // The gap would block all later deltas, so start a new sequence under a new publisher id
  // (origin).
  if (const std::uint64_t lost = replica.lost_local_deltas(); lost > 0) {
    out.warn("work_lost", {{"lost", std::to_string(lost) + " deltas that no node can retransmit"},
                           {"reason", "fell behind"}});
    replica.switch_origin(OriginId(local_.generate_id()));
  }
  commits_.on_snapshot_installed(state, now);
  return true;
}

// Deltas that no live member has are lost for good, and are not counted.
std::uint64_t AntiEntropy::replica_lag() const {
  std::uint64_t sum = 0;
  for (const Gap& gap : state_.replica().gaps()) {
    const auto has_some = [&](const Peer& peer) {
      return peer.has_any_delta(gap.origin, gap.missing);
    };

    const bool is_recoverable = peers_.find_owner(gap.origin) != 0 || peers_.any_in_run(has_some);
    if (is_recoverable) sum += gap.count;
  }
  return sum;
}

std::uint64_t AntiEntropy::lag() const {
  const auto knows_this_origin = [this](PeerId, const Peer& peer) {
    return peers_.is_in_run(peer) && !peer.heartbeat.is_on_standby() &&
           peer.version_vector.contains(state_.replica().self());
  };

  // A peer's lag is (deltas published) − (deltas that it has received, with or without a gap).
  std::vector<std::uint64_t> lags;
  for (const PeerId id : peers_.successors(local_.id(), kMaxAckPeers, knows_this_origin)) {
    const VersionVectorEntry& entry = peers_.find(id)->version_vector.at(state_.replica().self());
    std::uint64_t received = entry.cumulative_ack;
    for (const SeqRange& range : entry.selective_acks) received += range.last - range.first + 1;
    lags.push_back(state_.replica().last_seq() - std::min(received, state_.replica().last_seq()));
  }

  if (lags.empty()) return 0;
  const auto middle = lags.begin() + static_cast<std::ptrdiff_t>(lags.size() / 2);
  std::ranges::nth_element(lags, middle);
  return *middle;
}

}  // namespace hogwild::sgd
