// The tick of Run: the function of each state, the work that all states share, and the limit on all
// waits (member/wait.hpp).

#include <algorithm>
#include <chrono>
#include <utility>

#include "sgd/cluster/run.hpp"

namespace hogwild::sgd {

Instant Run::next_deadline() const {
  const Instant earliest = last_tick_at_ + kMinTickIntervalPerMember * std::ssize(peers());
  return std::max(earliest, local_.ticks().deadline());
}

void Run::on_tick(Instant now, RunOutbox& out) {
  notice_stall(now);
  local_.ticks().clear_deadline();
  is_paused_ = false;  // find_training_wait() sets it again if rows are still missing.

  complete_leave_if_due(now, out);
  if (lifecycle().presence() == Lifecycle::Presence::kGone) {
    reduce_server_.drop_all();
    return;
  }

  // Make the transitions of the current state, or find out what it waits for.
  if (run_) maintain_run(now, out);
  set_wait(tick_state(now, out), now, out);
  check_invariants();

  // Exchange missing deltas, sums, snapshots and rows with the other members.
  if (run_) run_->anti_entropy.send_nacks(now, out);
  reduce_server_.on_tick(now, out);
  fetch_missing_state(now, out);
  if (run_) run_->rows.on_tick(now, out);
  serve_readers(now, out);
  if (now >= next_cleanup_at_) collect_garbage(now);

  // Heartbeats come last, so that they carry the changes of this tick.
  const Instant next_sweep = send_heartbeats_if_due(now, out);
  local_.ticks().wake_at(std::min(next_sweep, find_next_timer(now)));
}

// ── The states ──

/// Runs the tick of the current state. Like each of these ticks, it returns what this member waits
/// for, if anything.
std::optional<Wait> Run::tick_state(Instant now, RunOutbox& out) {
  switch (lifecycle().state()) {
    case Lifecycle::State::kWaiting:
      return tick_waiting(now, out);
    case Lifecycle::State::kJoining:
      return tick_joining();
    case Lifecycle::State::kFollowing:
    case Lifecycle::State::kTraining:
    case Lifecycle::State::kDraining:  // These differ only in drive_workers().
      return tick_training(now, out);
    case Lifecycle::State::kStopped:
      return tick_stopped(now, out);
    case Lifecycle::State::kConfirmed:
      return run_->termination.await_confirmations(now, out);
    case Lifecycle::State::kDone:
      return tick_done(now);
  }
  std::unreachable();
}

/// Carries out the next step towards a run that Bootstrap has chosen.
std::optional<Wait> Run::tick_waiting(Instant now, RunOutbox& out) {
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

std::optional<Wait> Run::tick_joining() const {
  const auto snapshot = find_fetch_target();
  if (!snapshot) return std::nullopt;  // A job is preparing the run.
  return peers().wait_for_transfer("the state of the run", snapshot->donors);
}

std::optional<Wait> Run::tick_training(Instant now, RunOutbox& out) {
  run_->clock().hold_until_training(now);
  run_->stop_rules.on_tick(now, out);
  run_->training_mode->on_tick(now, out);
  return find_training_wait(now);
}

std::optional<Wait> Run::tick_stopped(Instant now, RunOutbox& out) {
  run_->clock().note_stopped(lifecycle().state_since());
  run_->training_mode->on_tick(now, out);  // Rounds must still commit the last deltas.
  if (!final_record()) return run_->termination.await_record(now, out);

  const bool is_fetching = input_jobs_ > 0 || fetcher_.is_fetching(TransferKind::kSnapshot);
  return run_->termination.await_final_state(is_fetching, now, out);
}

std::optional<Wait> Run::tick_done(Instant now) {
  return options().keeps_serving ? std::nullopt : run_->termination.find_wait_to_exit(now);
}

// ── The work of all states ──

/// Detects from a long overdue tick that this process was frozen. The frozen time then counts
/// neither as a network delay, nor towards --join-timeout or --max-time.
void Run::notice_stall(Instant now) {
  const Instant due = std::max(next_deadline(), peers().stalled_until());
  if (now - kHeartbeatFreshness < due) return;

  local_.peers().note_stall(now);
  local_.waits().note_progress(now);
  if (run_) {
    run_->clock().discount_pause(now - last_tick_at_, now);
    last_tick_at_ = now;
  }
}

/// Does the work that all states of a run share: it stops the run's clock while rows are
/// unavailable, and advances the evaluation, which may outlast the state in which it began.
void Run::maintain_run(Instant now, RunOutbox& out) {
  // A silent owner of divided rows is probably dead, and holds up the run. If SWIM has still not
  // declared it dead after kStallDelay, it is only behind a broken link.
  const auto is_silent_owner = [&](const Peer& peer) {
    return run_->spec().settings.divides_rows() && peer.heartbeat.has_train() &&
           !peers().is_fresh(peer, now) && now - peer.last_heartbeat_at < kStallDelay;
  };
  if (!final_record() &&
      (run_->find_wait_for_partitions() || peers().any_in_run(is_silent_owner))) {
    run_->clock().discount_pause(now - last_tick_at_, now);
  }

  continue_evaluation(local_, *run_, now, out);
  if (final_record()) run_->final_reductions.abandon(out);
}

void Run::collect_garbage(Instant now) {
  next_cleanup_at_ = now + timeouts().heartbeat_interval();
  if (!run_) return;
  const bool has_readers = donors_[TransferKind::kSnapshot].has_readers();
  run_->anti_entropy.collect_garbage(/*should_keep_deltas=*/has_readers, now);
  run_->feeder.close_passed_epochs(now);
}

/// Returns the time of the next tick if no input arrives, apart from the ticks for heartbeats.
Instant Run::find_next_timer(Instant now) const {
  // A member may wait for a run for months, so it then ticks only when its wait says so.
  if (phase() == Phase::kNoRun && wait() && !local_.ticks().has_change()) return wait()->until;

  const bool is_busy = is_training() || (is_ending() && phase() != Phase::kDone);
  auto interval = timeouts().tick_interval();
  if (!is_busy) interval = std::max<std::chrono::nanoseconds>(interval, kIdleTickInterval);
  return std::min<Instant>(now + interval,
                           run_ ? run_->replica().next_repair_deadline() : Instant::max());
}

// ── Waits ──

/// Restarts --join-timeout if the new `heartbeat` of `peer` shows progress
/// over its previous heartbeat.
void Run::note_progress_of(const Peer& peer, const Heartbeat& heartbeat, Instant now) {
  // While training is paused for missing rows, ignore peers that joined over a timeout after the
  // pause began. A node that is refused and restarted again and again would prolong it for ever.
  const auto timeout = options().join_timeout;
  if (is_paused_ && timeout && peer.joined_at > local_.waits().since() + *timeout) return;

  const bool is_foreign = run_ && heartbeat.run != 0 && heartbeat.run != run_->spec().id;
  if (is_foreign) return;

  // Each new pass of the solver that follows SGD shows that the coordinator works, so it also
  // restarts the timer after which this member would take over.
  const bool has_new_pass = heartbeat.ending && peer.heartbeat.ending &&
                            heartbeat.ending->finish_pass > peer.heartbeat.ending->finish_pass;
  if (run_ && has_new_pass) {
    run_->election().note_task_done(now);
    local_.waits().note_progress(now);
  }

  // Other progress counts too, unless this member waits for a download. The peers go on training
  // meanwhile, which brings that download no closer.
  const bool has_progressed = peer.has_heartbeat && heartbeat.progress > peer.heartbeat.progress;
  if (has_progressed && !local_.waits().is_waiting_for(Wait::Reason::kTransfer)) {
    local_.waits().note_progress(now);
  }
}

/// Returns what holds up the training, if anything: a partition without a reader, the download of
/// the rows, the election of a coordinator, or the other trainers.
///
/// Also sets `is_paused_` if some rows have no reader, for enforce_join_timeout().
std::optional<Wait> Run::find_training_wait(Instant now) {
  // Note when the count of trained rows last changed, so that find_wait_for_updates() sees a stall.
  if (last_updates_ != run_->updates()) {
    last_updates_ = run_->updates();
    last_update_at_ = now;
  }

  if (auto wait = run_->find_wait_for_partitions()) {
    is_paused_ = true;
    last_update_at_ = now;
    return wait;
  }

  const auto has_train = [](const Peer& peer) { return peer.heartbeat.has_train(); };
  if (run_->rows.has_download(DataSplit::kTrain) && !run_->can_train()) {
    return peers().wait_for_transfer("the rows of the run", peers().filter_in_run(has_train));
  }

  if (rounds() != nullptr && rounds()->lacks_coordinator(now)) {
    return Wait{Wait::Reason::kPeers, "the members of the run", /*ends_by_itself=*/true};
  }
  return find_wait_for_updates(now);
}

/// Returns the wait for the other trainers, if the run has had no update for kStallDelay.
std::optional<Wait> Run::find_wait_for_updates(Instant now) const {
  if (now - std::max(last_update_at_, run_->clock().entered_at()) <
      timeouts().extended(kStallDelay)) {
    return std::nullopt;
  }

  // Under --rate, any time may pass between two updates.
  const auto is_limited = [](const Peer& peer) {
    return peer.heartbeat.running && peer.heartbeat.running->rate_limit;
  };

  const auto trainers = peers().filter_in_run(
      [](const Peer& peer) { return peer.heartbeat.rows != RowState::kNone; });
  if (trainers.empty() || run_->feeder.rate_limit() || peers().any_in_run(is_limited)) {
    return std::nullopt;
  }
  return Wait{Wait::Reason::kPeers, "updates from " + peers().format_names(trainers)};
}

/// Stores the `wait` of this tick, and acts on a wait that has lasted too long.
void Run::set_wait(std::optional<Wait> wait, Instant now, RunOutbox& out) {
  const Instant previous_tick = std::exchange(last_tick_at_, now);
  local_.waits().set(lifecycle().is_staying() ? std::move(wait) : std::nullopt, now);

  warn_if_data_missing(previous_tick, now, out);
  enforce_join_timeout(now, out);
}

/// Reports DataMissing in the one tick in which the wait for training rows passes
/// kMissingDataWarningDelay.
void Run::warn_if_data_missing(Instant previous_tick, Instant now, RunOutbox& out) {
  if (!local_.waits().is_waiting_for(Wait::Reason::kTrainingRows)) return;

  const Instant warning_at = local_.waits().since() + kMissingDataWarningDelay;
  if (now < warning_at) {
    local_.ticks().wake_at(warning_at);
  } else if (previous_tick < warning_at && (run_ || options().is_trainer)) {
    out.events.push_back(notice::DataMissing{run_ ? run_->spec().id : 0});
  }
}

/// Gives up the current wait if it has shown no progress for --join-timeout.
void Run::enforce_join_timeout(Instant now, RunOutbox& out) {
  WaitTimer& waits = local_.waits();
  if (!run_ && options().waits_for_job) {
    waits.note_progress(now);  // A spare node may wait for a job for any time.
    return;
  }
  if (!waits.current() || waits.current()->ends_by_itself) return;
  if (now < waits.deadline()) {
    local_.ticks().wake_at(waits.deadline());
    return;
  }

  // If a shard is missing, a member with rows ends the run as incomplete. If it left instead, the
  // others would have to wait for its rows too.
  if (is_paused_ && run_->can_train()) {
    waits.note_progress(now);
    give_up_on_rows();
    run_->stop_rules.request_stop(StopReason::kDataMissing, now, out);
    return;
  }

  out.events.push_back(
      command::LeaveTimedOut{"--join-timeout has passed in the wait for " + waits.current()->text});
  leave(now, out);
}

}  // namespace hogwild::sgd
