// The heartbeats of Run: when they are sent, what they carry, and what their arrival causes.
#include <algorithm>
#include <array>
#include <cassert>

#include "sgd/cluster/run.hpp"

namespace hogwild::sgd {
namespace {

/// The number of history rows that each heartbeat carries.
constexpr std::size_t kRecentRowsPerHeartbeat = 4;

}  // namespace

bool Run::is_ending() const {
  // The exact finish does not count. It may take long, and needs the CPU more than fast heartbeats.
  const bool is_at_barrier =
      phase() == Phase::kStopped && run_->finish().last_pass() == 0 && !run_->finish().saved();
  return is_at_barrier || phase() == Phase::kConfirmed || !lifecycle().is_staying();
}

/// Returns the time between two regular heartbeats to the same peer, in the current state.
std::chrono::nanoseconds Run::heartbeat_period(Instant now) const {
  const auto longest_for_coordinator = coordinator_period(timeouts());
  if (!run_) {
    if (bootstrap_.has_coordinator_task()) return longest_for_coordinator;
    return heartbeats_.idle_period(now);
  }

  // Heartbeats are faster at both ends of a run, where members wait for each other.
  std::chrono::nanoseconds period = timeouts().heartbeat_interval();
  if (is_ending()) {
    period = timeouts().fast_heartbeat_interval(kEndingHeartbeatInterval);
  } else if (phase() == Phase::kTraining && now - run_->clock().entered_at() < kWarmUpTime) {
    period = timeouts().fast_heartbeat_interval(kWarmUpHeartbeatInterval);
  }
  if (period <= longest_for_coordinator) return period;

  // Overload has stretched the period. A member takes over after one timeout per member ahead of it
  // in the order of succession, so the k-th member must be heard every k coordinator periods.
  return std::min(period,
                  (run_->election().ranking().members_ahead() + 1) * longest_for_coordinator);
}

RowState Run::row_state() const {
  if (local_.will_train()) {
    return run_ && !run_->can_train() ? RowState::kEncoding : RowState::kReady;
  }
  if (!options().brings_rows()) return RowState::kNone;
  return local_.data() ? RowState::kEmpty : RowState::kLoading;
}

/// Returns the running section of this member's heartbeat, without the version vector.
RunningSection Run::build_running_section(Instant now) const {
  const Replica& replica = run_->replica();
  const auto recent_rows =
      std::span(history()).last(std::min(history().size(), kRecentRowsPerHeartbeat));
  return {.origin = replica.self(),
          .has_workers = is_training(),
          .lacks_memory = lacks_memory(local_, *run_),
          .is_slow = run_->election().is_slow(),
          .is_stalled = run_->feeder.is_stalled(now),
          .awaits_download = run_->awaits_download(),
          .updates = run_->updates(),
          .last_seq = replica.last_seq(),
          .rate = static_cast<std::uint64_t>(run_->feeder.rate()),
          .rate_limit = run_->feeder.rate_limit(),
          .first_epoch = run_->feeder.first_epoch(),
          .applied_hash = replica.applied_hash(),
          .digest = replica.digest(),
          .history_size = history().size(),
          .recent_rows = {recent_rows.begin(), recent_rows.end()}};
}

/// Returns the ending section of this member's heartbeat. REQUIRES: a stop order is known.
EndingSection Run::build_ending_section() const {
  return {.stop = *stop_order(),
          .is_barrier_complete = run_->termination.is_barrier_complete(),
          .is_finish_cancelled = run_->final_reductions.is_cancelled(),
          .finish_pass = run_->finish().last_pass(),
          .saved_pass = run_->finish().saved_pass(),
          .led_pass = run_->final_reductions.led_pass(),
          .confirmed_members = run_->termination.confirmation().confirmed,
          .final_record_id = final_record() ? final_record()->id() : 0};
}

/// Returns this member's heartbeat, without the fields that send_heartbeat_to() sets per receiver.
Heartbeat Run::build_heartbeat(Instant now) const {
  const auto& data = local_.data();
  Heartbeat heartbeat{.progress = local_.progress(),
                      .phase = phase(),
                      .reading_key = job().reading_key,
                      .rows = row_state(),
                      .shard = data ? data->shard : std::nullopt,
                      .is_summing = reduce_server_.is_computing(),
                      .is_overloaded = is_overloaded_,
                      .has_test = run_ ? run_->can_evaluate() : data && data->has_test,
                      .is_leaving = !lifecycle().is_staying()};

  if (!run_) {
    // A joiner names its run before it requests the snapshot, so that the other members keep all
    // later deltas for it.
    heartbeat.run = lifecycle().target_run();
    heartbeat.job_key = bootstrap_.accepted_job();
    if (options().states_job()) heartbeat.job = abridge(local_.job());
    heartbeat.has_coordinator_task = bootstrap_.has_coordinator_task();
    heartbeat.waiting = {.has_checkpoint = bootstrap_.will_resume(),
                         .has_seeds = options().must_meet_peer,
                         .has_lost_members = bootstrap_.has_lost_members()};
    return heartbeat;
  }

  heartbeat.run = run_->spec().id;
  heartbeat.job_key = run_->job_key();
  heartbeat.has_coordinator_task =
      run_->evaluator().is_busy() || (stop_order() && phase() != Phase::kDone);
  heartbeat.running = build_running_section(now);
  if (stop_order()) heartbeat.ending = build_ending_section();
  return heartbeat;
}

/// Stores the `heartbeat` of the member `from`, and reacts to the changes that it shows.
void Run::on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out) {
  const Peer* peer = peers().find(from);
  if (peer == nullptr) return;  // SWIM has not reported the sender yet. It will send again.
  discount_freeze(now);

  // Compare the heartbeat with the sender's previous heartbeat, before that is overwritten.
  const bool is_first = !peer->has_heartbeat;
  const bool begins_leave = heartbeat.is_leaving && !peer->heartbeat.is_leaving;
  // An origin is the id under which a member publishes its deltas.
  const bool is_another_origin = peer->heartbeat.origin() != heartbeat.origin();
  const bool has_news = is_first || heartbeat.job_key != peer->heartbeat.job_key ||
                        heartbeat.phase != peer->heartbeat.phase;
  // Schedule a tick: at once for news, and otherwise later, so that many heartbeats share it.
  on_input(has_news ? now : now + kIdleTickInterval);

  // A new pass shows that the coordinator is working, so there is no need to take over.
  const bool has_new_pass = stalls_.note_heartbeat(*peer, heartbeat, run_id(), now);
  if (has_new_pass) run_->election().note_task_done(now);

  const bool is_newest = local_.peers().record_heartbeat(from, heartbeat, now);
  if (!is_newest) return;

  if (is_another_origin && run_) run_->training_mode->on_members_changed(now);
  check_shard(from, *peer, now, out);
  // A new member and a leaving member both wait for an answer.
  if (is_first || begins_leave) send_heartbeat_to(std::array{from}, now, out);

  if (heartbeat.run == 0) return;
  if (run_ && run_->spec().id == heartbeat.run) {
    run_->attendance().note_member(from, *peer);
    if (heartbeat.running) run_->anti_entropy.on_heartbeat(from, *heartbeat.running, now, out);
    run_->reports.on_heartbeat(from, heartbeat, now, out);
  } else {
    consider_run(from, *peer, now, out);
  }
}

/// Sends a heartbeat to every peer if a sweep is due. Returns the time of the next sweep.
Instant Run::send_heartbeats_if_due(Instant now, RunOutbox& out) {
  const auto period = heartbeat_period(now);
  if (const Instant due = heartbeats_.next_sweep_at(period, now); now < due) return due;

  send_heartbeat_to(heartbeats_.begin_sweep(period, now), now, out);
  return now + heartbeat_period(now);
}

void Run::send_heartbeat_to(std::span<const PeerId> to, Instant now, RunOutbox& out) {
  check_invariants();
  heartbeats_.send(build_heartbeat(now), to, replica(), now, out);
}

}  // namespace hogwild::sgd
