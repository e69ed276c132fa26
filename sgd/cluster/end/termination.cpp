#include "sgd/cluster/end/termination.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

#include "sgd/cluster/start/compatibility.hpp"
#include "sgd/job/stages/outcome.hpp"

namespace hogwild::sgd {

void Termination::on_heartbeat(const Heartbeat& heartbeat, Instant now, RunOutbox& out) {
  assert(heartbeat.ending && heartbeat.run == run_.spec().id);
  run_.lifecycle().adopt_stop(heartbeat.ending->stop, now, out);
  if (heartbeat.ending->is_finish_cancelled) reductions_.cancel(now);
  if (heartbeat.phase == Phase::kDone && done_origins_.size() < kMaxRunMembers) {
    done_origins_.insert(heartbeat.origin());
  }
}

void Termination::end_alone(Instant now, RunOutbox& out) {
  run_.mode().apply_all_deltas();
  run_.peers().drop_all();
  run_.lifecycle().leave_as_last({run_.updates(), run_.local().id(), StopReason::kInterrupted}, now,
                                 out);
}

// ── The final record ──

bool Termination::is_barrier_complete() const {
  return run_.phase() == Phase::kDone ? has_reached_all_
                                      : run_.phase() == Phase::kStopped && have_all_stopped();
}

bool Termination::has_stopped(const Peer& peer) const {
  const Heartbeat& heartbeat = peer.heartbeat;
  if (!peer.has_heartbeat) return false;  // the member may be in the run
  if (!run_.peers().is_in_run(peer) || !heartbeat.running) return true;
  return heartbeat.phase >= Phase::kStopped && !needs_report_from(heartbeat) &&
         run_.mode().has_applied(heartbeat.origin(), heartbeat.running->last_seq) &&
         heartbeat.running->applied_hash == run_.replica().applied_hash();
}

// Returns true if all members have stopped and have applied the same set of deltas. Equal sets
// imply that the deltas of dead members have been retransmitted, unless no live member has them.
bool Termination::have_all_stopped() const {
  const Replica& replica = run_.replica();
  if (!run_.mode().has_applied(replica.self(), replica.last_seq())) return false;
  return std::ranges::all_of(run_.peers(),
                             [this](const auto& entry) { return has_stopped(entry.second); });
}

// Another member's word is enough, so that a broken link between two members causes no delay.
bool Termination::is_barrier_passed() const {
  return have_all_stopped() || run_.peers().any_in_run([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return heartbeat.phase == Phase::kStopped && heartbeat.ending->is_barrier_complete &&
           heartbeat.running->applied_hash == run_.replica().applied_hash();
  });
}

// The final state is evaluated when all members have stopped, or when that wait times out.
std::optional<Wait> Termination::find_wait_for_barrier(Instant now) const {
  const auto wait_for = [](std::string text) {
    return Wait{Wait::Reason::kPeers, std::move(text), /*ends_by_itself=*/true};
  };
  if (now - run_.lifecycle().state_since() > run_.timeouts().extended(kMaxBarrierWait)) {
    return std::nullopt;
  }
  if (!is_barrier_passed()) {
    const auto late = run_.peers().filter([this](const Peer& peer) { return !has_stopped(peer); });
    return wait_for(run_.peers().format_names(late) + " to stop with the same updates");
  }
  // A resumed run may reach its end before the test rows are loaded.
  if (run_.spec().constants.test_fingerprint != 0 && run_.can_train() && !run_.can_evaluate()) {
    return wait_for("a node with the test rows");
  }
  return std::nullopt;
}

// Returns nothing if this member must create the final record. That takes training rows, for the
// exact finish and the check for divergence.
std::optional<Wait> Termination::await_coordinator(Instant now, RunOutbox& out) {
  if (auto wait = run_.find_wait_for_rows()) return reductions_.may_wait() ? wait : std::nullopt;
  const Peers& peers = run_.peers();
  auto wait_for_reader = run_.find_wait_for_partitions();
  const auto may_be_large = [](const Peer& peer) {
    const auto& running = peer.heartbeat.running;
    return !running || running->awaits_download ||
           (peer.heartbeat.rows >= RowState::kEncoding && !running->lacks_memory);
  };
  const bool may_lead =
      run_.can_train() && !(run_.lacks_memory() && peers.any_in_run(may_be_large));
  if (may_lead) {
    const auto& waits = run_.local().waits();
    const auto stagger =
        std::max(0, run_.ranking().members_ahead() - 1) * run_.timeouts().coordinator_timeout();
    // The coordinator itself limits the wait for a reader, and another coordinator would wait
    // again.
    const bool is_overdue =
        !wait_for_reader && now - stagger >= waits.deadline() && waits.current()->ends_by_itself;
    if (run_.try_take_task(now, out) || is_overdue) return std::nullopt;
  }
  if (wait_for_reader) {
    wait_for_reader->ends_by_itself = true;
    return wait_for_reader;
  }
  const PeerId coordinator = run_.ranking().coordinator();
  if (run_.will_train() && !run_.can_train()) return wait_for_own_data();
  const auto authors =
      peers.filter_in_run([this](const Peer& peer) { return needs_report_from(peer.heartbeat); });
  Wait wait =
      authors.empty() && peers.contains(coordinator)
          ? Wait{Wait::Reason::kPeers, peers.format_names({coordinator}) + " to finish the model"}
          : peers.wait_for_transfer("the result", authors);
  wait.ends_by_itself = may_lead;
  return wait;
}

std::optional<Wait> Termination::await_record(Instant now, RunOutbox& out) {
  assert(run_.phase() == Phase::kStopped && !run_.final_record());
  if (run_.stop_order()->reason == StopReason::kDataMissing) reductions_.stop_waiting();
  if (run_.is_evaluating()) return reductions_.on_tick(now, out);
  if (!run_.lifecycle().has_left()) {
    if (auto wait = find_wait_for_barrier(now)) {
      // The patience with the coordinator starts afterwards.
      run_.local().waits().note_progress(now);
      return wait;
    }
    if (auto wait = await_coordinator(now, out)) return wait;
  }
  run_.replica().freeze();
  const bool needs_sgd_point =
      run_.spec().settings.finish != Finish::kNone && !has_point_of_final_state();
  run_.begin_evaluation(needs_sgd_point ? EvaluationKind::kEndOfSgd : EvaluationKind::kFinal, now,
                        out);
  return std::nullopt;
}

bool Termination::has_point_of_final_state() const {
  const auto& history = run_.evaluator().history();
  return !history.empty() && history.back().updates == run_.updates();
}

void Termination::on_evaluated(const EvaluationReport& report, Evaluator::Outcome outcome,
                               Instant now, RunOutbox& out) {
  if (run_.final_record()) return;  // another member's record arrived in the meantime
  Evaluator& evaluator = run_.evaluator();
  evaluator.drop_finished_point();  // It belongs to a record that this member does not have.
  if (report.solution) outcome.point.t_seconds = run_.elapsed_s(now);
  if (report.solution || !has_point_of_final_state()) {
    evaluator.append(outcome.point, outcome.sums->scalars, out);
  }
  if (outcome.kind == EvaluationKind::kEndOfSgd) {
    return run_.begin_evaluation(EvaluationKind::kFinal, now, out);
  }
  Replica& replica = run_.replica();
  feeder_.close_passed_epochs(now);
  FinalRecord record{.run = run_.spec().id,
                     .coordinator = run_.local().id(),
                     .applied_hash = replica.applied_hash(),
                     .digest = replica.digest(),
                     .updates = replica.sums().updates(),
                     .stop = *run_.stop_order(),
                     .result = report,
                     .history = evaluator.history(),
                     .closed_epochs = replica.block_counts().closed_epochs()};
  record.shards = run_.list_shards(/*has_given_up=*/!reductions_.may_wait());
  if (reductions_.has_run_out_of_time() && record.stop.reason != StopReason::kDataMissing &&
      record.stop.reason != StopReason::kOverflow) {
    record.stop.reason = StopReason::kMaxTime;
  }
  if (run_.lifecycle().is_interrupted()) record.stop.reason = StopReason::kInterrupted;
  adopt(record, now, out);
}

void Termination::adopt(const FinalRecord& record, Instant now, RunOutbox& out) {
  if (run_.phase() == Phase::kDone || record.id() == abandoned_record_id_) return;
  if (!prefers_record(record.updates, record.id())) return;
  if (is_clearly_ahead(run_.updates(), record.updates)) {
    abandoned_record_id_ = record.id();
    return;
  }
  run_.lifecycle().adopt_stop(record.stop, now, out);
  run_.lifecycle().adopt_record(record, now);
  run_.evaluator().set_history(record.history, run_.replica().sums().copy_scalars(), now);
  out.events.push_back(notice::HistoryChanged{});
  confirm_if_equal(now, out);
}

void Termination::confirm_if_equal(Instant now, RunOutbox& out) {
  if (run_.phase() != Phase::kStopped || !run_.final_record()) return;
  const FinalRecord& record = *run_.final_record();
  run_.replica().freeze();
  if (!run_.has_final_state()) return;  // AntiEntropy fetches the final state.
  run_.replica().block_counts().set_closed_epochs(record.closed_epochs);
  run_.lifecycle().confirm(now, out);
}

bool Termination::is_exported(std::uint64_t record) const {
  return run_.peers().any_in_run([record](const Peer& peer) {
    return peer.heartbeat.phase == Phase::kDone && peer.heartbeat.has_confirmed(record);
  });
}

// A member that has exported its model cannot change it, so the others follow that member.
bool Termination::prefers_record(std::uint64_t updates, std::uint64_t id) const {
  const std::optional<FinalRecord>& own = run_.final_record();
  if (!own || own->id() == id) return !own;
  const bool has_same_steps = (own->id() ^ id) < FinalRecord::kUnfinishedBit;
  if (has_same_steps && is_exported(id) != is_exported(own->id())) return is_exported(id);
  return own->is_superseded_by(updates, id);
}

bool Termination::needs_report_from(const Heartbeat& heartbeat) const {
  if (run_.phase() == Phase::kDone) return false;
  if (heartbeat.final_record_id() == 0 || heartbeat.final_record_id() == abandoned_record_id_) {
    return false;
  }
  // A member that has confirmed a record has as many updates as the record.
  return !run_.final_record() ||
         (heartbeat.phase >= Phase::kConfirmed &&
          prefers_record(heartbeat.running->updates, heartbeat.final_record_id()));
}

// Drops the final record if no live member has held its state for some time. That happens if the
// coordinator dies before any other member has the state. The remaining members then create a new
// record.
std::optional<Wait> Termination::await_final_state(bool is_fetching, Instant now, RunOutbox& out) {
  assert(run_.phase() == Phase::kStopped && run_.final_record());
  confirm_if_equal(now, out);
  if (run_.phase() == Phase::kConfirmed) return std::nullopt;
  const std::uint64_t id = run_.final_record()->id();
  const auto donors = run_.peers().filter_in_run(
      [id](const Peer& peer) { return peer.heartbeat.has_confirmed(id); });
  if (is_fetching || !donors.empty()) {
    orphaned_since_.reset();
  } else if (!orphaned_since_) {
    orphaned_since_ = now;
  } else if (now - *orphaned_since_ >= run_.timeouts().extended(kMaxConfirmationWait)) {
    orphaned_since_.reset();
    abandoned_record_id_ = id;
    run_.lifecycle().abandon_record(now);
  }
  Wait wait = run_.peers().wait_for_transfer("the final state", donors);
  wait.ends_by_itself = donors.empty();
  return wait;
}

// ── Confirmation ──

// Members that restart together should end with the same model, although each can finish alone.
bool Termination::expects_restarts(Instant now) const {
  const std::optional<ResumeInfo>& resumed = run_.resumed();
  if (!resumed || resumed->had_result || run_.lifecycle().has_left()) return false;
  return now < resumed->at + kMaxRestartWait &&
         std::ranges::any_of(run_.attendance().others(), [this](const RunMember& member) {
           return member.confirmed_record == 0 && !run_.peers().contains(member.id);
         });
}

std::optional<Wait> Termination::await_confirmations(Instant now, RunOutbox& out) {
  assert(run_.phase() == Phase::kConfirmed);
  const Peers& peers = run_.peers();
  const std::uint64_t record = run_.final_record()->id();
  const auto waited = now - run_.lifecycle().state_since();
  const auto late = peers.filter([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    if (!peer.has_heartbeat || peers.is_in_run(peer)) return !heartbeat.has_confirmed(record);
    return heartbeat.run == 0 && heartbeat.rows != RowState::kLoading &&
           waited < run_.timeouts().extended(kMaxJoinWait);
  });
  // Another member's word is enough, so that a broken link between two members causes no delay.
  has_reached_all_ = late.empty() || peers.any_in_run([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return heartbeat.phase == Phase::kDone && heartbeat.has_confirmed(record) &&
           heartbeat.ending->is_barrier_complete;
  });
  if ((!late.empty() || expects_restarts(now)) && !is_exported(record) &&
      waited <= run_.timeouts().extended(kMaxConfirmationWait)) {
    return Wait{Wait::Reason::kPeers, peers.format_names(late) + " to confirm the result",
                /*ends_by_itself=*/true};
  }

  confirmation_.confirmed = 1;
  for (const RunMember& member : run_.attendance().others()) {
    if (member.confirmed_record == record || (peers.contains(member.id) && has_reached_all_)) {
      ++confirmation_.confirmed;
    } else {
      confirmation_.lost.push_back(member.name);
    }
  }
  run_.lifecycle().finish(now, out);
  return std::nullopt;
}

// A member that is still loading would otherwise find no run, and never get the model.
std::optional<Wait> Termination::find_wait_to_exit(Instant now) const {
  assert(run_.phase() == Phase::kDone);
  const Peers& peers = run_.peers();
  const WaitTimer& waits = run_.local().waits();
  const auto late = peers.filter([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    if (!peer.has_heartbeat || heartbeat.is_leaving ||
        find_run_conflict(heartbeat.job, run_.spec(), /*is_finished=*/true)) {
      return false;
    }
    return peers.is_in_run(peer) ? heartbeat.phase != Phase::kDone : heartbeat.run == 0;
  });
  // After a restart, the joiners wait for a member with the job before they return its result.
  const bool expects_members = run_.resumed() && run_.resumed()->had_result &&
                               done_origins_.size() < run_.attendance().others().size();
  const Instant done_at = run_.lifecycle().state_since();
  const auto patience = std::min(run_.timeouts().extended(kMaxExitWait),
                                 run_.local().options().join_timeout.value_or(kTaskTimeout));
  if ((late.empty() && !expects_members) ||
      now - std::max(done_at, waits.progress_at()) >= patience || now - done_at >= kTaskTimeout) {
    return std::nullopt;
  }
  return Wait{Wait::Reason::kPeers, peers.format_names(late) + " to take the result",
              /*ends_by_itself=*/true};
}

bool Termination::can_exit(Instant now) const {
  return run_.phase() == Phase::kDone && !find_wait_to_exit(now);
}

}  // namespace hogwild::sgd
