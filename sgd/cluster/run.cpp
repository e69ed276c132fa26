#include "sgd/cluster/run.hpp"

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

#include "sgd/cluster/end/departure.hpp"

namespace hogwild::sgd {
namespace {

/// The empty value to which accessors refer while this member is in no run.
template <typename T>
const T kNone{};

RowState find_row_state(const LocalMember& local) {
  if (local.will_train()) return RowState::kReady;
  if (!local.options().brings_rows()) return RowState::kNone;
  return local.data() ? RowState::kEmpty : RowState::kLoading;
}

}  // namespace

Run::Run(RunOptions options, PeerId self, std::uint64_t start_time, std::uint64_t seed, Instant now)
    : local_(std::move(options), self, start_time, seed, now),
      stalls_(local_, now),
      next_cleanup_at_(now) {}

void Run::start_input_job(std::size_t bytes, RunJob job, Instant now, RunOutbox& out) {
  if (bytes <= local_.options().max_inline_bytes) {
    JobCompletion complete = job();
    complete(now, out);
    return;
  }

  ++input_jobs_;
  const auto on_done = [this](JobCompletion complete, Instant finished_at, RunOutbox& later) {
    --input_jobs_;
    if (!has_left()) complete(finished_at, later);
  };
  local_.start_job(make_job(std::move(job), on_done), out);
}

void Run::check_invariants() const {
  lifecycle().check_invariants();
  assert((run_ != nullptr) == (phase() >= Phase::kTraining));
  if (run_) run_->check_invariants();
}

// ── Accessors ──

const std::vector<HistoryPoint>& Run::history() const {
  return run_ ? run_->state().evaluator().history() : kNone<std::vector<HistoryPoint>>;
}

const Confirmation& Run::confirmation() const {
  return run_ ? run_->termination().confirmation() : kNone<Confirmation>;
}

std::optional<Outcome> Run::outcome() const {
  if (phase() != Phase::kDone) return std::nullopt;
  return run_->outcome();
}

const Solution* Run::solution() const {
  return phase() >= Phase::kConfirmed ? final_record()->result.solution.get() : nullptr;
}

// ── Status ──

RunStatus Run::status(Instant now) const {
  RunStatus status = run_ ? run_->status(now) : RunStatus();
  status.waiting_since = local_.waits().since();
  status.has_background_work |= input_jobs_ > 0 || reduce_server_.is_computing();
  status.rejections = local_.peers().rejections();
  status.snapshots = transfers_.counters();
  return status;
}

ReplicaStatus Run::replica_status() const {
  if (!run_) return {};
  const Replica& replica = run_->state().replica();
  const BlockCounts& blocks = replica.block_counts();
  return {.digest = replica.digest(),
          .updates = replica.sums().updates(),
          .published_seq = replica.last_seq(),
          .lag = run_->anti_entropy().replica_lag(),
          .log_bytes = replica.delta_log().bytes(),
          .counters = replica.counters(),
          .closed_epochs = blocks.closed_epochs(),
          .blocks_per_epoch = blocks.blocks_per_epoch(),
          .missed_blocks = blocks.missed_blocks(),
          .repeated_blocks = blocks.repeated_blocks()};
}

std::optional<PeerStatus> Run::peer_status(PeerId id, Instant now) const {
  const Peers& peers = local_.peers();
  const Peer* peer = peers.find(id);
  if (peer == nullptr) return std::nullopt;

  const Heartbeat& heartbeat = peer->heartbeat;
  PeerStatus status{.name = peer->name,
                    .has_run = heartbeat.run != 0,
                    .is_in_run = peers.is_in_run(*peer),
                    .has_rows = heartbeat.rows != RowState::kNone,
                    .is_overloaded = heartbeat.is_overloaded};
  if (!status.is_in_run) return status;

  // A member that hangs keeps its last heartbeat until it is declared dead.
  status.is_training = heartbeat.phase == Phase::kTraining && peers.is_fresh(*peer, now);
  status.is_on_standby = heartbeat.is_on_standby();
  status.writes_model = (heartbeat.has_train() || status.is_on_standby) &&
                        (!heartbeat.is_leaving || heartbeat.phase == Phase::kDone);
  if (heartbeat.running) status.rate = peers.find_current_rate(id, now);
  if (heartbeat.ending) status.refinement_pass = heartbeat.ending->refinement_pass;
  return status;
}

std::vector<PeerStatus> Run::list_peers(Instant now) const {
  std::vector<PeerStatus> list;
  for (const auto& [id, peer] : local_.peers()) list.push_back(*peer_status(id, now));
  return list;
}

// ── Timers ──

Instant Run::next_deadline() const {
  const Instant earliest =
      stalls_.last_tick_at() + kMinTickIntervalPerMember * std::ssize(local_.peers());
  return std::max(earliest, local_.ticks().deadline());
}

void Run::on_tick(Instant now, RunOutbox& out) {
  discount_freeze(now);
  local_.ticks().clear_deadline();
  stalls_.clear_pause();

  complete_leave_if_due(now, out);
  if (lifecycle().presence() == Lifecycle::Presence::kGone) {
    reduce_server_.drop_all();
    return;
  }

  // Make the transitions of the current state, or find out what it waits for.
  const bool is_fetching = input_jobs_ > 0 || transfers_.is_fetching_snapshot();
  const bool is_sending_rows = transfers_.donor(TransferKind::kTrain).has_readers() ||
                               transfers_.donor(TransferKind::kTest).has_readers();
  std::optional<Wait> wait =
      run_ ? run_->tick(is_fetching, is_sending_rows, now, out) : tick_without_run(now, out);
  stalls_.record_wait(std::move(wait), run_id(), now, out);
  if (stalls_.check_timeout(run_id(), now)) on_wait_timed_out(now, out);
  check_invariants();

  // Exchange missing deltas, sums, snapshots and rows with the other members.
  if (run_) run_->anti_entropy().send_nacks(now, out);
  reduce_server_.on_tick(now, out);
  fetch_missing_state(now, out);
  if (run_) run_->rows().on_tick(now, out);
  transfers_.serve(now, [&](TransferKind kind) { respond(kind, now, out); });

  if (now >= next_cleanup_at_) {
    next_cleanup_at_ = now + local_.timeouts().heartbeat_interval();
    const bool has_readers = transfers_.donor(TransferKind::kSnapshot).has_readers();
    if (run_) run_->collect_garbage(/*should_keep_deltas=*/has_readers || is_fetching, now);
  }

  // Heartbeats come last, so that they carry the changes of this tick.
  const Instant next_sweep = send_heartbeats_if_due(now, out);
  local_.ticks().wake_at(std::min(next_sweep, find_next_timer(now)));
}

/// Returns the time of the next tick if no input arrives, apart from the ticks for heartbeats.
Instant Run::find_next_timer(Instant now) const {
  // A member may wait for a run for months, so it then ticks only when its wait says so.
  if (phase() == Phase::kNoRun && wait() && !local_.ticks().has_change()) return wait()->until;

  const bool is_ending = run_ ? run_->is_ending() : !lifecycle().is_staying();
  const bool is_busy = is_training() || (is_ending && phase() != Phase::kDone);
  auto interval = local_.timeouts().tick_interval();
  if (!is_busy) interval = std::max<std::chrono::nanoseconds>(interval, kIdleTickInterval);
  return std::min<Instant>(now + interval,
                           run_ ? run_->state().replica().next_repair_deadline() : Instant::max());
}

/// If this process was frozen, keeps that time out of the round-trip times and --join-timeout. It
/// counts towards --max-time, as in `hogwild train`, unless the others have paused for its shard.
void Run::discount_freeze(Instant now) {
  const auto frozen_for = stalls_.detect_freeze(next_deadline(), run_id(), now);
  if (frozen_for && run_ && spec()->constants.shards.size() > 1) {
    run_->state().clock().discount_pause(*frozen_for, now);
  }
}

/// Gives up the current wait, which has shown no progress for --join-timeout.
void Run::on_wait_timed_out(Instant now, RunOutbox& out) {
  // If a shard is missing, a member with rows ends the run as incomplete. If it left instead, the
  // others would have to wait for its rows too.
  if (stalls_.is_paused() && run_->coverage().can_train()) {
    local_.waits().note_progress(now);
    give_up_on_rows();
    run_->stop_rules().request_stop(StopReason::kDataMissing, now, out);
    return;
  }

  out.events.push_back(command::LeaveTimedOut{
      "no progress within --join-timeout while waiting for " + wait()->text});
  leave(now, out);
}

// ── Members ──

// Takes a new member list from SWIM, and reacts to the members that have departed or joined.
void Run::set_members(const std::vector<MemberView>& members, Instant now, RunOutbox& out) {
  if (has_left()) return;

  const Peers::Changes change = local_.peers().set_members(members, now);
  local_.participants().on_members_changed(local_.peers(), change.joined);
  for (const auto& [id, peer] : change.departed) {
    transfers_.drop_reader(id);
    bootstrap_.on_member_departed(id, peer);
  }

  // A member with --join must not start a run alone. Normally, contact with any peer lifts that
  // restriction. However, a new job from its own command line may be overridden by the job of a
  // seed (a node listed in --join). Such a member therefore waits until the caller has contacted a
  // seed and calls allow_start().
  const bool must_wait_for_seed = local_.options().defines_job() && !bootstrap_.will_resume();
  if (!local_.peers().empty() && !must_wait_for_seed) bootstrap_.allow_start(now);

  if (run_) run_->on_members_changed(change, now, out);

  // Send new members a heartbeat immediately. It may be lost, so keep the period short for a while.
  if (!change.joined.empty()) {
    send_heartbeat_to(change.joined, now, out);
    heartbeats_.reset_idle_period(now);
  }
  on_input(now);  // Schedules a tick, which acts on these changes.
}

// ── Workers and evaluations ──

/// Makes this member leave the cluster if its workers have overflowed.
void Run::check_workers(const WorkerChannel& workers, Instant now, RunOutbox& out) {
  // Relaxed, because the flag guards no other data.
  if (has_overflowed_ || !workers.control.has_overflowed.load(std::memory_order_relaxed)) return;
  has_overflowed_ = true;
  out.events.push_back(command::LeaveOverflowed{});
  leave(now, out);
}

Instant Run::drive_workers(WorkerChannel& workers, const LinkState& link, Instant now,
                           RunOutbox& out) {
  assert(is_training());
  check_invariants();
  check_workers(workers, now, out);
  return has_overflowed_ ? Instant::max() : run_->mode().drive(workers, link, now, out);
}

void Run::on_workers_stopped(WorkerChannel& workers, Instant now, RunOutbox& out) {
  assert(is_training());
  check_workers(workers, now, out);
  if (lifecycle().state() == Lifecycle::State::kTraining) local_.lifecycle().stop_workers(now, out);
  if (!has_overflowed_) run_->mode().publish_rest(workers, now, out);
  local_.lifecycle().on_workers_stopped(now);

  // The workers may have been stopped so that this member can switch to another run.
  std::optional<PreparedRun> next = std::exchange(next_run_, std::nullopt);
  if (next) {
    on_run_prepared(std::move(*next), SnapshotSource::kDonor, now, out);
  }
}

void Run::on_evaluated(const EvaluationReport& report, Instant now, RunOutbox& out) {
  if (run_) run_->on_evaluated(report, now, out);
}

void Run::start_reduction(std::uint64_t evaluation, ReduceRequest request, Instant now) {
  if (run_->state().evaluator().is_busy_with(evaluation)) {
    run_->final_reductions().start(std::move(request), now);
  }
  on_input(now);
}

// ── Datagrams ──

void Run::on_datagram(PeerId from, std::span<const std::byte> payload, Instant now,
                      RunOutbox& out) {
  if (has_left()) return;

  const bool is_valid = dispatch_datagram(from, payload, now, out);
  if (!is_valid) {
    local_.peers().record_rejection(Rejection::kBadMessage);
    out.events.push_back(notice::InvalidObject{from, "datagram"});
  }
}

/// Passes `payload` to the handler that its first byte selects. Returns false if it has no known
/// type, or does not decode. The handlers of deltas and round messages decode and reject by
/// themselves.
bool Run::dispatch_datagram(PeerId from, std::span<const std::byte> payload, Instant now,
                            RunOutbox& out) {
  if (payload.empty()) return false;

  switch (static_cast<MessageType>(payload.front())) {
    case MessageType::kDelta:
      // Without a run, the delta is dropped. A snapshot or a retransmission will deliver it later.
      if (run_) run_->on_delta(payload, now, out);
      return true;
    case MessageType::kHeartbeat: {
      const auto heartbeat = decode<Heartbeat>(payload);
      if (heartbeat) on_heartbeat(from, *heartbeat, now, out);
      return heartbeat.has_value();
    }
    case MessageType::kNack: {
      const auto nack = decode<Nack>(payload);
      if (nack && run_) run_->anti_entropy().on_nack(from, *nack, now, out);
      return nack.has_value();
    }
    case MessageType::kAck: {
      const auto ack = decode<Ack>(payload);
      if (ack && run_) run_->anti_entropy().on_ack(from, *ack, now, out);
      return ack.has_value();
    }
    case MessageType::kRound:
      if (run_ && local_.peers().contains(from)) {
        run_->mode().on_round_message(from, payload, now, out);
      }
      return true;
  }
  return false;
}

// ── Heartbeats ──

/// Stores the `heartbeat` of the member `from`, and reacts to the changes that it shows.
void Run::on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out) {
  const Peer* peer = local_.peers().find(from);
  if (peer == nullptr) return;  // SWIM has not reported the sender yet. It will send again.
  discount_freeze(now);

  // Compare the heartbeat with the sender's previous heartbeat, before that is overwritten.
  const bool is_first = !peer->has_heartbeat;
  const bool begins_leave = heartbeat.is_leaving && !peer->heartbeat.is_leaving;
  // An origin is the id under which a member publishes its deltas.
  const bool is_another_origin = peer->heartbeat.origin() != heartbeat.origin();
  const bool has_news = is_first || heartbeat.job_key != peer->heartbeat.job_key ||
                        heartbeat.phase != peer->heartbeat.phase;
  // Schedule a tick: immediately if something changed, and otherwise later, so that one tick
  // handles many heartbeats.
  on_input(has_news ? now : now + kIdleTickInterval);

  // A new pass shows that the coordinator is working, so there is no need to take over.
  const bool has_new_pass = stalls_.note_heartbeat(*peer, heartbeat, run_id(), now);
  if (has_new_pass) run_->election().note_task_done(now);

  const bool is_newest = local_.peers().record_heartbeat(from, heartbeat, now);
  if (!is_newest) return;

  if (bootstrap_.has_rejected(heartbeat.run)) {
    local_.participants().drop(from, peer->name);
  } else {
    local_.participants().on_heartbeat(from, *peer);
  }
  if (is_another_origin && run_) run_->mode().on_members_changed(now);
  check_shard(from, *peer, now, out);
  // A new member and a leaving member both wait for an answer.
  if (is_first || begins_leave) send_heartbeat_to(std::array{from}, now, out);

  if (heartbeat.run == 0) return;
  if (heartbeat.run == run_id()) {
    run_->on_heartbeat(from, heartbeat, now, out);
  } else {
    consider_run(from, *peer, now, out);
  }
}

/// Returns the time between two regular sweeps in the current state.
std::chrono::nanoseconds Run::heartbeat_period(Instant now) const {
  if (run_) return run_->heartbeat_period(now);
  return bootstrap_.has_coordinator_task() ? coordinator_period(local_.timeouts())
                                           : heartbeats_.idle_period(now);
}

/// Sends a heartbeat to every peer if a sweep is due. Returns the time of the next sweep.
Instant Run::send_heartbeats_if_due(Instant now, RunOutbox& out) {
  const auto period = heartbeat_period(now);
  if (const Instant due = heartbeats_.next_sweep_at(period, now); now < due) return due;

  send_heartbeat_to(heartbeats_.begin_sweep(period, now), now, out);
  return now + heartbeat_period(now);
}

/// Describes this member's state in a heartbeat, and sends it to the live members `to`.
void Run::send_heartbeat_to(std::span<const PeerId> to, Instant now, RunOutbox& out) {
  check_invariants();
  Heartbeat heartbeat{.progress = local_.progress(),
                      .phase = phase(),
                      .rows = find_row_state(local_),
                      .shard = local_.data() ? local_.data()->shard : std::nullopt,
                      .is_summing = reduce_server_.is_computing(),
                      .is_overloaded = is_overloaded_,
                      .is_leaving = !lifecycle().is_staying()};
  if (run_) {
    run_->fill_heartbeat(heartbeat, now);
  } else {
    bootstrap_.fill_heartbeat(heartbeat);
  }
  heartbeats_.send(std::move(heartbeat), to, run_ ? &run_->state().replica() : nullptr, now, out);
}

// ── Transfers ──

// Accepts a TCP request for a download or for a sum over rows. Returns the stream for the response,
// which the ReduceServer or a Donor owns, or an empty pointer to refuse the request.
std::weak_ptr<RpcStream> Run::on_request(PeerId from, std::span<const std::byte> head,
                                         Instant now) {
  const auto request = decode<TransferRequest>(head);
  if (!request || has_left()) return {};
  on_input(now);

  // Any member may ask for the job. All other requests must name this member's run, or 0 before it.
  const auto [kind, run, offset] = *request;
  if (kind != TransferKind::kJob && run != run_id()) return {};

  // A row file already exists, so it is sent immediately. Other requests are answered on a later
  // tick.
  const auto rpc_stream = make_rpc_stream(local_, now);
  const bool is_row_file = kind >= TransferKind::kTrain;
  if (is_row_file) {
    const Body* file = run_ ? run_->rows().find_file(kind) : nullptr;
    if (file == nullptr) return {};
    rpc_stream->send(*file, offset);
  }

  if (kind == TransferKind::kReduction) {
    reduce_server_.accept(from, rpc_stream, now);
  } else {
    transfers_.donor(kind).add(from, rpc_stream);
  }
  return rpc_stream;
}

/// Responds to the members that have requested the job, a run report or a snapshot.
void Run::respond(TransferKind kind, Instant now, RunOutbox& out) {
  // A snapshot is useless if this member is about to switch runs, or is missing the final state.
  const bool is_outdated =
      lifecycle().target_run() != 0 || (final_record() && phase() < Phase::kConfirmed);

  if (kind == TransferKind::kJob) {
    transfers_.donor(kind).set_copy(encode(run_ ? spec()->job : local_.job()), now);
  } else if (!run_ || next_run_ || (is_outdated && !is_report(kind))) {
    transfers_.donor(kind).set_copy({}, now);  // An empty copy refuses the requests.
  } else if (is_report(kind)) {
    transfers_.send(kind, run_->reports().make_encoder(kind), now, out);
  } else if (auto copy = run_->try_copy_snapshot(now)) {
    auto encoder = [snapshot = std::move(*copy)] { return snapshot.encode(); };
    transfers_.send(kind, {std::move(encoder), count_model_bytes(*spec())}, now, out);
  } else {
    local_.ticks().wake_at(now);  // The next tick copies another slice.
  }
}

/// Returns the most urgent object to fetch. Apart from data sets, only one is fetched at a time.
///
/// The donors of an object are the members from which it can be downloaded.
std::optional<FetchTarget> Run::find_fetch_target() const {
  const bool is_busy_with_previous_object = input_jobs_ > 0 || next_run_;
  if (is_busy_with_previous_object) return std::nullopt;

  // A joining member needs the snapshot of its target run. If it gives up a result for that run,
  // the snapshot must have a result too.
  if (const RunId target = lifecycle().target_run(); target != 0) {
    const Phase min_phase = phase() == Phase::kConfirmed ? Phase::kConfirmed : Phase::kTraining;
    auto donors = local_.peers().filter([&](const Peer& peer) {
      return peer.heartbeat.run == target && peer.heartbeat.phase >= min_phase;
    });
    return FetchTarget{{TransferKind::kSnapshot, target}, std::move(donors), /*is_for_all=*/true};
  }

  // A member without a run may need the job, to read its rows.
  if (auto donors = bootstrap_.list_job_donors(stalls_.last_tick_at()); !donors.empty()) {
    return FetchTarget{{TransferKind::kJob, 0}, std::move(donors)};
  }
  if (!run_) return std::nullopt;

  // A member that has fallen behind needs a snapshot of its own run.
  const RunId run = run_->state().spec().id;
  if (auto donors = run_->anti_entropy().donors(); !donors.empty()) {
    return FetchTarget{{TransferKind::kSnapshot, run}, std::move(donors)};
  }

  return run_->reports().find_target();
}

/// Advances the download of the most urgent object, and handles the object once it is complete.
void Run::fetch_missing_state(Instant now, RunOutbox& out) {
  const auto target = find_fetch_target();
  auto fetched = transfers_.fetch(target, now, out);
  if (!fetched) return;

  const TransferKind kind = target->request.kind;
  if (kind == TransferKind::kSnapshot) {
    on_snapshot(std::move(*fetched), now, out);
  } else if (is_report(kind)) {
    // Even a short report takes O(model) time: its model must be hashed, or its zeros restored.
    const auto bytes = std::max<std::size_t>(fetched->bytes, count_model_bytes(*spec()));
    // `run_` outlives the decoder, because no other run is entered during an input job.
    start_input_job(bytes, run_->reports().make_decoder(kind, std::move(*fetched)), now, out);
  } else if (auto job = transfers_.decode_job(std::move(*fetched), now)) {
    local_.load_rows(std::move(*job), out);
  }
}

// ── Leaving ──

void Run::leave(Instant now, RunOutbox& out) {
  if (!lifecycle().is_staying()) return;
  local_.lifecycle().begin_leave(now, out);
}

/// Completes the leave of this member once its workers have stopped and the others no longer need
/// it. If no other member stays, it ends the run alone instead, so that the model is not lost.
void Run::complete_leave_if_due(Instant now, RunOutbox& out) {
  if (lifecycle().presence() != Lifecycle::Presence::kLeaving || is_training()) return;
  if (!run_ || phase() == Phase::kDone) {
    local_.lifecycle().complete_leave();
    return;
  }

  const DepartureOutcome outcome = decide_departure(local_, run_->state(), run_->commits(), now);
  if (outcome == DepartureOutcome::kPending) return;

  // Members that leave together wait for each other's acknowledgements, so send a last heartbeat.
  send_heartbeat_to(
      local_.peers().filter_in_run([](const Peer& peer) { return peer.heartbeat.is_leaving; }), now,
      out);

  const bool has_model = run_->state().updates() > 0 && !has_overflowed_;
  if (outcome == DepartureOutcome::kLastOut && has_model) {
    run_->termination().end_alone(now, out);
  } else {
    local_.lifecycle().complete_leave();
  }
}

}  // namespace hogwild::sgd
