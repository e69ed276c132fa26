#include "sgd/cluster/run.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/cluster/end/departure.hpp"

namespace hogwild::sgd {
namespace {

/// The empty value to which accessors refer while this member is in no run.
template <typename T>
const T kNone{};

/// Returns the seconds until SGD reaches its limit on time or on updates, whichever comes first, at
/// `cluster_rate` updates per second. Returns kUnknown if neither can be estimated.
double estimate_remaining_sgd_s(const RunContext& run, double elapsed_s, double cluster_rate) {
  double remaining_s = kUnknown;
  const double max_time_s = run.spec().settings.max_time_s;
  if (max_time_s > 0) remaining_s = std::max(0.0, max_time_s - elapsed_s);

  const double max_updates = run.spec().max_updates();
  if (max_updates > 0 && cluster_rate > 0) {
    const double updates_left =
        max_updates - static_cast<double>(run.updates() - run.repeated_updates());
    // fmin() ignores kUnknown, which is NaN.
    remaining_s = std::fmin(remaining_s, std::max(0.0, updates_left) / cluster_rate);
  }
  return remaining_s;
}

}  // namespace

Bytes SharedSnapshot::encode() const { return encode_snapshot(*spec, state, *sums); }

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
  if (is_training()) assert(!run_->replica().is_frozen());
  if (phase() >= Phase::kConfirmed) {
    assert(run_->replica().is_frozen() && run_->matches(final_record().value()));
  }
}

// ── Accessors ──

const std::vector<HistoryPoint>& Run::history() const {
  return run_ ? run_->evaluator().history() : kNone<std::vector<HistoryPoint>>;
}

const Confirmation& Run::confirmation() const {
  return run_ ? run_->termination.confirmation() : kNone<Confirmation>;
}

std::optional<Outcome> Run::outcome() const {
  if (phase() != Phase::kDone) return std::nullopt;
  return judge_record();
}

Outcome Run::judge_record() const {
  const FinalRecord& record = final_record().value();
  return derive_outcome(run_->spec(), record.result, {record.stop.reason, record.rows_missing()});
}

const Solution* Run::solution() const {
  return phase() >= Phase::kConfirmed ? final_record()->result.solution.get() : nullptr;
}

RunStatus Run::status(Instant now) const {
  RunStatus status{.waiting_since = local_.waits().since()};
  status.has_background_work = (is_training() && !stalls_.is_paused()) || input_jobs_ > 0 ||
                               reduce_server_.is_computing() ||
                               (run_ && run_->evaluator().is_busy());
  if (!run_) return status;

  const bool is_sync = rounds() != nullptr;
  status.lacks_coordinator =
      is_sync && phase() <= Phase::kStopped && rounds()->lacks_coordinator(now);
  if (!status.lacks_coordinator) {
    status.coordinator = is_sync ? rounds()->coordinator() : coordinator();
  }

  status.lacks_memory = lacks_memory(local_, *run_);
  status.rate_limit = run_->feeder.rate_limit();
  status.elapsed_s = run_->clock().elapsed_s(now);
  status.rows_missing = run_->rows_missing();
  status.is_progressing = phase() == Phase::kTraining && !status.lacks_coordinator;
  if (!status.is_progressing) return status;

  status.local_rate = run_->feeder.is_stalled(now) ? 0 : run_->feeder.rate();
  status.cluster_rate = status.local_rate;
  for (const auto& [id, peer] : peers().in_run()) {
    status.cluster_rate += peers().find_current_rate(id, now);
  }
  status.remaining_s = estimate_remaining_sgd_s(*run_, status.elapsed_s, status.cluster_rate);
  return status;
}

// ── Copies ──

std::optional<ModelState> Run::try_copy_model() {
  assert(joined());
  ModelState model;
  if (phase() >= Phase::kConfirmed) {
    model.solution = final_record()->result.solution;
    model.terms = final_record()->result.terms;
  }
  if (model.solution) return model;

  // Without a result of the exact finish, the weights follow from the sums of SGD.
  model.sums = run_->try_copy_sums();
  if (!model.sums) return std::nullopt;
  return model;
}

/// Returns the parts of the run that checkpoints and the snapshots for other members have in
/// common, or nothing while the sums are still being copied.
std::optional<SharedSnapshot> Run::try_copy_run(Instant now) {
  auto sums = run_->try_copy_sums();
  if (!sums) return std::nullopt;

  SharedSnapshot copy{run_->shared_spec(), {}, std::move(sums)};
  copy.state.elapsed_s = run_->clock().elapsed_s(now);
  copy.state.replica = run_->replica().snapshot_without_sums();
  copy.state.history = history();
  copy.state.stop = stop_order();
  copy.state.finish = run_->finish().saved();
  copy.state.members = run_->attendance().others();
  run_->commits().save(copy.state);
  return copy;
}

std::optional<SharedSnapshot> Run::try_copy_checkpoint(Instant now) {
  assert(joined());
  auto copy = try_copy_run(now);
  if (!copy) return std::nullopt;

  // A checkpoint with the final record (the run's result) is never trained further. So add the
  // record only if the run was complete, or failed in a way that resuming cannot repair. Resuming
  // can make up for an interruption, missing rows or a skipped step.
  if (phase() >= Phase::kConfirmed) {
    const std::optional<Shortfall> shortfall = judge_record().shortfall;
    if (!shortfall || shortfall == Shortfall::kDiverged || shortfall == Shortfall::kOverflowed) {
      copy->state.final_record = final_record();
    }
  }

  // Likewise, leave out a stop order after which a restart should go on training.
  if (stop_order() && (stop_order()->reason == StopReason::kInterrupted ||
                       stop_order()->reason == StopReason::kDataMissing)) {
    copy->state.stop.reset();
  }

  // The progress of the solver that follows SGD matters only between the stop and the result.
  const bool will_resume_finish = copy->state.stop && !copy->state.final_record;
  if (!will_resume_finish) copy->state.finish.reset();
  return copy;
}

// ── Members ──

// Takes a new member list from SWIM, and reacts to the members that have departed or joined.
void Run::set_members(const std::vector<MemberView>& members, Instant now, RunOutbox& out) {
  if (has_left()) return;

  const Peers::Changes change = local_.peers().set_members(members, now);
  for (const auto& [id, peer] : change.departed) {
    transfers_.drop_reader(id);
    bootstrap_.on_member_departed(id, peer);
    warn_if_shard_lost(id, peer, out);
  }

  // A member with --join must not start a run alone, and meeting any peer normally lifts that ban.
  // But a new job from its own command line may be overruled by the job of a seed (a node that
  // --join names). Such a member waits until the caller has met a seed and calls allow_start().
  const bool must_wait_for_seed = options().states_job() && !bootstrap_.will_resume();
  if (!peers().empty() && !must_wait_for_seed) bootstrap_.allow_start(now);

  // If this member is in a run, tell its list of participants and its (a)synchronous training mode.
  if (run_) {
    run_->attendance().drop_departed(peers());
    run_->training_mode->on_members_changed(now);
  }

  // Greet new members at once. That heartbeat may be lost, so keep the period short for a while.
  if (!change.joined.empty()) {
    send_heartbeat_to(change.joined, now, out);
    heartbeats_.reset_idle_period(now);
  }
  on_input(now);  // Schedules a tick, which acts on these changes.
}

/// Warns if the departed member `id`, described by `peer`, has left its shard without a reader
/// during training.
void Run::warn_if_shard_lost(PeerId id, const Peer& peer, RunOutbox& out) const {
  if (phase() != Phase::kTraining || !lifecycle().is_staying()) return;
  const std::optional<ShardKey>& shard = peer.heartbeat.shard;
  if (!shard || !peers().is_in_run(peer)) return;

  if (std::ranges::count(run_->find_missing_shards(), *shard) > 0) {
    out.warn("shard_lost", {{"name", id}, {"rows", shard->rows}});
  }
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
  return has_overflowed_ ? Instant::max() : run_->training_mode->drive(workers, link, now, out);
}

void Run::on_workers_stopped(WorkerChannel& workers, Instant now, RunOutbox& out) {
  assert(is_training());
  check_workers(workers, now, out);
  if (lifecycle().state() == Lifecycle::State::kTraining) local_.lifecycle().stop_workers(now, out);
  if (!has_overflowed_) run_->training_mode->publish_rest(workers.pending, now, out);
  local_.lifecycle().on_workers_stopped(now);

  // The workers may have been stopped so that this member can switch to another run.
  std::optional<PreparedRun> next = std::exchange(next_run_, std::nullopt);
  if (next) {
    on_run_prepared(std::move(*next), SnapshotSource::kDonor, now, out);
  }
}

void Run::on_evaluated(const EvaluationReport& report, Instant now, RunOutbox& out) {
  auto outcome = run_ ? run_->evaluator().complete(report) : std::nullopt;
  if (!outcome) return;

  on_input(now);
  if (outcome->kind == EvaluationKind::kPeriodic) {
    run_->stop_rules.on_evaluated(std::move(*outcome), now, out);
  } else {
    run_->termination.on_evaluated(report, std::move(*outcome), now, out);
  }
}

void Run::start_reduction(std::uint64_t evaluation, ReduceRequest request, Instant now) {
  if (run_->evaluator().is_busy_with(evaluation)) {
    run_->final_reductions.start(std::move(request), now);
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
/// type, or does not decode. The handlers of deltas and round messages decode
/// and reject by themselves.
bool Run::dispatch_datagram(PeerId from, std::span<const std::byte> payload, Instant now,
                            RunOutbox& out) {
  if (payload.empty()) return false;

  switch (static_cast<MessageType>(payload.front())) {
    case MessageType::kDelta:
      on_delta(payload, now, out);
      return true;
    case MessageType::kHeartbeat: {
      const auto heartbeat = decode<Heartbeat>(payload);
      if (heartbeat) on_heartbeat(from, *heartbeat, now, out);
      return heartbeat.has_value();
    }
    case MessageType::kNack: {
      const auto nack = decode<Nack>(payload);
      if (nack && run_) run_->anti_entropy.on_nack(from, *nack, now, out);
      return nack.has_value();
    }
    case MessageType::kAck: {
      const auto ack = decode<Ack>(payload);
      if (ack && run_) run_->anti_entropy.on_ack(from, *ack, now, out);
      return ack.has_value();
    }
    case MessageType::kRound:
      if (run_ && peers().contains(from)) {
        run_->training_mode->on_round_message(from, payload, now, out);
      }
      return true;
  }
  return false;
}

/// Receives a broadcast or retransmitted delta. The replica adds it to the sums at once in an
/// asynchronous run, and keeps it for a commit in a synchronous run.
void Run::on_delta(std::span<const std::byte> payload, Instant now, RunOutbox& out) {
  if (!run_) return;  // A snapshot or a retransmission will deliver the delta later.

  const auto origin = run_->replica().apply(payload, now);
  if (!origin) {
    local_.peers().record_rejection(origin.error());
    return;
  }

  const bool is_new = *origin != 0;
  if (is_new) run_->training_mode->on_delta(*origin, now, out);
}

// ── Stopping and leaving ──

void Run::request_stop(std::string note, Instant now, RunOutbox& out) {
  assert(joined());
  on_input(now);
  if (stop_order()) {
    run_->final_reductions.cancel(now);
    return;
  }

  const bool has_all_shards = run_->find_missing_shards().empty();
  if (run_->find_wait_for_partitions()) give_up_on_rows();
  run_->stop_rules.request_stop(has_all_shards ? StopReason::kRequested : StopReason::kDataMissing,
                                now, out, std::move(note));
}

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

  const DepartureOutcome outcome = decide_departure(local_, *run_, run_->commits(), now);
  if (outcome == DepartureOutcome::kPending) return;

  // Members that leave together wait for each other's acknowledgements, so send a last heartbeat.
  send_heartbeat_to(
      peers().filter_in_run([](const Peer& peer) { return peer.heartbeat.is_leaving; }), now, out);

  const bool has_model = run_->updates() > 0 && !has_overflowed_;
  if (outcome == DepartureOutcome::kLastOut && has_model) {
    run_->termination.end_alone(now, out);
  } else {
    local_.lifecycle().complete_leave();
  }
}

}  // namespace hogwild::sgd
