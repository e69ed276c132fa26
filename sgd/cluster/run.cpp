#include "sgd/cluster/run.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/cluster/end/departure.hpp"

namespace hogwild::sgd {
namespace {

template <typename T>
const T kNone{};

}  // namespace

Bytes SharedSnapshot::encode() const { return encode_snapshot(*spec, state, *sums); }

Run::Run(RunOptions options, PeerId self, std::uint64_t start_time, std::uint64_t seed, Instant now)
    : local_(std::move(options), self, start_time, seed, now),
      last_tick_at_(now),
      next_cleanup_at_(now) {}

void Run::start_input_job(std::size_t bytes, RunJob job, Instant now, RunOutbox& out) {
  if (bytes <= local_.options().max_inline_bytes) return job()(now, out);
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
  if (phase() >= Phase::kConfirmed) assert(run_->replica().is_frozen() && run_->has_final_state());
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
  return derive_outcome(run_->spec(), record.result, {record.stop.reason, record.missing_rows()});
}

const Solution* Run::solution() const {
  return phase() >= Phase::kConfirmed ? final_record()->result.solution.get() : nullptr;
}

RunStatus Run::status(Instant now) const {
  RunStatus status{.waiting_since = local_.waits().since()};
  status.has_background_work = (is_training() && !is_paused_) || input_jobs_ > 0 ||
                               reduce_server_.is_computing() || (run_ && run_->is_evaluating());
  if (!run_) return status;
  status.lacks_coordinator =
      rounds() && phase() <= Phase::kStopped && rounds()->lacks_coordinator(now);
  if (!status.lacks_coordinator) {
    status.coordinator = rounds() ? rounds()->coordinator() : coordinator();
  }
  status.rate_limit = run_->feeder.rate_limit();
  status.elapsed_s = run_->elapsed_s(now);
  status.rows_missing = run_->rows_missing();
  status.is_progressing = phase() == Phase::kTraining && !status.lacks_coordinator;
  if (!status.is_progressing) return status;

  status.cluster_rate = status.local_rate = run_->feeder.rate();
  for (const auto& [id, peer] : peers().in_run()) {
    if (peer.heartbeat.phase == Phase::kTraining) {
      status.cluster_rate += static_cast<double>(peer.heartbeat.running->rate);
    }
  }
  if (const double limit = spec()->settings.max_time_s; limit > 0) {
    status.remaining_s = std::max(0.0, limit - status.elapsed_s);
  }
  if (const double limit = spec()->max_updates(); limit > 0 && status.cluster_rate > 0) {
    const double updates = limit - static_cast<double>(run_->updates() - run_->repeated_updates());
    status.remaining_s =
        std::fmin(status.remaining_s, std::max(0.0, updates) / status.cluster_rate);
  }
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
  if (!model.solution) model.sums = run_->try_copy_sums();
  return model.solution || model.sums ? std::optional(std::move(model)) : std::nullopt;
}

// Leaves out the parts in which checkpoints and the snapshots for other members differ.
std::optional<SharedSnapshot> Run::try_copy_run(Instant now) {
  auto sums = run_->try_copy_sums();
  if (!sums) return std::nullopt;
  SharedSnapshot copy{run_->shared_spec(), {}, std::move(sums)};
  copy.state.elapsed_s = run_->elapsed_s(now);
  copy.state.replica = run_->replica().snapshot_without_sums();
  copy.state.history = history();
  copy.state.stop = stop_order();
  copy.state.finish = run_->finish().saved();
  copy.state.members = run_->attendance().others();
  run_->mode().save(copy.state);
  return copy;
}

std::optional<SharedSnapshot> Run::try_copy_checkpoint(Instant now) {
  assert(joined());
  auto copy = try_copy_run(now);
  if (!copy) return std::nullopt;
  // A restart makes up for an interruption, missing rows or a skipped step. Any other end is final.
  if (phase() >= Phase::kConfirmed) {
    const std::optional<Shortfall> shortfall = judge_record().shortfall;
    if (!shortfall || shortfall == Shortfall::kDiverged || shortfall == Shortfall::kOverflowed) {
      copy->state.final_record = final_record();
    }
  }
  if (stop_order() && (stop_order()->reason == StopReason::kInterrupted ||
                       stop_order()->reason == StopReason::kDataMissing)) {
    copy->state.stop.reset();  // A restart continues the run.
  }
  if (!copy->state.stop || copy->state.final_record) copy->state.finish.reset();
  return copy;
}

// ── Members ──

void Run::set_members(const std::vector<MemberView>& members, Instant now, RunOutbox& out) {
  if (has_left()) return;
  const Peers::Changes change = local_.peers().set_members(members, now);
  for (const auto& [id, peer] : change.departed) {
    for (auto& [kind, donor] : donors_) donor.drop(id);
    bootstrap_.on_member_departed(id, peer);
    const std::optional<ShardKey>& shard = peer.heartbeat.shard;
    if (phase() == Phase::kTraining && lifecycle().is_staying() && shard &&
        peers().is_in_run(peer) && std::ranges::count(run_->find_missing_shards(), *shard) > 0) {
      out.warn("shard_lost", {{"name", id}, {"rows", shard->rows}});
    }
  }
  // A stated job may have to yield to the job of a seed, so no other peer stands in for the seed.
  const bool may_yield = options().states_job() && !bootstrap_.will_resume();
  if (!peers().empty() && !may_yield) bootstrap_.allow_start(now);
  if (run_) {
    run_->attendance().drop_departed(peers());
    run_->mode().on_members_changed(now);
  }
  if (!change.joined.empty()) {
    send_heartbeat_to(change.joined, now, out);
    heartbeats_.last_change = now;  // that heartbeat may be lost, so keep the period short
  }
  on_input(now);
}

// ── Workers and evaluations ──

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
  if (!has_overflowed_) run_->mode().publish_rest(workers.pending, now, out);
  local_.lifecycle().on_workers_stopped(now);
  if (auto next = std::exchange(next_run_, std::nullopt)) {
    on_run_prepared(std::move(*next), SnapshotSource::kDonor, now, out);
  }
}

void Run::on_evaluated(const EvaluationReport& report, Instant now, RunOutbox& out) {
  auto outcome = run_ ? run_->evaluator().complete(report) : std::nullopt;
  if (!outcome) return;
  on_input(now);
  if (outcome->kind != EvaluationKind::kPeriodic) {
    return run_->termination.on_evaluated(report, std::move(*outcome), now, out);
  }
  run_->stop_rules.on_evaluated(std::move(*outcome), now, out);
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
  switch (payload.empty() ? MessageType{} : static_cast<MessageType>(payload.front())) {
    case MessageType::kDelta:
      return on_delta(payload, now, out);
    case MessageType::kHeartbeat:
      if (const auto heartbeat = decode<Heartbeat>(payload)) {
        return on_heartbeat(from, *heartbeat, now, out);
      }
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
      if (run_ && peers().contains(from)) run_->mode().on_round_message(from, payload, now, out);
      return;
  }
  local_.peers().record_rejection(Rejection::kBadMessage);
  out.events.push_back(notice::InvalidObject{from, "datagram"});
}

void Run::on_delta(std::span<const std::byte> payload, Instant now, RunOutbox& out) {
  if (!run_) return;  // a snapshot or a retransmission will deliver it later
  const auto origin = run_->replica().apply(payload, now);
  if (!origin) return local_.peers().record_rejection(origin.error());
  if (*origin != 0) run_->mode().on_delta(*origin, now, out);
}

// ── Stopping and leaving ──

void Run::request_stop(std::string note, Instant now, RunOutbox& out) {
  assert(joined());
  on_input(now);
  if (stop_order()) return run_->final_reductions.cancel(now);
  const bool has_all_shards = run_->find_missing_shards().empty();
  if (run_->find_wait_for_partitions()) give_up_on_rows();
  run_->request_stop(has_all_shards ? StopReason::kRequested : StopReason::kDataMissing, now, out,
                     std::move(note));
}

void Run::leave(Instant now, RunOutbox& out) {
  if (!lifecycle().is_staying()) return;
  local_.lifecycle().begin_leave(now, out);
}

void Run::complete_leave_if_due(Instant now, RunOutbox& out) {
  if (lifecycle().presence() != Lifecycle::Presence::kLeaving || is_training()) return;
  if (!run_ || phase() == Phase::kDone) return local_.lifecycle().complete_leave();
  const DepartureOutcome outcome = decide_departure(*run_, now);
  if (outcome == DepartureOutcome::kPending) return;
  // Members that leave together wait for each other's acknowledgements.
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
