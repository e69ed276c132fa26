// The heartbeats of Run: when they are sent, what they carry, and what their arrival causes.
#include <algorithm>
#include <array>

#include "sgd/run/run.hpp"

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

/// Appends the `turn`-th slice of `count` entries to `out`, skipping the entry of origin `except`.
/// Successive turns cycle through all entries.
void append_slice(const std::vector<VersionVectorEntry>& entries, std::size_t count,
                  std::size_t turn, OriginId except, std::vector<VersionVectorEntry>& out) {
  for (std::size_t i = 0; i < std::min(count, entries.size()); ++i) {
    const VersionVectorEntry& entry = entries[(turn * count + i) % entries.size()];
    if (entry.origin != except) out.push_back(entry);
  }
}

/// Returns `heartbeat` for a member whose finished run `job` replaces. The job takes the room of
/// the parts that concern only the sender's own run.
Heartbeat to_job_offer(Heartbeat heartbeat, const JobStatement& job) {
  heartbeat.replaces_receivers_run = true;
  heartbeat.job = job;
  heartbeat.stop.reset();
  heartbeat.recent_rows.clear();
  heartbeat.version_vector.clear();
  return heartbeat;
}

}  // namespace

std::chrono::nanoseconds Run::heartbeat_period(Instant now) const {
  // A leader must send several heartbeats per leader timeout, because some of them may be lost.
  const auto leader_period = std::max<std::chrono::nanoseconds>(
      kMinLeaderTimeout / 6, timeouts().leader_heartbeat_interval());
  std::chrono::nanoseconds period = timeouts().heartbeat_interval();
  if (!run_) {
    if (bootstrap_.has_leader_task()) return leader_period;
    // After five unchanged heartbeats, nearly all members have received one, so slow down.
    const auto unchanged_for = now - heartbeats_.last_change;
    if (unchanged_for < 5 * period) return period;
    period = std::max<std::chrono::nanoseconds>(period, kIdleHeartbeatInterval);
    return phase() == Phase::kJoining || unchanged_for < 5 * period ? period : 15 * period;
  }
  if (phase() == Phase::kStopped || phase() == Phase::kConfirmed || !lifecycle().is_staying()) {
    period = timeouts().fast_heartbeat_interval(kEndingHeartbeatInterval);
  } else if (phase() == Phase::kTraining && now - run_->entered_at() < kWarmUpTime) {
    period = timeouts().fast_heartbeat_interval(kWarmUpHeartbeatInterval);
  }
  if (period <= leader_period) return period;
  return std::min(period, (run_->ranking().members_ahead() + 1) * leader_period);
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

// Leaves out the fields that depend on the receiver; see send_heartbeat_to().
Heartbeat Run::build_heartbeat(Instant now) const {
  const auto& data = local_.data();
  Heartbeat heartbeat;
  heartbeat.number = heartbeats_.number;
  heartbeat.sent_us = to_timestamp(now);
  heartbeat.phase = phase();
  heartbeat.is_leaving = !lifecycle().is_staying();
  heartbeat.has_checkpoint = bootstrap_.will_resume();
  heartbeat.has_seeds = options().must_meet_peer;
  heartbeat.names_training_data = options().brings_rows();
  heartbeat.progress = progress_;
  if (data) {
    heartbeat.is_loaded = true;
    heartbeat.has_train = options().is_trainer && data->has_train;
    heartbeat.has_test = data->has_test;
    heartbeat.shard = data->shard();
    heartbeat.text_id = data->text_id;
  }
  if (!run_) {
    if (data) heartbeat.summarized_share = data->summarized_share();
    if (heartbeat.has_train) heartbeat.memory_bytes = data->memory_bytes;
    // This is sent before the snapshot request, so that the other members keep all later deltas.
    heartbeat.run = lifecycle().target_run();
    heartbeat.has_leader_task = bootstrap_.has_leader_task();
    heartbeat.job_key = bootstrap_.accepted_job();
    if (options().states_job()) heartbeat.job = local_.job();
    return heartbeat;
  }
  const Replica& replica = run_->replica();
  const Evaluator& evaluator = run_->evaluator();
  heartbeat.run = run_->spec().id;
  heartbeat.job_key = run_->job_key();
  heartbeat.origin = replica.self();
  heartbeat.has_train = run_->can_train();
  heartbeat.has_test = run_->can_evaluate();
  heartbeat.has_workers = is_training();
  heartbeat.has_leader_task = run_->is_evaluating() || (stop_order() && phase() != Phase::kDone);
  heartbeat.is_barrier_complete = run_->termination.is_barrier_complete();
  heartbeat.has_vote = run_->quorum().has_vote();
  heartbeat.has_majority = run_->termination.has_majority();
  heartbeat.stop = stop_order();
  heartbeat.updates = replica.sums().updates();
  heartbeat.last_seq = replica.last_seq();
  heartbeat.rate = static_cast<std::uint64_t>(run_->feeder.rate());
  heartbeat.rate_limit = run_->feeder.rate_limit();
  heartbeat.first_epoch = run_->feeder.first_epoch();
  heartbeat.applied_hash = replica.applied_hash();
  heartbeat.digest = replica.digest();
  heartbeat.final_record_id = final_record() ? final_record()->id() : 0;
  heartbeat.finish_pass = run_->finish_pass();
  const std::vector<HistoryPoint>& history = evaluator.history();
  heartbeat.history_size = history.size();
  heartbeat.first_recent_row = history.size() - std::min(history.size(), kRecentRowsPerHeartbeat);
  heartbeat.recent_rows.assign(
      history.begin() + static_cast<std::ptrdiff_t>(heartbeat.first_recent_row), history.end());
  return heartbeat;
}

// A full version vector in every heartbeat would make each member's traffic quadratic in the
// cluster's size. The receiver needs only the entries of its own origin and the sender's origin
// promptly. The other entries rotate, because they only serve to find a source for retransmission
// and to trim the log.
void Run::send_heartbeat_to(std::span<const PeerId> to, Instant now, RunOutbox& out) {
  ++heartbeats_.number;
  if (to.empty()) return;
  Heartbeat heartbeat = build_heartbeat(now);
  const std::vector<VersionVectorEntry> all =
      run_ ? run_->replica().version_vector() : std::vector<VersionVectorEntry>();
  std::vector<VersionVectorEntry> live;
  std::vector<VersionVectorEntry> ended;
  for (const VersionVectorEntry& entry : all) {
    if (entry.origin == heartbeat.origin) continue;
    (peers().find_owner(entry.origin) != 0 ? live : ended).push_back(entry);
  }
  const auto append_entry = [&](OriginId origin) {
    const auto entry = std::ranges::lower_bound(all, origin, {}, &VersionVectorEntry::origin);
    if (entry != all.end() && entry->origin == origin) heartbeat.version_vector.push_back(*entry);
  };
  const std::vector<VersionVectorEntry> retired =
      run_ ? run_->replica().next_retired_entries(kRetiredOriginsPerHeartbeat)
           : std::vector<VersionVectorEntry>();
  std::size_t turn = heartbeats_.sweeps;
  for (const PeerId id : to) {
    const Peer& peer = *peers().find(id);
    const auto held =
        std::chrono::floor<std::chrono::microseconds>(now - peer.last_heartbeat_at).count();
    heartbeat.echo_us =
        peer.has_heartbeat
            ? (peer.heartbeat.sent_us + static_cast<std::uint64_t>(held)) % ByteReader::kMaxCounter
            : 0;
    heartbeat.knows_receiver_leaves = peer.heartbeat.is_leaving;
    heartbeat.counts_receiver = run_ && run_->quorum().contains(id, peer.name);
    if (replaces_run_of(peer)) {
      out.datagrams.push_back({id, encode(to_job_offer(heartbeat, local_.job()))});
      continue;
    }
    if (!peer.has_heartbeat ||
        (peer.heartbeat.has_checkpoint && peer.heartbeat.phase < Phase::kTraining)) {
      heartbeat.version_vector = all;  // see Bootstrap::is_checkpoint_ahead_of()
    } else {
      heartbeat.version_vector.clear();
      append_entry(heartbeat.origin);
      append_entry(peer.heartbeat.origin);
      append_slice(live, kLiveOriginsPerHeartbeat, turn, peer.heartbeat.origin,
                   heartbeat.version_vector);
      append_slice(ended, kEndedOriginsPerHeartbeat, turn, peer.heartbeat.origin,
                   heartbeat.version_vector);
      std::ranges::copy(retired, std::back_inserter(heartbeat.version_vector));
      ++turn;
    }
    for (Bytes& fragment : encode_heartbeat(heartbeat))
      out.datagrams.push_back({id, std::move(fragment)});
  }
}

void Run::on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out) {
  const Peer* peer = peers().find(from);
  if (peer == nullptr) return;  // not a member yet; heartbeats are repeated
  const bool is_first = !peer->has_heartbeat;
  const bool begins_leave = heartbeat.is_leaving && !peer->heartbeat.is_leaving;
  const bool is_another_origin = peer->heartbeat.origin != heartbeat.origin;
  const bool has_news = is_first || heartbeat.job_key != peer->heartbeat.job_key;
  note_progress_of(*peer, heartbeat, now);
  if (!local_.peers().record_heartbeat(from, heartbeat, now)) return;
  if (is_another_origin && run_) run_->mode().on_members_changed(now);
  check_shard(from, *peer, now, out);
  consider_next_job(from, heartbeat, now, out);
  // The creation of a run may be waiting for this heartbeat.
  if (!run_)
    local_.ticks().wake_at(now + (has_news ? timeouts().tick_interval() : kIdleTickInterval));
  if (is_first || begins_leave) send_heartbeat_to(std::array{from}, now, out);
  if (heartbeat.run == 0) return;
  if (!run_ || run_->spec().id != heartbeat.run) return consider_run(from, *peer, now, out);

  run_->quorum().note_member(from, *peer);
  run_->termination.on_heartbeat(heartbeat);
  run_->anti_entropy.on_heartbeat(from, heartbeat, now, out);
  if (!run_->stop_rules.on_heartbeat(from, heartbeat, now, out)) run_->needs_report = true;
  if (heartbeat.stop) local_.lifecycle().adopt_stop(*heartbeat.stop, now, out);
  const bool needs_report = run_->termination.needs_report_from(heartbeat);
  run_->needs_report |= needs_report;
  if (needs_report || phase() >= Phase::kStopped) local_.ticks().wake_at(now);
}

}  // namespace hogwild::sgd
