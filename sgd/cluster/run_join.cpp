// How Run enters a run. There is one way in: from a snapshot, which this member builds for a new
// run, reads from its checkpoint, or fetches from a donor.
//
//     Snapshot ──prepare_run(), in a RunJob──► on_run_prepared() ──► enter_run()
#include <algorithm>
#include <array>
#include <utility>

#include "sgd/cluster/run.hpp"
#include "sgd/cluster/start/compatibility.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/model/initial_model.hpp"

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

/// Returns a member's priority for a shard that another member also has. A member that is in a run
/// has the highest priority. Otherwise, a member that defines the job is preferred, and then a
/// member without --join.
std::array<bool, 3> rank_shard_claim(bool has_run, bool defines_job, bool has_seeds) {
  if (has_run) return {true, true, true};
  return {false, defines_job, !has_seeds};
}

}  // namespace

// ── Data ──

void Run::on_data_loaded(LocalData data, Instant now, RunOutbox& out) {
  local_.set_data(std::move(data));
  local_.ticks().announce_step(now);

  if (const auto valid = bootstrap_.validate_checkpoint(); !valid) {
    refuse("cannot resume the checkpoint in --state: " + valid.error(), now, out);
    return;
  }

  if (run_) run_->on_rows_changed(now, out);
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
                               (run_ && heartbeat.run != 0 && !local_.peers().is_in_run(peer));
  if (!has_same_shard || heartbeat.is_leaving || is_in_other_run || stop_order()) return;

  const auto own_claim = rank_shard_claim(
      /*has_run=*/run_ != nullptr, local_.options().defines_job(), local_.options().must_meet_peer);
  const auto peer_claim =
      rank_shard_claim(/*has_run=*/heartbeat.phase >= Phase::kTraining, heartbeat.job.is_defined,
                       heartbeat.waiting && heartbeat.waiting->has_seeds);
  if (own_claim > peer_claim) return;
  if (own_claim == peer_claim && !local_.is_younger_than(from, peer)) return;

  refuse("the node " + peer.name + " has the same shard, so its rows would be counted twice", now,
         out);
}

// ── Choosing a run ──

/// Takes the next step towards entering a run. Returns what this member waits for, if anything.
std::optional<Wait> Run::tick_without_run(Instant now, RunOutbox& out) {
  if (lifecycle().state() == Lifecycle::State::kJoining) {
    const auto snapshot = find_fetch_target();
    if (!snapshot) return std::nullopt;  // A job is preparing the run.
    return local_.peers().wait_for_transfer("the state of the run", snapshot->donors);
  }
  if (input_jobs_ > 0) return std::nullopt;

  Bootstrap::Step step = bootstrap_.step(now, out);
  if (auto* wait = std::get_if<Wait>(&step)) return std::move(*wait);

  if (auto* refusal = std::get_if<Refusal>(&step)) {
    refuse(std::move(refusal->reason), now, out);
  } else if (const auto* plan = std::get_if<RunPlan>(&step)) {
    create_run(*plan, now, out);
  } else {
    resume_checkpoint(now, out);
  }
  return std::nullopt;
}

void Run::set_checkpoint(Snapshot checkpoint) {
  bootstrap_.set_checkpoint(std::move(checkpoint));
  local_.ticks().note_change();
}

/// Decides whether to join the run that `peer` announces, which is not this member's run. If so, a
/// later tick fetches its snapshot.
void Run::consider_run(PeerId from, const Peer& peer, Instant now, RunOutbox& out) {
  const Heartbeat& heartbeat = peer.heartbeat;
  if (run_) run_->warn_of_other_job(from, heartbeat, out);

  const bool is_busy = input_jobs_ > 0 || next_run_;
  if (is_busy || !lifecycle().is_staying()) return;
  if (!bootstrap_.should_join(peer, state(), now)) return;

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

/// Decodes a downloaded snapshot, and uses it to join the target run or to catch up in this run.
void Run::on_snapshot(FetchResult fetched, Instant now, RunOutbox& out) {
  const std::size_t bytes = fetched.bytes;
  const auto use = [this, bytes, from = fetched.from](Snapshot& snapshot, Instant at,
                                                      RunOutbox& later) {
    if (snapshot.spec.id == lifecycle().target_run()) {
      auto job = [prepare = make_preparer(SnapshotSource::kDonor),
                  run = std::move(snapshot)]() mutable { return prepare(std::move(run)); };
      start_input_job(bytes, std::move(job), at, later);
    } else if (run_) {
      run_->catch_up(snapshot, from, at, later);
    }
  };
  start_input_job(bytes, transfers_.make_snapshot_decoder(std::move(fetched), use), now, out);
}

std::function<JobCompletion(Snapshot)> Run::make_preparer(SnapshotSource source) {
  // The outer function may run on another thread, so it gets copies of all that it reads. The inner
  // function runs on the network thread.
  return [this, source, origin = OriginId(local_.generate_id()),
          log_bytes = local_.options().delta_log_bytes](Snapshot snapshot) -> JobCompletion {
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
  local_.peers().enter_run(run.spec->id, run.spec->initial_members);

  // Drop the checkpoint and the transfers from before this run.
  bootstrap_.on_run_entered();
  transfers_.enter_run(run.spec->id);

  local_.lifecycle().enter_run(source, now, out);
  run_ = std::make_unique<ActiveRun>(local_, stalls_, reduce_collector_, run, source, now);
  reduce_server_.enter_run(run_->state(), run_->coverage());
  run_->start(run.state, source, now, out);
}

}  // namespace hogwild::sgd
