#include "sgd/cluster/active_run.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/cluster/member/heartbeat_sender.hpp"
#include "sgd/cluster/state/evaluation.hpp"
#include "sgd/cluster/train/async_mode.hpp"
#include "sgd/cluster/train/sync_mode.hpp"

namespace hogwild::sgd {
namespace {

/// The number of history rows that each heartbeat carries.
constexpr std::size_t kRecentRowsPerHeartbeat = 4;

/// Returns the seconds until SGD reaches its limit on time or on updates, whichever comes first, at
/// `cluster_rate` updates per second. Returns kUnknown if neither can be estimated.
double estimate_remaining_sgd_s(const RunState& run, double active_s, double cluster_rate) {
  double remaining_s = kUnknown;
  const double max_time_s = run.spec().settings.max_time_s;
  if (max_time_s > 0) remaining_s = std::max(0.0, max_time_s - active_s);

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

std::unique_ptr<CommitPolicy> make_commit_policy(const LocalMember& local, RunState& state,
                                                 const Coverage& coverage, Rounds* rounds) {
  if (rounds != nullptr) return std::make_unique<RoundCommits>(local, state, *rounds);
  return std::make_unique<ImmediateCommits>(local.peers(), state.replica(), coverage);
}

ActiveRun::ActiveRun(LocalMember& local, StallDetector& stalls, ReduceCollector& collector,
                     PreparedRun& run, SnapshotSource source, Instant now)
    : local_(local),
      stalls_(stalls),
      state_(run, source, local.options(), now),
      rounds_(make_rounds(local, state_, now)),
      commits_(make_commit_policy(local, state_, coverage_, rounds_.get())),
      feeder_(local, state_, coverage_, *commits_,
              /*is_late_joiner=*/source == SnapshotSource::kDonor &&
                  !std::ranges::binary_search(state_.spec().initial_members, local.id())),
      final_reductions_(local, state_, coverage_, election_, collector) {
  if (rounds_) {
    mode_ = std::make_unique<SyncMode>(local, state_, coverage_, election_, feeder_, stop_rules_,
                                       anti_entropy_, *rounds_);
  } else {
    mode_ =
        std::make_unique<AsyncMode>(local, state_, coverage_, stop_rules_, feeder_, anti_entropy_);
  }
}

void ActiveRun::start(const StateSnapshot& snapshot, SnapshotSource source, Instant now,
                      RunOutbox& out) {
  local_.participants().enter_run(snapshot.members, source, state_.job_key(), local_.peers());
  // A checkpoint lists its writer last.
  if (source == SnapshotSource::kCheckpoint && !snapshot.members.empty() &&
      snapshot.members.back().has_withdrawn_confirmation) {
    lifecycle_.note_withdrawn_confirmation();
  }

  mode_->start(snapshot, source, now, out);
  adopt_termination(snapshot, now, out);

  if (coverage_.awaits_download() && !lifecycle_.final_record()) {
    out.events.push_back(command::ObtainRows{});
  }
  on_rows_changed(now, out);
}

/// Adopts the stop order, the saved pass and the final record of `state`, as far as it has them.
void ActiveRun::adopt_termination(const StateSnapshot& state, Instant now, RunOutbox& out) {
  if (state.stop) lifecycle_.adopt_stop(*state.stop, now, out);
  state_.refinement().save(state.refinement);
  if (state.final_record) termination_.adopt(*state.final_record, now, out);
}

// ── Inputs ──

void ActiveRun::on_rows_changed(Instant now, RunOutbox& out) {
  if (!lifecycle_.is_staying() || !local_.options().is_trainer) return;

  // Downloaded rows need no command, because they arrive encoded.
  const bool reads_own_rows = local_.will_train() || state_.spec().is_read_in_parts();
  if (reads_own_rows && !coverage_.has_encoded_rows() && !local_.awaits_data()) {
    if (auto segments = feeder_.take_segments_to_parse(now); !segments.empty()) {
      local_.request_data(command::ReadSegments{std::move(segments)}, out);
    } else {
      local_.request_data(command::EncodeRows{}, out);
    }
  }

  if (lifecycle_.state() == Lifecycle::State::kFollowing && coverage_.can_train()) {
    feeder_.start(now);
    lifecycle_.start_workers(now, out);
  }
}

void ActiveRun::on_members_changed(const Peers::Changes& changes, Instant now, RunOutbox& out) {
  const bool needs_shards = lifecycle_.phase() == Phase::kTraining && lifecycle_.is_staying();
  for (const auto& [id, peer] : changes.departed) {
    const std::optional<ShardKey>& shard = peer.heartbeat.shard;
    if (!needs_shards || !shard || !local_.peers().is_in_run(peer)) continue;
    if (std::ranges::count(coverage_.find_missing_shards(), *shard) > 0) {
      out.warn("shard_lost", {{"name", id}, {"rows", shard->rows}});
    }
  }

  mode_->on_members_changed(now);
}

void ActiveRun::on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out) {
  if (heartbeat.running) anti_entropy_.on_heartbeat(from, *heartbeat.running, now, out);
  reports_.on_heartbeat(from, heartbeat, now, out);  // This also adopts a stop order.
}

void ActiveRun::warn_of_other_job(PeerId from, const Heartbeat& heartbeat, RunOutbox& out) {
  constexpr std::size_t kMaxReportedRuns = 16;
  if (heartbeat.phase < Phase::kTraining || heartbeat.job_key == state_.job_key()) return;
  if (ignored_runs_.size() >= kMaxReportedRuns) return;

  const bool is_new = ignored_runs_.insert(heartbeat.run).second;
  if (is_new) {
    out.warn("run_ignored",
             {{"run", hex(heartbeat.run)},
              {"node", from},
              {"reason", "that run uses different data or settings; both runs continue"},
              {"hint", "give each job its own --cluster"}});
  }
}

void ActiveRun::on_delta(std::span<const std::byte> payload, Instant now, RunOutbox& out) {
  const auto origin = state_.replica().apply(payload, now);
  if (!origin) {
    local_.peers().record_rejection(origin.error());
    return;
  }

  const bool is_new = *origin != 0;
  if (is_new) mode_->on_delta(*origin, now, out);
}

void ActiveRun::catch_up(Snapshot& snapshot, PeerId from, Instant now, RunOutbox& out) {
  if (snapshot.spec.id != state_.spec().id || lifecycle_.phase() >= Phase::kConfirmed) {
    return;
  }
  if (!anti_entropy_.try_install(snapshot.state, from, now, out)) return;

  adopt_termination(snapshot.state, now, out);
  termination_.confirm_if_equal(now, out);
}

void ActiveRun::on_evaluated(const EvaluationReport& report, Instant now, RunOutbox& out) {
  auto outcome = state_.evaluator().complete(report);
  if (!outcome) return;

  local_.ticks().wake_at(now);
  if (outcome->kind == EvaluationKind::kPeriodic) {
    stop_rules_.on_evaluated(std::move(*outcome), now, out);
  } else {
    termination_.on_evaluated(report, std::move(*outcome), now, out);
  }
}

void ActiveRun::request_stop(std::string note, Instant now, RunOutbox& out) {
  local_.ticks().wake_at(now);
  if (lifecycle_.stop_order()) {
    final_reductions_.cancel(now);
    return;
  }

  const bool has_all_shards = coverage_.find_missing_shards().empty();
  if (coverage_.find_wait_for_partitions()) final_reductions_.stop_waiting();
  stop_rules_.request_stop(has_all_shards ? StopReason::kRequested : StopReason::kDataMissing, now,
                           out, std::move(note));
}

// ── Timers ──

std::optional<Wait> ActiveRun::tick(bool is_fetching, bool is_sending_rows, Instant now,
                                    RunOutbox& out) {
  if (!lifecycle_.final_record() && are_rows_unavailable(now)) {
    state_.clock().discount_pause(now - stalls_.last_tick_at(), now);
  }

  straggler_rule_.on_tick(mode_->is_waiting_for_others(), is_sending_rows, now, out);

  // An evaluation may outlast the state in which it began.
  continue_evaluation(local_, state_, now, out);
  if (lifecycle_.final_record()) final_reductions_.abandon(out);

  switch (lifecycle_.state()) {
    case Lifecycle::State::kFollowing:
    case Lifecycle::State::kTraining:
    case Lifecycle::State::kDraining:  // These states differ only in Run::drive_workers().
      state_.clock().hold_until_training(now);
      stop_rules_.on_tick(now, out);
      mode_->on_tick(now, out);
      return find_training_wait(now);

    case Lifecycle::State::kStopped:
      state_.clock().note_stopped(lifecycle_.state_since());
      mode_->on_tick(now, out);  // Rounds must still commit the last deltas.
      if (!lifecycle_.final_record()) return termination_.await_record(now, out);
      return termination_.await_final_state(is_fetching, now, out);

    case Lifecycle::State::kConfirmed:
      return termination_.await_confirmations(now, out);

    case Lifecycle::State::kDone:
      return local_.options().keeps_serving ? std::nullopt : termination_.find_wait_to_exit(now);

    case Lifecycle::State::kWaiting:
    case Lifecycle::State::kJoining:
      break;  // A member never returns to these states; see Run::check_invariants().
  }
  std::unreachable();
}

/// Returns true if the run cannot make progress because some rows have no responsive reader.
bool ActiveRun::are_rows_unavailable(Instant now) const {
  // A silent owner of divided rows is probably dead. But if SWIM has still not declared it dead
  // after kStallDelay, it is only behind a broken link.
  const auto is_silent_owner = [&](const Peer& peer) {
    return state_.spec().settings.divides_rows() && peer.heartbeat.has_train() &&
           !local_.peers().is_fresh(peer, now) && now - peer.last_heartbeat_at < kStallDelay;
  };
  return coverage_.find_wait_for_partitions() || local_.peers().any_in_run(is_silent_owner);
}

/// Returns what holds up the training, if anything: a partition without a reader, the download of
/// the rows, the election of a coordinator, or the other trainers.
std::optional<Wait> ActiveRun::find_training_wait(Instant now) {
  std::optional<Wait> wait = coverage_.find_wait_for_partitions();
  stalls_.note_training(state_.updates(), /*is_paused=*/wait.has_value(), now);
  if (wait) return wait;

  const auto has_train = [](const Peer& peer) { return peer.heartbeat.has_train(); };
  if (rows_.has_download(DataSplit::kTrain) && !coverage_.has_encoded_rows()) {
    return local_.peers().wait_for_transfer("the rows of the run",
                                            local_.peers().filter_in_run(has_train));
  }

  if (rounds_ != nullptr && rounds_->lacks_coordinator(now)) {
    return Wait{Wait::Reason::kPeers, "the members of the run", /*ends_by_itself=*/true};
  }
  if (feeder_.rate_limit()) return std::nullopt;  // Updates may be arbitrarily rare.
  return stalls_.find_wait_for_updates(state_.clock().entered_at(), now);
}

void ActiveRun::collect_garbage(bool should_keep_deltas, Instant now) {
  anti_entropy_.collect_garbage(should_keep_deltas, now);
  feeder_.close_passed_epochs(now);
}

// ── Copies ──

std::optional<ModelState> ActiveRun::try_copy_model() {
  ModelState model;
  if (lifecycle_.phase() >= Phase::kConfirmed) {
    model.solution = lifecycle_.final_record()->result.solution;
    model.terms = lifecycle_.final_record()->result.terms;
  }
  if (model.solution) return model;

  // Without a result of the refinement, the weights follow from the sums of SGD.
  model.sums = state_.try_copy_sums();
  if (!model.sums) return std::nullopt;
  return model;
}

/// Returns the parts of the run that checkpoints and the snapshots for other members have in
/// common, or nothing while the sums are still being copied.
std::optional<SharedSnapshot> ActiveRun::try_copy_run(Instant now) {
  auto sums = state_.try_copy_sums();
  if (!sums) return std::nullopt;

  SharedSnapshot copy{state_.shared_spec(), {}, std::move(sums)};
  copy.state.elapsed_s = state_.clock().elapsed_s(now);
  copy.state.paused_s = state_.clock().paused_s();
  copy.state.replica = state_.replica().snapshot_without_sums();
  copy.state.history = state_.evaluator().history();
  copy.state.stop = lifecycle_.stop_order();
  copy.state.refinement = state_.refinement().saved();
  copy.state.members = local_.participants().list_all();
  copy.state.members.back().has_withdrawn_confirmation = lifecycle_.has_withdrawn_confirmation();
  commits_->save(copy.state);
  return copy;
}

std::optional<SharedSnapshot> ActiveRun::try_copy_checkpoint(Instant now) {
  auto copy = try_copy_run(now);
  if (!copy) return std::nullopt;

  // A checkpoint with the final record (the run's result) is never trained further. So add the
  // record only if the run was complete, or failed in a way that resuming cannot repair. Resuming
  // can make up for an interruption, missing rows or updates, or a skipped step.
  if (lifecycle_.phase() >= Phase::kConfirmed) {
    const std::optional<Shortfall> shortfall = outcome().shortfall;
    if (!shortfall || shortfall == Shortfall::kDiverged || shortfall == Shortfall::kOverflowed) {
      copy->state.final_record = lifecycle_.final_record();
    }
    if (shortfall == Shortfall::kUpdatesMissing) copy->state.stop.reset();
  }

  // Likewise, leave out a stop order after which a restart should go on training.
  const std::optional<StopOrder>& stop = lifecycle_.stop_order();
  if (stop &&
      (stop->reason == StopReason::kInterrupted || stop->reason == StopReason::kDataMissing)) {
    copy->state.stop.reset();
  }

  // The progress of the solver that follows SGD matters only between the stop and the result.
  const bool will_resume_refinement = copy->state.stop && !copy->state.final_record;
  if (!will_resume_refinement) copy->state.refinement.reset();
  return copy;
}

std::optional<SharedSnapshot> ActiveRun::try_copy_snapshot(Instant now) {
  auto copy = try_copy_run(now);
  if (!copy) return std::nullopt;

  copy->state.final_record = lifecycle_.final_record();
  return copy;
}

// ── Heartbeats ──

void ActiveRun::fill_heartbeat(Heartbeat& heartbeat, Instant now) const {
  heartbeat.run = state_.spec().id;
  heartbeat.job_key = state_.job_key();
  heartbeat.reading_key = state_.spec().job.reading_key;
  if (local_.will_train() && !coverage_.has_encoded_rows()) heartbeat.rows = RowState::kEncoding;
  if (coverage_.is_on_standby()) heartbeat.rows = RowState::kStandby;
  heartbeat.has_test = coverage_.can_evaluate();
  heartbeat.has_coordinator_task = state_.evaluator().is_busy() ||
                                   (lifecycle_.stop_order() && lifecycle_.phase() != Phase::kDone);
  heartbeat.running = build_running_section(now);
  if (lifecycle_.stop_order()) heartbeat.ending = build_ending_section();
}

RunningSection ActiveRun::build_running_section(Instant now) const {
  const Replica& replica = state_.replica();
  const SpeedMonitor& speed = straggler_rule_.speed();
  const std::vector<HistoryPoint>& history = state_.evaluator().history();
  const auto recent_rows =
      std::span(history).last(std::min(history.size(), kRecentRowsPerHeartbeat));
  return {.origin = replica.self(),
          .has_workers = lifecycle_.has_workers(),
          .lacks_memory = lacks_memory(local_, state_),
          .is_slow = election_.is_slow(),
          .is_stalled = feeder_.is_stalled(now),
          .awaits_download = coverage_.awaits_download(),
          .is_idle = speed.is_idle(),
          .has_withdrawn_confirmation = lifecycle_.has_withdrawn_confirmation(),
          .updates = state_.updates(),
          .last_seq = replica.last_seq(),
          .rate = static_cast<std::uint64_t>(feeder_.rate()),
          .speed = speed.report(),
          .rate_limit = feeder_.rate_limit(),
          .first_epoch = feeder_.first_epoch(),
          .sweep = feeder_.sweep_number(),
          .applied_hash = replica.applied_hash(),
          .digest = replica.digest(),
          .history_size = history.size(),
          .recent_rows = {recent_rows.begin(), recent_rows.end()}};
}

EndingSection ActiveRun::build_ending_section() const {
  return {.stop = *lifecycle_.stop_order(),
          .is_barrier_complete = termination_.is_barrier_complete(),
          .is_refinement_cancelled = final_reductions_.is_cancelled(),
          .has_reached_goal = lifecycle_.phase() >= Phase::kConfirmed &&
                              has_reached_goal(state_.spec(), lifecycle_.final_record()->run_end()),
          .may_differ = termination_.confirmation().may_differ,
          .refinement_pass = state_.refinement().last_pass(),
          .saved_pass = state_.refinement().saved_pass(),
          .led_pass = final_reductions_.led_pass(),
          .confirmed_members = termination_.confirmation().confirmed,
          .final_record_id = lifecycle_.final_record() ? lifecycle_.final_record()->id() : 0};
}

std::chrono::nanoseconds ActiveRun::heartbeat_period(Instant now) const {
  // Heartbeats are faster at both ends of a run, where members wait for each other.
  std::chrono::nanoseconds period = local_.timeouts().heartbeat_interval();
  if (is_ending()) {
    period = local_.timeouts().fast_heartbeat_interval(kEndingHeartbeatInterval);
  } else if (lifecycle_.phase() == Phase::kTraining &&
             now - state_.clock().entered_at() < kWarmUpTime) {
    period = local_.timeouts().fast_heartbeat_interval(kWarmUpHeartbeatInterval);
  }
  const auto longest_for_coordinator = coordinator_period(local_.timeouts());
  if (period <= longest_for_coordinator) return period;

  // Overload has stretched the period. A member takes over after one timeout per member ahead of it
  // in the order of succession, so the k-th member must be heard every k coordinator periods.
  return std::min(period, (election_.ranking().members_ahead() + 1) * longest_for_coordinator);
}

bool ActiveRun::is_ending() const {
  // The refinement does not count. It may take long, and needs the CPU more than fast heartbeats.
  const bool is_at_barrier = lifecycle_.phase() == Phase::kStopped &&
                             state_.refinement().last_pass() == 0 && !state_.refinement().saved();
  return is_at_barrier || lifecycle_.phase() == Phase::kConfirmed || !lifecycle_.is_staying();
}

// ── Status ──

RunStatus ActiveRun::status(Instant now) const {
  RunStatus status;
  status.has_background_work =
      (lifecycle_.has_workers() && !stalls_.is_paused()) || state_.evaluator().is_busy();

  const bool is_sync = rounds_ != nullptr;
  status.lacks_coordinator =
      is_sync && lifecycle_.phase() <= Phase::kStopped && rounds_->lacks_coordinator(now);
  if (!status.lacks_coordinator) {
    status.coordinator = is_sync ? rounds_->coordinator() : election_.ranking().coordinator();
  }

  status.lacks_memory = lacks_memory(local_, state_);
  status.is_on_standby = coverage_.is_on_standby();
  status.rate_limit = feeder_.rate_limit();
  status.elapsed_s = state_.clock().elapsed_s(now);
  status.rows_missing = coverage_.rows_missing();
  status.is_progressing = lifecycle_.phase() == Phase::kTraining && !status.lacks_coordinator;
  if (!status.is_progressing) return status;

  status.local_rate = feeder_.is_stalled(now) ? 0 : feeder_.rate();
  status.cluster_rate = status.local_rate;
  for (const auto& [id, peer] : local_.peers().in_run()) {
    status.cluster_rate += local_.peers().find_current_rate(id, now);
  }
  status.remaining_s =
      estimate_remaining_sgd_s(state_, state_.clock().active_s(now), status.cluster_rate);
  return status;
}

Outcome ActiveRun::outcome() const {
  const FinalRecord& record = lifecycle_.final_record().value();
  return derive_outcome(state_.spec(), record.result, record.run_end());
}

void ActiveRun::check_invariants() const {
  if (lifecycle_.has_workers()) assert(!state_.replica().is_frozen());
  if (lifecycle_.phase() >= Phase::kConfirmed) {
    assert(state_.replica().is_frozen() && state_.matches(lifecycle_.final_record().value()));
  }
}

}  // namespace hogwild::sgd
