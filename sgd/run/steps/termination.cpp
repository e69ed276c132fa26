#include "sgd/run/steps/termination.hpp"

#include <algorithm>

namespace hogwild::sgd {
namespace {

using std::chrono::seconds;

/// How long the leader waits for all members to stop with the same deltas.
constexpr seconds kMaxBarrierWait{10};
/// How long a member that has confirmed the final state waits for the others to confirm it.
constexpr seconds kMaxConfirmationWait{15};
/// How long a confirmed member waits for a member without a run to join. A short run may end before
/// that member has learned of it.
constexpr seconds kMaxJoinWait{2};
/// How long a finished member waits for the upload links.
constexpr seconds kMaxUploadWait{60};
/// The additional time that a member with the links waits for the others to fetch them.
constexpr seconds kMaxLinkSpreadWait{3};
/// A resumed run does not end before this time, because other members may have newer checkpoints.
constexpr seconds kMinTimeAfterResume{10};

}  // namespace

void Termination::on_tick(bool is_fetching, Instant now, RunOutbox& out) {
  if (run_.phase == Phase::kStopped && run_.final_record) {
    confirm_if_equal(now, out);
    abandon_orphaned_record(is_fetching, now);
  } else if (run_.phase == Phase::kStopped && is_ready_to_evaluate(now) &&
             run_.try_take_task(now, out)) {
    run_.replica.freeze();
    run_.begin_evaluation(EvaluationKind::kFinal, run_.replica.sums().snapshot(), now, out);
  }
  if (run_.phase == Phase::kConfirmed) finish_if_confirmed(now, out);
  if (run_.phase == Phase::kDone) upload_if_due(now, out);
}

bool Termination::is_barrier_complete() const {
  return run_.phase == Phase::kDone ? unreached_.empty()
                                    : run_.phase == Phase::kStopped && have_all_stopped();
}

// Returns true if all members have stopped and have applied the same set of deltas. Equal sets
// imply that the deltas of dead members have been retransmitted, unless no live member has them.
bool Termination::have_all_stopped() const {
  const Replica& replica = run_.replica;
  // In a synchronous run, the deltas must also be committed.
  const auto has_deltas = [&](OriginId origin, std::uint64_t last) {
    if (!run_.rounds) return replica.cumulative_ack(origin) >= last;
    return run_.is_at_reproducible_end() || replica.last_committed_seq(origin) >= last;
  };
  if (!has_deltas(replica.self(), replica.last_seq())) return false;
  return std::ranges::all_of(run_.local.peers, [&](const auto& entry) {
    const Peer& peer = entry.second;
    const Heartbeat& heartbeat = peer.heartbeat;
    if (!peer.has_heartbeat) return false;  // the member may be in the run
    if (!run_.local.peers.is_in_run(peer) || heartbeat.phase < Phase::kTraining) return true;
    const bool has_record =
        heartbeat.final_record_id != 0 && heartbeat.final_record_id != abandoned_record_id_;
    return heartbeat.phase >= Phase::kStopped && !has_record &&
           has_deltas(heartbeat.origin, heartbeat.last_seq) &&
           heartbeat.applied_hash == replica.applied_hash();
  });
}

// The final state is evaluated when all members have stopped, or when that wait times out.
bool Termination::is_ready_to_evaluate(Instant now) const {
  if (run_.evaluator.is_busy()) return false;
  if (run_.resumed && run_.resumed->has_other_origins &&
      now < run_.resumed->at + kMinTimeAfterResume) {
    return false;
  }
  if (now - run_.phase_since > run_.local.timeouts().extended(kMaxBarrierWait)) return true;
  // A resumed run may reach its end before the test rows are loaded.
  if (run_.spec.constants.test_fingerprint != 0 && !run_.can_evaluate()) return false;
  if (stop_rules_.best_model_source() != 0) return false;
  return have_all_stopped() || run_.local.peers.any_in_run([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return heartbeat.phase == Phase::kStopped && heartbeat.is_barrier_complete &&
           heartbeat.applied_hash == run_.replica.applied_hash();
  });
}

void Termination::on_evaluated(const EvaluationReport& report, const Evaluator::Outcome& outcome,
                               Instant now, RunOutbox& out) {
  if (run_.final_record) return;  // another member's record arrived in the meantime
  Evaluator& evaluator = run_.evaluator;
  const std::optional<BestModel>& best_model = evaluator.best_model();
  const bool is_best_model = outcome.kind == EvaluationKind::kBestModel;
  if (!is_best_model) {
    // A state that was already evaluated just before the stop gets no second history row, unless
    // the exact finish has changed its model.
    const auto& history = evaluator.history();
    if (history.empty() || history.back().updates != outcome.point.updates || report.solution) {
      evaluator.append(outcome.point, outcome.sums.scalars, out);
    }
    if (run_.spec.settings.finish == Finish::kNone && best_model &&
        evaluator.matches_history(*best_model) &&
        is_clearly_better(history[best_model->row].test_loss, report.test_loss,
                          report.test_loss_error)) {
      return run_.begin_evaluation(EvaluationKind::kBestModel, best_model->sums, now, out);
    }
  }
  Replica& replica = run_.replica;
  feeder_.close_passed_epochs(now);
  FinalRecord record{.run = run_.spec.id,
                     .leader = run_.local.id,
                     .applied_hash = replica.applied_hash(),
                     .digest = replica.digest(),
                     .updates = replica.sums().updates(),
                     .stop = *run_.stop,
                     .result = report,
                     .history = evaluator.history(),
                     .closed_epochs = replica.block_counts().closed_epochs()};
  if (!run_.resumed || !run_.resumed->was_stopped)
    record.rows_missing = run_.rows_missing().value_or(0);
  record.result.elapsed_s = run_.stopped_at_s;
  if (is_best_model) {
    record.best_row = best_model->row;
    record.best_digest = compute_digest(best_model->sums);
  }
  adopt(record, is_best_model ? best_model : std::nullopt, now, out);
}

void Termination::adopt(const FinalRecord& record, std::optional<BestModel> best_model, Instant now,
                        RunOutbox& out) {
  if (run_.phase == Phase::kDone || record.id() == abandoned_record_id_) return;
  if (run_.final_record && !run_.final_record->is_superseded_by(record.updates, record.id()))
    return;
  if (is_clearly_ahead(run_.updates(), record.updates)) {
    abandoned_record_id_ = record.id();
    return;
  }
  if (record.best_row) {
    if (!best_model || best_model->row != *record.best_row ||
        compute_digest(best_model->sums) != record.best_digest) {
      return run_.local.peers.record_rejection(0, Rejection::kBadSnapshot);
    }
    run_.evaluator.set_best_model(std::move(*best_model));
  }
  run_.adopt_stop(record.stop, now, out);
  run_.final_record = record;
  run_.evaluator.set_history(record.history, run_.replica.sums().copy_scalars(), now);
  out.events.push_back({RunEventType::kHistoryChanged});
  run_.local.schedule_heartbeat(now);
  if (run_.phase == Phase::kConfirmed) run_.set_phase(Phase::kStopped, now);
  confirm_if_equal(now, out);
}

void Termination::confirm_if_equal(Instant now, RunOutbox& out) {
  if (run_.phase != Phase::kStopped || !run_.final_record) return;
  const FinalRecord& record = *run_.final_record;
  run_.replica.freeze();
  if (run_.replica.applied_hash() != record.applied_hash ||
      run_.replica.digest() != record.digest) {
    return anti_entropy_.set_needs_snapshot(true);
  }
  anti_entropy_.set_needs_snapshot(false);
  run_.replica.block_counts().set_closed_epochs(record.closed_epochs);
  run_.set_phase(Phase::kConfirmed, now);
  out.events.push_back({RunEventType::kConfirmed, record.leader});
}

bool Termination::needs_report_from(const Heartbeat& heartbeat) const {
  if (run_.phase == Phase::kDone) return heartbeat.has_links && !run_.links;
  if (heartbeat.final_record_id == 0 || heartbeat.final_record_id == abandoned_record_id_)
    return false;
  // A member that has confirmed a record has as many updates as the record.
  return !run_.final_record ||
         (heartbeat.phase >= Phase::kConfirmed &&
          run_.final_record->is_superseded_by(heartbeat.updates, heartbeat.final_record_id));
}

// Drops the final record if no live member has held its state for some time. That happens if the
// leader dies before any other member has the state. The remaining members then create a new
// record.
void Termination::abandon_orphaned_record(bool is_fetching, Instant now) {
  const std::uint64_t id = run_.final_record->id();
  const auto has_state = [id](const Peer& peer) { return peer.heartbeat.has_confirmed(id); };
  if (run_.phase != Phase::kStopped || is_fetching || run_.local.peers.any_in_run(has_state)) {
    return orphaned_since_.reset();
  }
  if (!orphaned_since_) orphaned_since_ = now;
  if (now - *orphaned_since_ < run_.local.timeouts().extended(kMaxConfirmationWait)) return;
  orphaned_since_.reset();
  abandoned_record_id_ = id;
  run_.final_record.reset();
  anti_entropy_.set_needs_snapshot(false);
  run_.set_phase(Phase::kStopped, now);
}

// Enters kDone when all live members have confirmed the final state, or when that wait times out.
void Termination::finish_if_confirmed(Instant now, RunOutbox& out) {
  const Peers& peers = run_.local.peers;
  const std::uint64_t final_record_id = run_.final_record->id();
  std::size_t in_run = 1;
  bool others_are_done = false;
  bool others_reached_all = true;
  std::vector<PeerId> late;
  for (const auto& [id, peer] : peers) {
    if (peer.has_heartbeat && !peers.is_in_run(peer)) {
      const bool is_about_to_join = peer.heartbeat.run == 0 && peer.heartbeat.is_loaded;
      if (is_about_to_join && now - run_.phase_since < run_.local.timeouts().extended(kMaxJoinWait))
        return;
      continue;
    }
    ++in_run;
    if (!peer.heartbeat.has_confirmed(final_record_id)) {
      late.push_back(id);
    } else if (peer.heartbeat.phase == Phase::kDone) {
      others_are_done = true;
      others_reached_all = others_reached_all && peer.heartbeat.is_barrier_complete;
    }
  }
  const bool has_timed_out =
      now - run_.phase_since > run_.local.timeouts().extended(kMaxConfirmationWait);
  if (!late.empty() && !others_are_done && !has_timed_out) return;
  confirmed_count_ = in_run;
  if (!others_are_done || !others_reached_all) {
    confirmed_count_ -= late.size();
    unreached_ = std::move(late);
  }
  unreached_.insert(unreached_.end(), peers.lost().begin(), peers.lost().end());
  run_.set_phase(Phase::kDone, now);
  out.events.push_back({RunEventType::kDone, run_.final_record->leader});
}

void Termination::upload_if_due(Instant now, RunOutbox& out) {
  const auto has_links = [](const Peer& peer) { return peer.heartbeat.has_links; };
  if (is_uploader_ || run_.links || run_.local.peers.any_in_run(has_links)) return;
  is_uploader_ = run_.try_take_task(now, out, /*is_capable=*/run_.local.options.can_upload);
  if (is_uploader_) out.events.push_back({RunEventType::kUpload});
}

bool Termination::can_exit(Instant now) const {
  if (run_.phase != Phase::kDone) return false;
  const auto since = now - run_.phase_since;
  if (!run_.links) return !is_uploader_ && since > run_.local.timeouts().extended(kMaxUploadWait);
  // Stay until the other members have the links. Also stay while a member is still loading, because
  // it would otherwise find no run and train a model of its own.
  return std::ranges::none_of(run_.local.peers, [&](const auto& entry) {
    const Peer& peer = entry.second;
    if (!run_.local.peers.is_in_run(peer)) {
      return peer.has_heartbeat && !peer.heartbeat.is_loaded && since < kTaskTimeout;
    }
    return (peer.heartbeat.phase != Phase::kDone || !peer.heartbeat.has_links) &&
           since <= run_.local.timeouts().extended(kMaxUploadWait + kMaxLinkSpreadWait);
  });
}

}  // namespace hogwild::sgd
