// The tick of Run: the function of each state, the work that all states share, and the limit on all
// waits (member/wait.hpp).

#include <algorithm>
#include <chrono>
#include <utility>

#include "sgd/cluster/run.hpp"

namespace hogwild::sgd {

Instant Run::next_deadline() const {
  const Instant earliest = stalls_.last_tick_at() + kMinTickIntervalPerMember * std::ssize(peers());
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
  if (run_) maintain_run(now, out);
  std::optional<Wait> wait = tick_state(now, out);
  stalls_.record_wait(std::move(wait), run_id(), now, out);
  if (stalls_.check_timeout(run_id(), now)) on_wait_timed_out(now, out);
  check_invariants();

  // Exchange missing deltas, sums, snapshots and rows with the other members.
  if (run_) run_->anti_entropy.send_nacks(now, out);
  reduce_server_.on_tick(now, out);
  fetch_missing_state(now, out);
  if (run_) run_->rows.on_tick(now, out);
  transfers_.serve(now, [&](TransferKind kind) { respond(kind, now, out); });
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

  const bool is_fetching = input_jobs_ > 0 || transfers_.is_fetching_snapshot();
  return run_->termination.await_final_state(is_fetching, now, out);
}

std::optional<Wait> Run::tick_done(Instant now) {
  return options().keeps_serving ? std::nullopt : run_->termination.find_wait_to_exit(now);
}

// ── The work of all states ──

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
    run_->clock().discount_pause(now - stalls_.last_tick_at(), now);
  }

  continue_evaluation(local_, *run_, now, out);
  if (final_record()) run_->final_reductions.abandon(out);
}

void Run::collect_garbage(Instant now) {
  next_cleanup_at_ = now + timeouts().heartbeat_interval();
  if (!run_) return;
  const bool has_readers = transfers_.donor(TransferKind::kSnapshot).has_readers();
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

/// Returns what holds up the training, if anything: a partition without a reader, the download of
/// the rows, the election of a coordinator, or the other trainers.
std::optional<Wait> Run::find_training_wait(Instant now) {
  std::optional<Wait> wait = run_->find_wait_for_partitions();
  stalls_.note_training(run_->updates(), /*is_paused=*/wait.has_value(), now);
  if (wait) return wait;

  const auto has_train = [](const Peer& peer) { return peer.heartbeat.has_train(); };
  if (run_->rows.has_download(DataSplit::kTrain) && !run_->can_train()) {
    return peers().wait_for_transfer("the rows of the run", peers().filter_in_run(has_train));
  }

  if (rounds() != nullptr && rounds()->lacks_coordinator(now)) {
    return Wait{Wait::Reason::kPeers, "the members of the run", /*ends_by_itself=*/true};
  }
  if (run_->feeder.rate_limit()) return std::nullopt;  // Updates may be arbitrarily rare.
  return stalls_.find_wait_for_updates(run_->clock().entered_at(), now);
}

/// Excludes the time for which this process was frozen, if any, from all timers.
void Run::discount_freeze(Instant now) {
  const auto frozen_for = stalls_.detect_freeze(next_deadline(), run_id(), now);
  if (frozen_for && run_) run_->clock().discount_pause(*frozen_for, now);
}

/// Gives up the current wait, which has shown no progress for --join-timeout.
void Run::on_wait_timed_out(Instant now, RunOutbox& out) {
  // If a shard is missing, a member with rows ends the run as incomplete. If it left instead, the
  // others would have to wait for its rows too.
  if (stalls_.is_paused() && run_->can_train()) {
    local_.waits().note_progress(now);
    give_up_on_rows();
    run_->stop_rules.request_stop(StopReason::kDataMissing, now, out);
    return;
  }

  out.events.push_back(
      command::LeaveTimedOut{"--join-timeout has passed in the wait for " + wait()->text});
  leave(now, out);
}

}  // namespace hogwild::sgd
