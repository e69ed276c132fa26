// The heartbeats of Run: when they are sent, what they carry, and what their arrival causes.
#include <algorithm>
#include <array>
#include <cassert>

#include "sgd/cluster/run.hpp"

namespace hogwild::sgd {
namespace {

// The counts in this file are judgements, which trade the size and number of heartbeats against the
// time until every member has heard of a change.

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
      if (entry.origin == self_) continue;
      if (peers.find_owner(entry.origin) != 0) {
        live_.push_back(entry);
      } else {
        ended_.push_back(entry);
      }
    }
  }

  /// Replaces `entries` by the entries for `receiver`.
  void choose(const Peer& receiver, Entries& entries) {
    // A member that may have a checkpoint compares it with the whole vector.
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
  /// Appends this turn's `count` entries of `source` to `out`, but not the entry of `except`.
  void append_slice(const Entries& source, std::size_t count, OriginId except, Entries& out) const {
    for (std::size_t i = 0; i < std::min(count, source.size()); ++i) {
      const VersionVectorEntry& entry = source[(turn_ * count + i) % source.size()];
      if (entry.origin != except) out.push_back(entry);
    }
  }

  OriginId self_;
  Entries all_;    ///< All active origins, sorted.
  Entries live_;   ///< The origins of the other live members.
  Entries ended_;  ///< The active origins without a live owner.
  Entries retired_;
  std::size_t turn_;
};

/// Returns Heartbeat::echo_us for `peer`: its last timestamp, plus the time since that arrived.
std::uint64_t compute_echo_us(const Peer& peer, Instant now) {
  if (!peer.has_heartbeat) return 0;
  const auto held_us =
      std::chrono::floor<std::chrono::microseconds>(now - peer.last_heartbeat_at).count();
  return (peer.heartbeat.sent_us + static_cast<std::uint64_t>(held_us)) % ByteReader::kMaxCounter;
}

}  // namespace

bool Run::is_ending() const {
  // The exact finish does not count. It may take long, and needs the CPU more than fast heartbeats.
  const bool is_at_barrier =
      phase() == Phase::kStopped && run_->finish().last_pass() == 0 && !run_->finish().saved();
  return is_at_barrier || phase() == Phase::kConfirmed || !lifecycle().is_staying();
}

/// Returns the time between the heartbeats of a member without a run. It may wait for months, so it
/// slows down in two steps while its state does not change.
std::chrono::nanoseconds Run::heartbeat_period_without_run(Instant now) const {
  constexpr int kRepeatsPerStep = 5;  // Nearly all members receive one of this many heartbeats.
  constexpr int kDormantSlowdown = 15;
  const auto unchanged_for = now - heartbeats_.last_change;

  const auto normal_period = timeouts().heartbeat_interval();
  if (unchanged_for < kRepeatsPerStep * normal_period) return normal_period;

  const auto idle_period =
      std::max<std::chrono::nanoseconds>(normal_period, kIdleHeartbeatInterval);
  const bool is_dormant =
      phase() != Phase::kJoining && unchanged_for >= kRepeatsPerStep * idle_period;
  return is_dormant ? kDormantSlowdown * idle_period : idle_period;
}

/// Returns the time between two regular heartbeats to the same peer, in the current state.
std::chrono::nanoseconds Run::heartbeat_period(Instant now) const {
  // A coordinator must send several heartbeats per coordinator timeout, because some may be lost.
  // Six per shortest timeout are enough, so the period is never shorter than that.
  const auto coordinator_period = std::max<std::chrono::nanoseconds>(
      kMinCoordinatorTimeout / 6, timeouts().coordinator_heartbeat_interval());
  if (!run_) {
    if (bootstrap_.has_coordinator_task()) return coordinator_period;
    return heartbeat_period_without_run(now);
  }

  // Heartbeats are faster at both ends of a run, where members wait for each other.
  std::chrono::nanoseconds period = timeouts().heartbeat_interval();
  if (is_ending()) {
    period = timeouts().fast_heartbeat_interval(kEndingHeartbeatInterval);
  } else if (phase() == Phase::kTraining && now - run_->clock().entered_at() < kWarmUpTime) {
    period = timeouts().fast_heartbeat_interval(kWarmUpHeartbeatInterval);
  }
  if (period <= coordinator_period) return period;

  // Overload has stretched the period. A member takes over after one timeout per member ahead of it
  // in the order of succession, so the k-th member must be heard every k coordinator periods.
  return std::min(period, (run_->election().ranking().members_ahead() + 1) * coordinator_period);
}

Instant Run::send_heartbeats_if_due(Instant now, RunOutbox& out) {
  // A change of state makes the sweep due early, as long as the budget for extra heartbeats lasts.
  const auto period = heartbeat_period(now);
  const auto min_interval =
      std::max<std::chrono::nanoseconds>(kMinSweepInterval, timeouts().queueing_delay());
  const bool can_send_early = local_.ticks().has_change() && heartbeats_.extra.available(now) > 0;
  const Instant due = heartbeats_.last + (can_send_early ? std::min(period, min_interval) : period);
  if (now < due) return due;

  const bool is_early = now < heartbeats_.last + period;
  if (is_early) heartbeats_.extra.spend(static_cast<double>(peers().size()));
  ++heartbeats_.sweeps;
  const std::vector<PeerId> all_peers = peers().filter([](const Peer&) { return true; });
  send_heartbeat_to(all_peers, now, out);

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

/// Returns the running section of this member's heartbeat, without the version vector.
RunningSection Run::build_running_section(Instant now) const {
  const Replica& replica = run_->replica();
  const auto recent_rows =
      std::span(history()).last(std::min(history().size(), kRecentRowsPerHeartbeat));
  return {.origin = replica.self(),
          .has_workers = is_training(),
          .lacks_memory = lacks_memory(local_, *run_),
          .is_slow = run_->election().is_slow(),
          .is_stalled = run_->feeder.is_stalled(now),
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

/// Returns the ending section of this member's heartbeat. REQUIRES: a stop order is known.
EndingSection Run::build_ending_section() const {
  return {.stop = *stop_order(),
          .is_barrier_complete = run_->termination.is_barrier_complete(),
          .is_finish_cancelled = run_->final_reductions.is_cancelled(),
          .finish_pass = run_->finish().last_pass(),
          .saved_pass = run_->finish().saved_pass(),
          .led_pass = run_->final_reductions.led_pass(),
          .confirmed_members = run_->termination.confirmation().confirmed,
          .final_record_id = final_record() ? final_record()->id() : 0};
}

/// Returns this member's heartbeat, without the fields that send_heartbeat_to() sets per receiver.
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
                      .is_overloaded = is_overloaded_,
                      .has_test = run_ ? run_->can_evaluate() : data && data->has_test,
                      .is_leaving = !lifecycle().is_staying()};

  if (!run_) {
    // A joiner names its run before it requests the snapshot, so that the other members keep all
    // later deltas for it.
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
      run_->evaluator().is_busy() || (stop_order() && phase() != Phase::kDone);
  heartbeat.running = build_running_section(now);
  if (stop_order()) heartbeat.ending = build_ending_section();
  return heartbeat;
}

/// Sends a heartbeat to each of the live members `to`. Each receiver gets an echo of its last
/// timestamp, to measure the round trip. In a run, it also gets a rotating part of the version
/// vector, which lists the deltas that this member has.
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
    heartbeat.echo_us = compute_echo_us(peer, now);
    heartbeat.knows_receiver_leaves = peer.heartbeat.is_leaving;
    if (rotation) rotation->choose(peer, heartbeat.running->version_vector);

    for (Bytes& fragment : encode_heartbeat(heartbeat)) {
      out.datagrams.push_back({id, std::move(fragment)});
    }
  }
}

/// Stores the `heartbeat` of the member `from`, and reacts to the changes that it shows.
void Run::on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out) {
  const Peer* peer = peers().find(from);
  if (peer == nullptr) return;  // SWIM has not reported the sender yet. It will send again.
  notice_stall(now);

  // Compare the heartbeat with the sender's previous heartbeat, before that is overwritten.
  const bool is_first = !peer->has_heartbeat;
  const bool begins_leave = heartbeat.is_leaving && !peer->heartbeat.is_leaving;
  // An origin is the id under which a member publishes its deltas.
  const bool is_another_origin = peer->heartbeat.origin() != heartbeat.origin();
  const bool has_news = is_first || heartbeat.job_key != peer->heartbeat.job_key ||
                        heartbeat.phase != peer->heartbeat.phase;
  // Schedule a tick: at once for news, and otherwise later, so that many heartbeats share it.
  on_input(has_news ? now : now + kIdleTickInterval);
  note_progress_of(*peer, heartbeat, now);

  const bool is_newest = local_.peers().record_heartbeat(from, heartbeat, now);
  if (!is_newest) return;

  if (is_another_origin && run_) run_->training_mode->on_members_changed(now);
  check_shard(from, *peer, now, out);
  // A new member and a leaving member both wait for an answer.
  if (is_first || begins_leave) send_heartbeat_to(std::array{from}, now, out);

  if (heartbeat.run == 0) return;
  if (run_ && run_->spec().id == heartbeat.run) {
    run_->attendance().note_member(from, *peer);
    on_heartbeat_in_run(from, heartbeat, now, out);
  } else {
    consider_run(from, *peer, now, out);
  }
}

/// Passes a heartbeat from this member's own run to the steps of that run. Notes whether the sender
/// has history rows or a final record that must be fetched.
void Run::on_heartbeat_in_run(PeerId from, const Heartbeat& heartbeat, Instant now,
                              RunOutbox& out) {
  if (const auto& running = heartbeat.running) {
    run_->anti_entropy.on_heartbeat(from, *running, now, out);
    const bool has_whole_history = run_->stop_rules.on_heartbeat(from, *running, now, out);
    if (!has_whole_history) run_->needs_report = true;
  }

  if (heartbeat.ending) {
    run_->termination.on_heartbeat(heartbeat, now, out);
    if (run_->termination.needs_report_from(heartbeat)) run_->needs_report = true;
  }
}

}  // namespace hogwild::sgd
