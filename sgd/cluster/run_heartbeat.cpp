// The heartbeats of Run: when they are sent, what they carry, and what their arrival causes.
#include <algorithm>
#include <array>
#include <cassert>

#include "sgd/cluster/run.hpp"

namespace hogwild::sgd {
namespace {

/// A heartbeat has version vector entries for this many other origins of live and departed members.
constexpr std::size_t kLiveOriginsPerHeartbeat = 16;
constexpr std::size_t kEndedOriginsPerHeartbeat = 32;
/// A few retired origins rotate too. Otherwise, a member that was cut off while an origin lived and
/// was retired would never learn that it misses deltas.
constexpr std::size_t kRetiredOriginsPerHeartbeat = 4;
/// The number of history rows that each heartbeat carries.
constexpr std::size_t kRecentRowsPerHeartbeat = 4;

/// Chooses the entries of the version vector for the heartbeats of one sweep.
///
/// A full vector in every heartbeat would make each member's traffic quadratic in the cluster's
/// size. The receiver needs only the entries of its own origin and the sender's origin promptly.
/// The other entries rotate, because they only serve to find a source for retransmission and to
/// trim the log.
class VersionVectorRotation {
 public:
  using Entries = std::vector<VersionVectorEntry>;

  VersionVectorRotation(Replica& replica, const Peers& peers, std::size_t first_turn)
      : self_(replica.self()),
        all_(replica.version_vector()),
        retired_(replica.next_retired_entries(kRetiredOriginsPerHeartbeat)),
        turn_(first_turn) {
    for (const VersionVectorEntry& entry : all_) {
      if (entry.origin != self_) {
        (peers.find_owner(entry.origin) != 0 ? live_ : ended_).push_back(entry);
      }
    }
  }

  /// Replaces `entries` by the entries for `receiver`.
  void choose(const Peer& receiver, Entries& entries) {
    if (!receiver.has_heartbeat || receiver.heartbeat.has_checkpoint()) {
      entries = all_;  // See Bootstrap::is_checkpoint_ahead_of().
      return;
    }
    entries = retired_;
    const OriginId other = receiver.heartbeat.origin();
    for (const OriginId origin : {self_, other}) {
      const auto entry = std::ranges::lower_bound(all_, origin, {}, &VersionVectorEntry::origin);
      if (entry != all_.end() && entry->origin == origin) entries.push_back(*entry);
    }
    append_slice(live_, kLiveOriginsPerHeartbeat, other, entries);
    append_slice(ended_, kEndedOriginsPerHeartbeat, other, entries);
    ++turn_;
  }

 private:
  void append_slice(const Entries& source, std::size_t count, OriginId except, Entries& out) const {
    for (std::size_t i = 0; i < std::min(count, source.size()); ++i) {
      const VersionVectorEntry& entry = source[(turn_ * count + i) % source.size()];
      if (entry.origin != except) out.push_back(entry);
    }
  }

  OriginId self_;
  Entries all_;
  Entries live_;
  Entries ended_;
  Entries retired_;
  std::size_t turn_;
};

}  // namespace

bool Run::is_ending() const {
  // The finish may take long, and needs the CPU more than it needs ticks and heartbeats.
  const bool is_at_barrier =
      phase() == Phase::kStopped && run_->finish().last_pass() == 0 && !run_->finish().saved();
  return is_at_barrier || phase() == Phase::kConfirmed || !lifecycle().is_staying();
}

std::chrono::nanoseconds Run::heartbeat_period(Instant now) const {
  // A coordinator must send several heartbeats per coordinator timeout, because some of them may be
  // lost.
  const auto coordinator_period = std::max<std::chrono::nanoseconds>(
      kMinCoordinatorTimeout / 6, timeouts().coordinator_heartbeat_interval());
  std::chrono::nanoseconds period = timeouts().heartbeat_interval();
  if (!run_) {
    if (bootstrap_.has_coordinator_task()) return coordinator_period;
    // After five unchanged heartbeats, nearly all members have received one, so slow down.
    const auto unchanged_for = now - heartbeats_.last_change;
    if (unchanged_for < 5 * period) return period;
    period = std::max<std::chrono::nanoseconds>(period, kIdleHeartbeatInterval);
    return phase() == Phase::kJoining || unchanged_for < 5 * period ? period : 15 * period;
  }
  if (is_ending()) {
    period = timeouts().fast_heartbeat_interval(kEndingHeartbeatInterval);
  } else if (phase() == Phase::kTraining && now - run_->entered_at() < kWarmUpTime) {
    period = timeouts().fast_heartbeat_interval(kWarmUpHeartbeatInterval);
  }
  if (period <= coordinator_period) return period;
  return std::min(period, (run_->ranking().members_ahead() + 1) * coordinator_period);
}

Instant Run::send_heartbeats_if_due(Instant now, RunOutbox& out) {
  const auto period = heartbeat_period(now);
  const auto min_interval =
      std::max<std::chrono::nanoseconds>(kMinSweepInterval, timeouts().queueing_delay());
  const bool can_send_early = local_.ticks().has_change() && heartbeats_.extra.available(now) > 0;
  const Instant due = heartbeats_.last + (can_send_early ? std::min(period, min_interval) : period);
  if (now < due) return due;
  if (now < heartbeats_.last + period) heartbeats_.extra.spend(static_cast<double>(peers().size()));
  ++heartbeats_.sweeps;
  send_heartbeat_to(peers().filter([](const Peer&) { return true; }), now, out);
  if (local_.ticks().has_change()) heartbeats_.last_change = now;
  local_.ticks().clear_change();
  heartbeats_.last = now;
  return now + heartbeat_period(now);
}

RowState Run::row_state() const {
  if (local_.will_train()) {
    return run_ && !run_->can_train() ? RowState::kEncoding : RowState::kReady;
  }
  if (!options().brings_rows()) return RowState::kNone;
  return local_.data() ? RowState::kEmpty : RowState::kLoading;
}

RunningSection Run::build_running_section() const {
  const Replica& replica = run_->replica();
  const auto recent_rows =
      std::span(history()).last(std::min(history().size(), kRecentRowsPerHeartbeat));
  return {.origin = replica.self(),
          .has_workers = is_training(),
          .lacks_memory = run_->lacks_memory(),
          .is_slow = run_->is_slow(),
          .awaits_download = run_->awaits_download(),
          .updates = run_->updates(),
          .last_seq = replica.last_seq(),
          .rate = static_cast<std::uint64_t>(run_->feeder.rate()),
          .rate_limit = run_->feeder.rate_limit(),
          .first_epoch = run_->feeder.first_epoch(),
          .applied_hash = replica.applied_hash(),
          .digest = replica.digest(),
          .history_size = history().size(),
          .recent_rows = {recent_rows.begin(), recent_rows.end()}};
}

// Leaves out the fields that depend on the receiver; see send_heartbeat_to().
Heartbeat Run::build_heartbeat(Instant now) const {
  const auto& data = local_.data();
  Heartbeat heartbeat{.number = heartbeats_.number,
                      .sent_us = to_timestamp(now),
                      .progress = local_.progress(),
                      .phase = phase(),
                      .reading_key = job().reading_key,
                      .rows = row_state(),
                      .shard = data ? data->shard : std::nullopt,
                      .is_summing = reduce_server_.is_computing(),
                      .has_test = run_ ? run_->can_evaluate() : data && data->has_test,
                      .is_leaving = !lifecycle().is_staying()};
  if (!run_) {
    // This is sent before the snapshot request, so that the other members keep all later deltas.
    heartbeat.run = lifecycle().target_run();
    heartbeat.job_key = bootstrap_.accepted_job();
    if (options().states_job()) heartbeat.job = abridge(local_.job());
    heartbeat.has_coordinator_task = bootstrap_.has_coordinator_task();
    heartbeat.waiting = {.has_checkpoint = bootstrap_.will_resume(),
                         .has_seeds = options().must_meet_peer,
                         .has_lost_members = bootstrap_.has_lost_members()};
    return heartbeat;
  }
  heartbeat.run = run_->spec().id;
  heartbeat.job_key = run_->job_key();
  heartbeat.has_coordinator_task =
      run_->is_evaluating() || (stop_order() && phase() != Phase::kDone);
  heartbeat.running = build_running_section();
  if (stop_order()) {
    heartbeat.ending = {.stop = *stop_order(),
                        .is_barrier_complete = run_->termination.is_barrier_complete(),
                        .is_finish_cancelled = run_->final_reductions.is_cancelled(),
                        .finish_pass = run_->finish().last_pass(),
                        .saved_pass = run_->finish().saved_pass(),
                        .led_pass = run_->final_reductions.led_pass(),
                        .final_record_id = final_record() ? final_record()->id() : 0};
  }
  return heartbeat;
}

void Run::send_heartbeat_to(std::span<const PeerId> to, Instant now, RunOutbox& out) {
  ++heartbeats_.number;
  if (to.empty()) return;
  check_invariants();
  Heartbeat heartbeat = build_heartbeat(now);
  assert(heartbeat.fits_phase());
  std::optional<VersionVectorRotation> rotation;
  if (run_) rotation.emplace(run_->replica(), peers(), heartbeats_.sweeps);
  for (const PeerId id : to) {
    const Peer& peer = *peers().find(id);
    const auto held =
        std::chrono::floor<std::chrono::microseconds>(now - peer.last_heartbeat_at).count();
    heartbeat.echo_us =
        peer.has_heartbeat
            ? (peer.heartbeat.sent_us + static_cast<std::uint64_t>(held)) % ByteReader::kMaxCounter
            : 0;
    heartbeat.knows_receiver_leaves = peer.heartbeat.is_leaving;
    if (rotation) rotation->choose(peer, heartbeat.running->version_vector);
    for (Bytes& fragment : encode_heartbeat(heartbeat)) {
      out.datagrams.push_back({id, std::move(fragment)});
    }
  }
}

void Run::on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out) {
  const Peer* peer = peers().find(from);
  if (peer == nullptr) return;  // not a member yet; heartbeats are repeated
  notice_stall(now);
  const bool is_first = !peer->has_heartbeat;
  const bool begins_leave = heartbeat.is_leaving && !peer->heartbeat.is_leaving;
  const bool is_another_origin = peer->heartbeat.origin() != heartbeat.origin();
  const bool has_news = is_first || heartbeat.job_key != peer->heartbeat.job_key ||
                        heartbeat.phase != peer->heartbeat.phase;
  // Most heartbeats only repeat the previous one, so many of them share a tick.
  on_input(has_news ? now : now + kIdleTickInterval);
  note_progress_of(*peer, heartbeat, now);
  if (!local_.peers().record_heartbeat(from, heartbeat, now)) return;
  if (is_another_origin && run_) run_->mode().on_members_changed(now);
  check_shard(from, *peer, now, out);
  if (is_first || begins_leave) send_heartbeat_to(std::array{from}, now, out);
  if (heartbeat.run == 0) return;
  if (!run_ || run_->spec().id != heartbeat.run) return consider_run(from, *peer, now, out);

  run_->attendance().note_member(from, *peer);
  if (const auto& running = heartbeat.running) {
    run_->anti_entropy.on_heartbeat(from, *running, now, out);
    if (!run_->stop_rules.on_heartbeat(from, *running, now, out)) run_->needs_report = true;
  }
  if (heartbeat.ending) {
    run_->termination.on_heartbeat(heartbeat, now, out);
    run_->needs_report |= run_->termination.needs_report_from(heartbeat);
  }
}

}  // namespace hogwild::sgd
