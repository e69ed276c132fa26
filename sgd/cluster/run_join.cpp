// How Run enters a run. There is one way in: from a snapshot, which this member builds for a new
// run, reads from its checkpoint, or fetches from a donor.
//
//     Snapshot ──prepare_run(), in a RunJob──► on_run_prepared() ──► enter_run()
#include <algorithm>
#include <array>
#include <utility>

#include "sgd/cluster/run.hpp"
#include "sgd/cluster/start/compatibility.hpp"
#include "sgd/cluster/train/async_mode.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the rough size of the first snapshot of `plan`, which has features × classes cells. The
/// estimate only decides whether the snapshot is built on another thread.
std::size_t estimate_snapshot_bytes(const RunPlan& plan) {
  constexpr std::size_t kBytesPerCell = 12;
  std::size_t cells = plan.data->initial ? plan.data->initial->model.weight.size() : 0;
  for (const auto& summary : plan.summaries) {
    cells +=
        summary->columns.features.size() * std::max<std::size_t>(1, summary->labels.classes.size());
  }
  return kBytesPerCell * cells;
}

/// Returns the strength of a member's claim to a shard that another member has too. A member in a
/// run beats all others. Next counts whether it states the job, and then whether it has no --join.
std::array<bool, 3> rank_shard_claim(bool has_run, bool states_job, bool has_seeds) {
  if (has_run) return {true, true, true};
  return {false, states_job, !has_seeds};
}

}  // namespace

Run::ActiveRun::ActiveRun(LocalMember& local, ReduceCollector& collector, PreparedRun& run,
                          SnapshotSource source, Instant now)
    : RunContext(local, run, source, now),
      feeder(local, *this, *this, commits(),
             /*is_late_joiner=*/source == SnapshotSource::kDonor &&
                 !std::ranges::binary_search(spec().initial_members, local.id())),
      final_reductions(local, *this, *this, election(), collector) {
  if (spec().settings.is_sync()) {
    training_mode = std::make_unique<SyncMode>(local, *this, *this, election(), feeder, stop_rules,
                                               anti_entropy, *rounds());
  } else {
    training_mode =
        std::make_unique<AsyncMode>(local, *this, *this, stop_rules, feeder, anti_entropy);
  }
}

// ── Data ──

void Run::on_data_loaded(LocalData data, Instant now, RunOutbox& out) {
  local_.set_data(std::move(data));
  local_.ticks().announce_change(now);

  if (const auto valid = bootstrap_.validate_checkpoint(); !valid) {
    refuse("cannot resume the checkpoint in --state: " + valid.error(), now, out);
    return;
  }

  request_rows(out);
  start_workers_if_ready(now, out);
}

/// Asks the caller to encode the local rows in the run's feature order, if they still need that.
void Run::request_rows(RunOutbox& out) {
  if (local_.awaits_data() || !options().is_trainer || !lifecycle().is_staying()) return;
  if (!run_ || run_->has_encoded_rows()) return;

  // A member that downloads its rows needs no command, because they arrive encoded.
  if (run_->will_train() || run_->spec().is_read_in_parts()) {
    local_.request_data(command::EncodeRows{}, out);
  }
}

void Run::start_workers_if_ready(Instant now, RunOutbox& out) {
  if (lifecycle().state() != Lifecycle::State::kFollowing || !lifecycle().is_staying() ||
      !run_->can_train()) {
    return;
  }
  run_->feeder.start(now);
  local_.lifecycle().start_workers(now, out);
}

// ── Conflicts ──

/// Makes this member leave, because its options or data conflict with the cluster's job.
void Run::refuse(std::string reason, Instant now, RunOutbox& out) {
  if (!lifecycle().is_staying()) return;
  out.events.push_back(command::LeaveRefused{std::move(reason)});
  leave(now, out);
}

/// Makes this member leave if `peer` has the same shard and a stronger claim to it. A dead process
/// sends no heartbeats, so a restarted node is never refused because of its predecessor.
void Run::check_shard(PeerId from, const Peer& peer, Instant now, RunOutbox& out) {
  const Heartbeat& heartbeat = peer.heartbeat;
  const bool has_same_shard =
      heartbeat.shard && local_.data() && heartbeat.shard == local_.data()->shard;
  const bool is_in_other_run = heartbeat.phase >= Phase::kConfirmed ||
                               (run_ && heartbeat.run != 0 && !peers().is_in_run(peer));
  if (!has_same_shard || heartbeat.is_leaving || is_in_other_run || stop_order()) return;

  const auto own_claim = rank_shard_claim(/*has_run=*/run_ != nullptr, options().states_job(),
                                          options().must_meet_peer);
  const auto peer_claim =
      rank_shard_claim(/*has_run=*/heartbeat.phase >= Phase::kTraining, heartbeat.job.is_stated,
                       heartbeat.waiting && heartbeat.waiting->has_seeds);
  if (own_claim > peer_claim) return;
  if (own_claim == peer_claim && !local_.is_younger_than(from, peer)) return;

  refuse("the node " + peer.name + " has the same shard, so its rows would count twice", now, out);
}

// ── Choosing a run ──

void Run::set_checkpoint(Snapshot checkpoint) {
  bootstrap_.set_checkpoint(std::move(checkpoint));
  local_.ticks().note_change();
}

/// Warns, once per run, that the member `from` is in a `run` of another job.
void Run::warn_of_foreign_run(PeerId from, RunId run, RunOutbox& out) {
  constexpr std::size_t kMaxReportedRuns = 16;
  if (run_->ignored_runs.size() >= kMaxReportedRuns) return;

  const bool is_new = run_->ignored_runs.insert(run).second;
  if (is_new) {
    out.warn("run_ignored", {{"run", hex(run)},
                             {"node", from},
                             {"reason", "that run has other data or settings; both runs continue"},
                             {"hint", "give each job its own --cluster"}});
  }
}

/// Decides whether to join the run that `peer` announces, which is not this member's run. If so, a
/// later tick fetches its snapshot.
void Run::consider_run(PeerId from, const Peer& peer, Instant now, RunOutbox& out) {
  const Heartbeat& heartbeat = peer.heartbeat;
  const bool has_other_job =
      run_ && heartbeat.phase >= Phase::kTraining && heartbeat.job_key != run_->job_key();
  if (has_other_job) warn_of_foreign_run(from, heartbeat.run, out);

  const bool is_busy = input_jobs_ > 0 || next_run_;
  if (is_busy || !lifecycle().is_staying()) return;
  if (!bootstrap_.should_join(peer, joined(), now)) return;

  local_.lifecycle().aim_at(heartbeat.run, now);
  transfers_.wait_until(now + kSnapshotRequestDelay);
}

/// Starts the job that prepares the run of the checkpoint, and then enters it.
void Run::resume_checkpoint(Instant now, RunOutbox& out) {
  Snapshot checkpoint = bootstrap_.take_checkpoint();
  local_.lifecycle().aim_at(checkpoint.spec.id, now);

  const std::size_t bytes = std::span(checkpoint.state.replica.sums.sums).size_bytes();
  auto job = [prepare = make_preparer(SnapshotSource::kCheckpoint),
              snapshot = std::move(checkpoint)]() mutable { return prepare(std::move(snapshot)); };
  start_input_job(bytes, std::move(job), now, out);
}

/// Starts the job that builds the first snapshot of `plan`, and then enters the new run.
void Run::create_run(const RunPlan& plan, Instant now, RunOutbox& out) {
  local_.lifecycle().aim_at(plan.id, now);

  auto job = [this, prepare = make_preparer(SnapshotSource::kNewRun), plan]() -> JobCompletion {
    auto snapshot = build_first_snapshot(plan);
    if (snapshot) return prepare(std::move(*snapshot));
    return [this, reason = snapshot.error(), unfit = find_unfit_shards(plan)](Instant failed_at,
                                                                              RunOutbox& outbox) {
      on_creation_failed(reason, unfit, failed_at, outbox);
    };
  };
  start_input_job(estimate_snapshot_bytes(plan), std::move(job), now, out);
}

/// Handles a plan from which no run could be built. If other members' `unfit_shards` are the cause,
/// this member waits for better shards. Otherwise it leaves.
void Run::on_creation_failed(const std::string& reason, const std::vector<ShardKey>& unfit_shards,
                             Instant now, RunOutbox& out) {
  if (unfit_shards.empty()) {
    refuse(reason, now, out);
  } else {
    bootstrap_.reject_shards(unfit_shards);
    local_.lifecycle().drop_target(now);
  }
}

// ── Entering ──

std::function<JobCompletion(Snapshot)> Run::make_preparer(SnapshotSource source) {
  // The outer function may run on another thread, so it gets copies of all that it reads. The inner
  // function runs on the network thread.
  return [this, source, origin = OriginId(local_.generate_id()),
          log_bytes = options().delta_log_bytes](Snapshot snapshot) -> JobCompletion {
    return [this, source, run = prepare_run(std::move(snapshot), origin, log_bytes)](
               Instant now, RunOutbox& out) mutable {
      on_run_prepared(std::move(run), source, now, out);
    };
  };
}

/// Enters the prepared `run`, if this member still wants it and fits into it.
void Run::on_run_prepared(PreparedRun run, SnapshotSource source, Instant now, RunOutbox& out) {
  const RunId id = run.spec->id;
  if (id != lifecycle().target_run()) return;  // This member has left, or its own run has ended.

  const bool is_from_other_member = source == SnapshotSource::kDonor;
  if (is_from_other_member) {
    auto valid = bootstrap_.validate_run(*run.spec, run.state);
    if (valid) valid = validate_downloaded_rows(local_, run.encoding_key);
    if (!valid) {  // A member without a run is refused once it has tried all runs.
      bootstrap_.reject_run(id, std::move(valid.error()));
      local_.lifecycle().drop_target(now);
      return;
    }
  }

  if (!is_training()) {
    enter_run(std::move(run), source, now, out);
    return;
  }

  // The workers still train in the old run. on_workers_stopped() continues from here.
  next_run_ = std::move(run);
  if (lifecycle().state() == Lifecycle::State::kTraining) local_.lifecycle().stop_workers(now, out);
}

/// Makes `run` the run of this member, in place of any earlier run.
/// REQUIRES: no workers are running.
void Run::enter_run(PreparedRun run, SnapshotSource source, Instant now, RunOutbox& out) {
  StateSnapshot& state = run.state;
  local_.peers().enter_run(run.spec->id, run.spec->initial_members);

  // Drop the checkpoint and the transfers from before this run.
  bootstrap_.on_run_entered();
  transfers_.enter_run(run.spec->id);

  local_.lifecycle().enter_run(source, now, out);
  run_ = std::make_unique<ActiveRun>(local_, reduce_collector_, run, source, now);
  reduce_server_.enter_run(*run_, *run_);

  // Take over what the heartbeats and the snapshot say about the members, the rounds and the end.
  for (const auto& [id, peer] : peers().in_run()) run_->attendance().note_member(id, peer);
  run_->attendance().drop_departed(peers());
  run_->training_mode->start(state, source, now, out);
  adopt_termination(state, now, out);

  // Get the rows ready, or start training if they are.
  if (run_->awaits_download() && !final_record()) out.events.push_back(command::ObtainRows{});
  request_rows(out);
  start_workers_if_ready(now, out);
}

/// Adopts the stop order, the saved pass and the final record of `state`, as far as it has them.
void Run::adopt_termination(const StateSnapshot& state, Instant now, RunOutbox& out) {
  if (state.stop) local_.lifecycle().adopt_stop(*state.stop, now, out);
  run_->finish().save(state.finish);
  if (state.final_record) run_->termination.adopt(*state.final_record, now, out);
}

}  // namespace hogwild::sgd
