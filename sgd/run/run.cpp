#include "sgd/run/run.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace hogwild::sgd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// Missing data is reported only after this time, because a member with data may be about to join.
constexpr seconds kMissingDataWarningDelay{5};
/// How long a leaving member waits for the others to receive its deltas.
constexpr seconds kLeaveTimeout{2};
constexpr seconds kSyncLeaveTimeout{3};

/// A joiner waits this long before it requests a snapshot, so that its kJoining heartbeat arrives
/// first and the other members keep the later deltas.
constexpr milliseconds kSnapshotRequestDelay{10};
/// A possible initial member waits longer, so that a lost BootstrapMessage can be repeated.
constexpr milliseconds kBootstrapMessageWait{100};
/// A heartbeat has version vector entries for this many other origins of live and departed members.
constexpr std::size_t kLiveOriginsPerHeartbeat = 16;
constexpr std::size_t kEndedOriginsPerHeartbeat = 32;
/// A few retired origins rotate too. Otherwise, a member that was cut off while an origin lived and
/// was retired would never learn that it misses deltas.
constexpr std::size_t kRetiredOriginsPerHeartbeat = 4;
/// The minimum time between two sweeps of heartbeats, so that simultaneous changes share a sweep.
constexpr milliseconds kMinSweepInterval{5};
/// The number of history rows that each heartbeat carries.
constexpr std::size_t kRecentRowsPerHeartbeat = 4;

template <typename T>
const T kNone{};

/// Appends the `turn`-th slice of `count` entries to `out`, skipping the entry of origin `except`.
/// Successive turns cycle through all entries.
void append_slice(const std::vector<VersionVectorEntry>& entries, std::size_t count,
                  std::size_t turn, OriginId except, std::vector<VersionVectorEntry>& out) {
  for (std::size_t i = 0; i < std::min(count, entries.size()); ++i) {
    const VersionVectorEntry& entry = entries[(turn * count + i) % entries.size()];
    if (entry.origin != except) out.push_back(entry);
  }
}

}  // namespace

Run::Run(RunOptions options, PeerId self, std::uint64_t start_time, std::uint64_t seed, Instant now)
    : local_{.id = self,
             .start_time = start_time,
             .options = std::move(options),
             .random = std::mt19937_64(seed),
             .next_deadline = now},
      bootstrap_(local_),
      pause_{.checked_at = now},
      next_cleanup_at_(now),
      fetcher_(local_.peers, local_.random),
      donor_(seed, local_.options.donor_bytes_per_second, local_.options.chunk_bytes) {}

// ── Accessors ──

const std::vector<HistoryPoint>& Run::history() const {
  return run_ ? run_->evaluator.history() : kNone<std::vector<HistoryPoint>>;
}
const std::optional<StopOrder>& Run::stop_order() const {
  return run_ ? run_->stop : kNone<std::optional<StopOrder>>;
}
const std::optional<FinalRecord>& Run::final_record() const {
  return run_ ? run_->final_record : kNone<std::optional<FinalRecord>>;
}
const std::optional<UploadLinks>& Run::links() const {
  return run_ ? run_->links : kNone<std::optional<UploadLinks>>;
}
const std::vector<PeerId>& Run::unreached() const {
  return run_ ? run_->termination.unreached() : kNone<std::vector<PeerId>>;
}

SumsSnapshot Run::model_snapshot() const {
  if (run_->phase >= Phase::kConfirmed && run_->final_record->best_row) {
    return run_->evaluator.best_model()->sums;
  }
  return run_->replica.sums().snapshot();
}

const Solution* Run::solution() const {
  return phase() >= Phase::kConfirmed ? run_->final_record->result.solution.get() : nullptr;
}

ModelState Run::model_state() const {
  if (run_->phase < Phase::kConfirmed) return {.sums = model_snapshot()};
  const RunResult& result = run_->final_record->result;
  return {result.solution ? SumsSnapshot() : model_snapshot(), result.solution, result.sigmoids};
}

StateSnapshot Run::state(Instant now, bool with_best_model) const {
  return {.elapsed_s = run_->elapsed_s(now),
          .replica = run_->replica.snapshot(),
          .history = run_->evaluator.history(),
          .best_model = with_best_model ? run_->evaluator.best_model() : std::nullopt,
          .stop = run_->stop,
          .final_record = {},
          .commit = run_->rounds ? std::optional(run_->rounds->last_commit()) : std::nullopt,
          .lost = {}};
}

double Run::cluster_rate() const {
  double sum = local_rate();
  for (const auto& [id, peer] : local_.peers.in_run()) {
    if (peer.heartbeat.phase == Phase::kTraining) sum += static_cast<double>(peer.heartbeat.rate);
  }
  return sum;
}

std::chrono::nanoseconds Run::broadcast_interval() const {
  const Interval& interval = run_->spec.settings.broadcast_interval;
  return timeouts().broadcast_interval(milliseconds(interval.in_updates ? 1 : interval.amount));
}

double Run::row_weight(Instant now) const {
  return run_ ? run_->feeder.row_weight(lookahead(now)) : 1.0;
}

// ── Members ──

void Run::set_members(const std::vector<MemberView>& members, Instant now, RunOutbox& out) {
  const Peers::Changes change = local_.peers.set_members(members, now);
  for (const auto& [id, peer] : change.departed) {
    const bool is_shard_lost = phase() == Phase::kTraining && run_->is_sharded() &&
                               local_.peers.is_in_run(peer) && peer.heartbeat.shard_rows > 0;
    if (!is_shard_lost) continue;
    out.events.push_back({RunEventType::kShardLost, id, std::to_string(peer.heartbeat.shard_rows)});
  }
  fetcher_.on_members_changed(now);
  if (!local_.peers.empty()) bootstrap_.allow_solo_start();
  if (rounds()) run_->round_contributor->on_members_changed(now);
  if (!change.joined.empty()) {
    send_heartbeat_to(change.joined, now, out);
    heartbeats_.last_change = now;  // that heartbeat may be lost, so keep the period short
  }
  local_.wake_at(now);
}

// If the last member with training rows dies, the run waits for another, and its clock is paused.
void Run::pause_if_data_missing(Instant now, RunOutbox& out) {
  const auto since_tick = now - std::exchange(pause_.checked_at, now);
  const bool is_waiting =
      !run_ && bootstrap_.target_run() == 0 && local_.data && local_.options.is_trainer;
  const bool is_stuck = phase() == Phase::kTraining && !local_.is_training;
  const auto can_provide_data = [&](const auto& entry) {
    const Heartbeat& heartbeat = entry.second.heartbeat;
    return heartbeat.has_train || !heartbeat.is_loaded || (!run_ && heartbeat.run != 0);
  };
  const bool has_data = run_ ? run_->will_train() : local_.data && local_.data->has_train;
  if ((!is_waiting && !is_stuck) || has_data ||
      std::ranges::any_of(local_.peers, can_provide_data)) {
    pause_.since.reset();
    return;
  }
  if (run_) run_->start = std::min(now, run_->start + since_tick);
  const bool was_reported =
      pause_.since && now - *pause_.since - since_tick >= kMissingDataWarningDelay;
  if (!pause_.since) pause_.since = now;
  if (was_reported || now - *pause_.since < kMissingDataWarningDelay) return;
  out.events.push_back({RunEventType::kDataMissing, 0, run_ ? hex(run_->spec.id) : ""});
}

// ── Workers and evaluations ──

FeedResult Run::feed(RowQueue& queue, Instant now) {
  if (!local_.is_training || run_->stop || local_.leaving_since || local_.next_run)
    return FeedResult::kPartial;
  return run_->feeder.feed(queue, now);
}

void Run::flush(PendingDelta& pending, Instant now, RunOutbox& out) {
  if (phase() != Phase::kTraining) return;
  if (!rounds()) return run_->feeder.publish(pending, now, out);
  run_->round_contributor->contribute(pending, rounds()->last_commit().round + 1, now, out);
}

void Run::drive_round(PendingDelta& pending, RoundBarrier& barrier, bool can_send, Instant now,
                      RunOutbox& out) {
  if (rounds() && local_.is_training)
    run_->round_contributor->drive(pending, barrier, can_send, now, out);
}

void Run::on_workers_stopped(PendingDelta* pending, Instant now, RunOutbox& out) {
  local_.is_training = false;
  if (local_.next_run) {
    return switch_run(*std::exchange(local_.next_run, std::nullopt), now, out);
  }
  if (pending != nullptr) flush(*pending, now, out);
  local_.schedule_heartbeat(now);
  if (run_->stop) run_->set_phase(Phase::kStopped, now);
  if (local_.leaving_since) local_.leaving_since = now;
}

void Run::on_evaluated(const EvaluationReport& report, Instant now, RunOutbox& out) {
  auto outcome = run_ ? run_->evaluator.complete(report) : std::nullopt;
  if (!outcome) return;
  if (outcome->kind != EvaluationKind::kPeriodic)
    return run_->termination.on_evaluated(report, *outcome, now, out);
  run_->stop_rules.on_evaluated(std::move(*outcome), now, out);
}

void Run::set_links(UploadLinks links, Instant now, RunOutbox& out) {
  if (run_->links) return;
  run_->links = std::move(links);
  local_.schedule_heartbeat(now);
  out.events.push_back({RunEventType::kLinksKnown, local_.id});
}

// ── Datagrams ──

void Run::on_datagram(PeerId from, std::span<const std::byte> payload, Instant now,
                      RunOutbox& out) {
  switch (payload.empty() ? MessageType{} : static_cast<MessageType>(payload.front())) {
    case MessageType::kDelta:
      return on_delta(from, payload, now, out);
    case MessageType::kHeartbeat:
      if (const auto heartbeat = decode<Heartbeat>(payload))
        return on_heartbeat(from, *heartbeat, now, out);
      break;
    case MessageType::kNack:
      if (const auto nack = decode<Nack>(payload)) {
        if (run_) run_->anti_entropy.on_nack(from, *nack, now, out);
        return;
      }
      break;
    case MessageType::kAck:
      if (const auto ack = decode<Ack>(payload)) {
        if (run_) run_->anti_entropy.on_ack(from, *ack, now, out);
        return;
      }
      break;
    case MessageType::kRound:
      if (!rounds() || !local_.peers.contains(from)) return;
      return run_->round_contributor->with_rounds(
          now, out, [&](Rounds& rounds, RunOutbox& round_outbox) {
            if (!rounds.on_datagram(from, payload, now, round_outbox))
              local_.peers.record_rejection(from, Rejection::kBadMessage);
          });
    case MessageType::kBootstrap:
      if (auto bootstrap_message = decode<BootstrapMessage>(payload))
        return on_bootstrap_message(std::move(*bootstrap_message), now, out);
      break;
  }
  local_.peers.record_rejection(from, Rejection::kBadMessage);
}

void Run::on_delta(PeerId from, std::span<const std::byte> payload, Instant now, RunOutbox& out) {
  if (!run_) return;  // a snapshot or a retransmission will deliver it later
  const auto origin = run_->replica.apply(payload, now);
  if (!origin) return local_.peers.record_rejection(from, origin.error());
  if (*origin == 0) return;
  if (!rounds()) return run_->anti_entropy.send_requested_ack(*origin, out);
  run_->round_contributor->with_rounds(now, out, [&](Rounds& rounds, RunOutbox& round_outbox) {
    rounds.on_delta(*origin, now, round_outbox);
  });
}

// ── Heartbeats ──

std::chrono::nanoseconds Run::heartbeat_period(Instant now) const {
  // A leader must send several heartbeats per leader timeout, because some of them may be lost.
  const auto leader_period = std::max<std::chrono::nanoseconds>(
      kMinLeaderTimeout / 6, timeouts().leader_heartbeat_interval());
  std::chrono::nanoseconds period = timeouts().heartbeat_interval();
  if (!run_) {
    if (bootstrap_.has_leader_task()) return leader_period;
    // After five unchanged heartbeats, nearly all members have received one, so slow down.
    period = std::max<std::chrono::nanoseconds>(period, seconds(1));
    const bool has_recent_change =
        bootstrap_.target_run() != 0 || now - heartbeats_.last_change < 5 * period;
    return has_recent_change ? period : 15 * period;
  }
  if (phase() == Phase::kStopped || phase() == Phase::kConfirmed) {
    // Each step of the termination takes one heartbeat.
    period = timeouts().fast_heartbeat_interval(milliseconds(20));
  } else if (phase() == Phase::kTraining && now - run_->phase_since < seconds(1)) {
    // Heartbeats acknowledge deltas, so frequent heartbeats raise the initial send rate.
    period = timeouts().fast_heartbeat_interval(milliseconds(10));
  }
  if (period <= leader_period) return period;
  return std::min(period, (run_->ranking().members_ahead() + 1) * leader_period);
}

Instant Run::send_heartbeats_if_due(Instant now, RunOutbox& out) {
  const auto period = heartbeat_period(now);
  const auto min_interval =
      std::max<std::chrono::nanoseconds>(kMinSweepInterval, timeouts().queueing_delay());
  const bool can_send_early = local_.has_heartbeat_changes && heartbeats_.extra.available(now) > 0;
  const Instant due = heartbeats_.last + (can_send_early ? std::min(period, min_interval) : period);
  if (now < due) return due;
  if (now < heartbeats_.last + period)
    heartbeats_.extra.spend(static_cast<double>(local_.peers.size()));
  ++heartbeats_.sweeps;
  send_heartbeat_to(local_.peers.filter([](const Peer&) { return true; }), now, out);
  if (std::exchange(local_.has_heartbeat_changes, false)) heartbeats_.last_change = now;
  heartbeats_.last = now;
  return now + heartbeat_period(now);
}

// Leaves out the fields that depend on the receiver, which are `echo_us`, `explicit_settings` and
// `version_vector`.
Heartbeat Run::build_heartbeat(Instant now) const {
  const auto& data = local_.data;
  Heartbeat heartbeat;
  heartbeat.number = heartbeats_.number;
  heartbeat.sent_us = to_timestamp(now);
  heartbeat.is_loaded = data.has_value();
  heartbeat.has_train = local_.options.is_trainer && data && data->has_train;
  heartbeat.has_test = data && data->has_test;
  heartbeat.has_shard = data && data->summary && data->text_id == 0;
  if (data) heartbeat.text_id = data->text_id;
  if (!run_) {
    if (data) heartbeat.summarized_share = data->summarized_share();
    // This is sent before the snapshot request, so that the other members keep all later deltas.
    heartbeat.run = bootstrap_.target_run();
    heartbeat.phase = bootstrap_.target_run() != 0 ? Phase::kJoining : Phase::kNoRun;
    heartbeat.has_leader_task = bootstrap_.has_leader_task();
    heartbeat.has_checkpoint = bootstrap_.checkpoint().has_value();
    return heartbeat;
  }
  const Replica& replica = run_->replica;
  const Evaluator& evaluator = run_->evaluator;
  heartbeat.run = run_->spec.id;
  heartbeat.origin = replica.self();
  heartbeat.phase = run_->phase;
  heartbeat.has_train = run_->can_train();
  heartbeat.has_shard = run_->is_sharded() && run_->will_train();
  heartbeat.has_test = run_->can_evaluate();
  heartbeat.shard_rows = run_->is_sharded() && run_->can_train() ? data->summary->rows : 0;
  heartbeat.has_links = run_->links.has_value();
  heartbeat.has_leader_task = evaluator.is_busy() || (run_->stop && !run_->links);
  heartbeat.is_barrier_complete = run_->termination.is_barrier_complete();
  heartbeat.stop = run_->stop;
  heartbeat.updates = replica.sums().updates();
  heartbeat.last_seq = replica.last_seq();
  heartbeat.rate = static_cast<std::uint64_t>(run_->feeder.rate());
  heartbeat.first_epoch = run_->feeder.first_epoch();
  heartbeat.applied_hash = replica.applied_hash();
  heartbeat.digest = replica.digest();
  heartbeat.final_record_id = run_->final_record ? run_->final_record->id() : 0;
  if (evaluator.best_model()) heartbeat.best_row = evaluator.best_model()->row;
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
      run_ ? run_->replica.version_vector() : std::vector<VersionVectorEntry>();
  std::vector<VersionVectorEntry> live;
  std::vector<VersionVectorEntry> ended;
  for (const VersionVectorEntry& entry : all) {
    if (entry.origin == heartbeat.origin) continue;
    (local_.peers.find_owner(entry.origin) != 0 ? live : ended).push_back(entry);
  }
  const auto append_entry = [&](OriginId origin) {
    const auto entry = std::ranges::lower_bound(all, origin, {}, &VersionVectorEntry::origin);
    if (entry != all.end() && entry->origin == origin) heartbeat.version_vector.push_back(*entry);
  };
  const SettingValues explicit_settings = to_heartbeat_settings(local_.options.explicit_settings);
  const std::vector<VersionVectorEntry> retired =
      run_ ? run_->replica.next_retired_entries(kRetiredOriginsPerHeartbeat)
           : std::vector<VersionVectorEntry>();
  std::size_t turn = heartbeats_.sweeps;
  for (const PeerId id : to) {
    const Peer& peer = *local_.peers.find(id);
    const auto held =
        std::chrono::floor<std::chrono::microseconds>(now - peer.last_heartbeat_at).count();
    heartbeat.echo_us =
        peer.has_heartbeat
            ? (peer.heartbeat.sent_us + static_cast<std::uint64_t>(held)) % ByteReader::kMaxCounter
            : 0;
    heartbeat.explicit_settings =
        run_ && local_.peers.is_in_run(peer) ? SettingValues() : explicit_settings;
    if (!peer.has_heartbeat || peer.heartbeat.has_checkpoint) {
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
  const Peer* peer = local_.peers.find(from);
  if (peer == nullptr) return;  // not a member yet; heartbeats are repeated
  const bool is_first = !peer->has_heartbeat;
  const bool is_another_origin = peer->heartbeat.origin != heartbeat.origin;
  if (!local_.peers.record_heartbeat(from, heartbeat, now)) return;
  if (is_another_origin && rounds()) run_->round_contributor->on_members_changed(now);
  if (is_first) send_heartbeat_to(std::array{from}, now, out);
  if (!run_) {  // the creation of a run may be waiting for this heartbeat
    const auto valid = bootstrap_.add_member_settings(from, heartbeat.explicit_settings);
    if (!valid && !bootstrap_.is_refused()) refuse(valid.error(), out);
    local_.wake_at(now + milliseconds(100));
  }
  if (heartbeat.run == 0 || bootstrap_.is_refused() || local_.leaving_since) return;
  if (run_ && run_->spec.id == heartbeat.run) {
    run_->anti_entropy.on_heartbeat(from, heartbeat, now, out);
    if (!run_->stop_rules.on_heartbeat(from, heartbeat, now, out)) run_->needs_report = true;
    if (heartbeat.stop) run_->adopt_stop(*heartbeat.stop, now, out);
    const bool needs_report = run_->termination.needs_report_from(heartbeat);
    run_->needs_report |= needs_report;
    if (needs_report || run_->phase >= Phase::kStopped) local_.wake_at(now);
  } else if (phase() != Phase::kDone && !local_.next_run &&
             bootstrap_.consider_run(*peer, joined(), now)) {
    const bool expects_bootstrap_message = !run_ && local_.data->can_skip_snapshot();
    fetcher_.wait_until(
        now + (expects_bootstrap_message ? kBootstrapMessageWait : kSnapshotRequestDelay));
    local_.schedule_heartbeat(now);
  }
}

// ── Leaving ──

void Run::leave(Instant now, RunOutbox& out) {
  if (local_.leaving_since) return;
  local_.leaving_since = now;
  if (local_.is_training && !run_->stop) {
    out.events.push_back({RunEventType::kStopTraining, 0, "leaving"});
  }
}

bool Run::has_left(Instant now) const {
  if (!local_.leaving_since || local_.is_training) return false;
  const auto since = now - *local_.leaving_since;
  if (run_ && run_->rounds && run_->phase < Phase::kConfirmed) {
    return local_.peers.in_run().empty() || !run_->rounds->is_member() ||
           since > timeouts().extended(kSyncLeaveTimeout);
  }
  if (!run_ || run_->phase == Phase::kDone || since > timeouts().extended(kLeaveTimeout))
    return true;
  const Replica& replica = run_->replica;
  return std::ranges::all_of(local_.peers.in_run(), [&](const auto& entry) {
    return entry.second.cumulative_ack(replica.self()) >= replica.last_seq();
  });
}

// ── Timers ──

void Run::on_tick(Instant now, RunOutbox& out) {
  try_create(now, out);
  pause_if_data_missing(now, out);
  if (run_) {
    run_->stop_rules.on_tick(now, out);
    if (rounds()) run_->round_contributor->on_tick(now, out);
    run_->termination.on_tick(fetcher_.is_fetching(TransferKind::kSnapshot), now, out);
    // A finished run is never abandoned.
    if (run_->phase == Phase::kDone) bootstrap_.clear_target_run();
    send_bootstrap_messages(now, out);
    run_->anti_entropy.send_nacks(now, out);
    if (local_.is_training && !rounds()) run_->feeder.request_acks(now, out);
  }
  request_missing_state(now, out);
  if (now >= next_cleanup_at_) {
    next_cleanup_at_ = now + timeouts().heartbeat_interval();
    donor_.drop_idle_snapshots(now);
    if (run_) {
      run_->anti_entropy.collect_garbage(/*should_keep_deltas=*/donor_.has_readers(now), now);
      run_->feeder.close_passed_epochs(now);
    }
  }
  const Instant next_heartbeat = send_heartbeats_if_due(now, out);
  const bool is_busy = phase() >= Phase::kStopped ? phase() != Phase::kDone : local_.is_training;
  const auto tick = timeouts().tick_interval();
  const Instant soon =
      now + (is_busy ? tick : std::max<std::chrono::nanoseconds>(tick, milliseconds(100)));
  // Without a run, only a message can cause progress, and a message schedules its own tick.
  const bool can_sleep = !run_ && !local_.has_heartbeat_changes && bootstrap_.is_idle();
  local_.next_deadline = std::min(can_sleep ? next_heartbeat : std::min(next_heartbeat, soon),
                                  fetcher_.next_deadline(now));
  if (!run_) return;
  local_.wake_at(run_->replica.next_repair_deadline());
  if (rounds() && run_->round_contributor->deadline() > now)
    local_.wake_at(run_->round_contributor->deadline());
}

}  // namespace hogwild::sgd
