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

/// Returns the approximate size of the first snapshot that is built from `plan`.
std::size_t estimate_snapshot_bytes(const RunPlan& plan) {
  constexpr std::size_t kBytesPerCell = 12;
  std::size_t cells = plan.data->initial ? plan.data->initial->model.weight.size() : 0;
  for (const auto& summary : plan.summaries) {
    cells +=
        summary->columns.features.size() * std::max<std::size_t>(1, summary->labels.classes.size());
  }
  return kBytesPerCell * cells;
}

}  // namespace

Run::ActiveRun::ActiveRun(LocalMember& local, ReduceCollector& collector, PreparedRun& run,
                          SnapshotSource source, Instant now)
    : RunContext(local, run, source, now),
      feeder(*this, /*is_late_joiner=*/source == SnapshotSource::kDonor &&
                        !std::ranges::binary_search(spec().initial_members, local.id())),
      final_reductions(*this, collector) {
  if (spec().settings.is_sync()) {
    training_mode = std::make_unique<SyncMode>(*this, feeder, stop_rules, anti_entropy, now);
  } else {
    training_mode = std::make_unique<AsyncMode>(*this, feeder, anti_entropy);
  }
  set_mode(*training_mode);
}

// ── Data ──

void Run::on_data_loaded(LocalData data, Instant now, RunOutbox& out) {
  local_.set_data(std::move(data));
  local_.ticks().announce_change(now);
  if (const auto valid = bootstrap_.validate_checkpoint(); !valid) {
    return refuse("cannot resume the checkpoint in --state: " + valid.error(), now, out);
  }
  request_rows(out);
  start_workers_if_ready(now, out);
}

void Run::request_rows(RunOutbox& out) {
  if (local_.awaits_data() || !options().is_trainer || !lifecycle().is_staying()) return;
  if (!run_ || run_->has_encoded_rows()) return;
  // Downloaded rows arrive encoded.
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

void Run::refuse(std::string reason, Instant now, RunOutbox& out) {
  if (!lifecycle().is_staying()) return;
  out.events.push_back(command::LeaveRefused{std::move(reason)});
  leave(now, out);
}

// A dead process sends no heartbeats, so a restarted node is never refused for its predecessor.
void Run::check_shard(PeerId from, const Peer& peer, Instant now, RunOutbox& out) {
  const Heartbeat& heartbeat = peer.heartbeat;
  const bool is_in_other_run = heartbeat.phase >= Phase::kConfirmed ||
                               (run_ && heartbeat.run != 0 && !peers().is_in_run(peer));
  if (!heartbeat.shard || !local_.data() || heartbeat.shard != local_.data()->shard ||
      heartbeat.is_leaving || is_in_other_run || stop_order()) {
    return;
  }
  // The shard stays with the member that trains on it, or else with the member whose command line
  // has the most say in the job. Start times decide only between equals.
  const auto rank_claim = [](bool has_run, bool states_job, bool has_seeds) {
    return std::array{has_run, has_run || states_job, has_run || !has_seeds};
  };
  const auto own = rank_claim(run_ != nullptr, options().states_job(), options().must_meet_peer);
  const auto other = rank_claim(heartbeat.phase >= Phase::kTraining, heartbeat.job.is_stated,
                                heartbeat.waiting && heartbeat.waiting->has_seeds);
  if (own > other || (own == other && !local_.is_younger_than(from, peer))) return;
  refuse("the node " + peer.name + " has the same shard, so its rows would count twice", now, out);
}

// ── Choosing a run ──

void Run::set_checkpoint(Snapshot checkpoint) {
  bootstrap_.set_checkpoint(std::move(checkpoint));
  local_.ticks().note_change();
}

void Run::consider_run(PeerId from, const Peer& peer, Instant now, RunOutbox& out) {
  constexpr std::size_t kMaxReportedRuns = 16;
  const Heartbeat& heartbeat = peer.heartbeat;
  if (run_ && heartbeat.phase >= Phase::kTraining && heartbeat.job_key != run_->job_key() &&
      run_->ignored_runs.size() < kMaxReportedRuns &&
      run_->ignored_runs.insert(heartbeat.run).second) {
    out.warn("run_ignored", {{"run", hex(heartbeat.run)},
                             {"node", from},
                             {"reason", "that run has other data or settings; both runs continue"},
                             {"hint", "give each job its own --cluster"}});
  }
  if (input_jobs_ > 0 || next_run_ || !lifecycle().is_staying() ||
      !bootstrap_.should_join(peer, joined(), now)) {
    return;
  }
  local_.lifecycle().aim_at(heartbeat.run, now);
  fetcher_.wait_until(now + kSnapshotRequestDelay);
}

void Run::resume_checkpoint(Instant now, RunOutbox& out) {
  Snapshot checkpoint = bootstrap_.take_checkpoint();
  local_.lifecycle().aim_at(checkpoint.spec.id, now);
  const std::size_t bytes = std::span(checkpoint.state.replica.sums.sums).size_bytes();
  auto job = [prepare = make_preparer(SnapshotSource::kCheckpoint),
              snapshot = std::move(checkpoint)]() mutable { return prepare(std::move(snapshot)); };
  start_input_job(bytes, std::move(job), now, out);
}

void Run::create_run(const RunPlan& plan, Instant now, RunOutbox& out) {
  local_.lifecycle().aim_at(plan.id, now);
  auto job = [this, prepare = make_preparer(SnapshotSource::kNewRun), plan]() -> JobCompletion {
    auto snapshot = build_first_snapshot(plan);
    if (snapshot) return prepare(std::move(*snapshot));
    return [this, reason = snapshot.error(), unfit = find_unfit_shards(plan)](Instant failed_at,
                                                                              RunOutbox& outbox) {
      if (unfit.empty()) return refuse(reason, failed_at, outbox);
      bootstrap_.reject_shards(unfit);
      local_.lifecycle().drop_target(failed_at);
    };
  };
  start_input_job(estimate_snapshot_bytes(plan), std::move(job), now, out);
}

// ── Entering ──

std::function<JobCompletion(Snapshot)> Run::make_preparer(SnapshotSource source) {
  return [this, source, origin = OriginId(local_.generate_id()),
          log_bytes = options().delta_log_bytes](Snapshot snapshot) -> JobCompletion {
    return [this, source, run = prepare_run(std::move(snapshot), origin, log_bytes)](
               Instant now, RunOutbox& out) mutable {
      on_run_prepared(std::move(run), source, now, out);
    };
  };
}

void Run::on_run_prepared(PreparedRun run, SnapshotSource source, Instant now, RunOutbox& out) {
  const RunId id = run.spec->id;
  if (id != lifecycle().target_run()) return;  // This member has left, or its own run has ended.
  if (source == SnapshotSource::kDonor) {
    auto valid = bootstrap_.validate_run(*run.spec, run.state);
    if (valid) valid = validate_downloaded_rows(local_, run.encoding_key);
    if (!valid) {  // A member without a run is refused once it has tried all runs.
      bootstrap_.reject_run(id, std::move(valid.error()));
      return local_.lifecycle().drop_target(now);
    }
  }
  if (!is_training()) return enter_run(std::move(run), source, now, out);
  next_run_ = std::move(run);
  if (lifecycle().state() == Lifecycle::State::kTraining) local_.lifecycle().stop_workers(now, out);
}

void Run::enter_run(PreparedRun run, SnapshotSource source, Instant now, RunOutbox& out) {
  StateSnapshot& state = run.state;
  local_.peers().enter_run(run.spec->id, run.spec->initial_members);
  bootstrap_.on_run_entered();
  fetcher_.cancel();
  donors_.clear();
  local_.lifecycle().enter_run(source, now, out);
  run_ = std::make_unique<ActiveRun>(local_, reduce_collector_, run, source, now);
  reduce_server_.enter_run(*run_);
  for (const auto& [id, peer] : peers().in_run()) run_->attendance().note_member(id, peer);
  run_->attendance().drop_departed(peers());
  run_->mode().start(state, source, now, out);
  adopt_termination(state, now, out);
  if (run_->awaits_download() && !final_record()) out.events.push_back(command::ObtainRows{});
  request_rows(out);
  start_workers_if_ready(now, out);
}

void Run::adopt_termination(const StateSnapshot& state, Instant now, RunOutbox& out) {
  if (state.stop) local_.lifecycle().adopt_stop(*state.stop, now, out);
  run_->finish().save(state.finish);
  if (state.final_record) run_->termination.adopt(*state.final_record, now, out);
}

}  // namespace hogwild::sgd
