#include "sgd/run/steps/termination.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {

void Termination::on_tick(bool is_fetching, Instant now, RunOutbox& out) {
  if (run_.phase() == Phase::kStopped) {
    run_.note_stopped(run_.lifecycle().state_since());
    confirm_if_equal(now, out);
    run_.final_record() ? abandon_orphaned_record(is_fetching, now) : evaluate_if_due(now, out);
  }
  if (run_.phase() == Phase::kConfirmed) finish_if_confirmed(now, out);
}

void Termination::on_leave_begun() {
  for (const auto& [shard, work] : run_.replica().shard_work()) {
    if (run_.is_shard_present(shard)) shards_at_leave_.insert(shard);
  }
}

void Termination::end_alone(Instant now, RunOutbox& out) {
  run_.mode().apply_all_deltas();
  run_.peers().drop_all();
  run_.lifecycle().leave_as_last({run_.updates(), run_.local().id(), StopOrder::kInterrupted}, now,
                                 out);
}

// ── The final record ──

bool Termination::is_barrier_complete() const {
  return run_.phase() == Phase::kDone ? !confirmation_.is_partial()
                                      : run_.phase() == Phase::kStopped && have_all_stopped();
}

// Returns true if all members have stopped and have applied the same set of deltas. Equal sets
// imply that the deltas of dead members have been retransmitted, unless no live member has them.
bool Termination::have_all_stopped() const {
  const Replica& replica = run_.replica();
  if (!run_.mode().has_applied(replica.self(), replica.last_seq())) return false;
  return std::ranges::all_of(run_.peers(), [&](const auto& entry) {
    const Peer& peer = entry.second;
    const Heartbeat& heartbeat = peer.heartbeat;
    if (!peer.has_heartbeat) return false;  // the member may be in the run
    if (!run_.peers().is_in_run(peer) || heartbeat.phase < Phase::kTraining) return true;
    const bool has_record =
        heartbeat.final_record_id != 0 && heartbeat.final_record_id != abandoned_record_id_;
    return heartbeat.phase >= Phase::kStopped && !has_record &&
           run_.mode().has_applied(heartbeat.origin, heartbeat.last_seq) &&
           heartbeat.applied_hash == replica.applied_hash();
  });
}

// Another member's word is enough, so that a broken link between two members causes no delay.
bool Termination::is_barrier_passed() const {
  return have_all_stopped() || run_.peers().any_in_run([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return heartbeat.phase == Phase::kStopped && heartbeat.is_barrier_complete &&
           heartbeat.applied_hash == run_.replica().applied_hash();
  });
}

// The final state is evaluated when all members have stopped, or when that wait times out.
bool Termination::is_ready_to_evaluate(Instant now) const {
  if (run_.is_evaluating()) return false;
  if (run_.lifecycle().has_left()) return true;
  if (run_.resumed() && run_.resumed()->has_other_origins &&
      now < run_.resumed()->at + kMinTimeAfterResume) {
    return false;
  }
  if (now - run_.lifecycle().state_since() > run_.timeouts().extended(kMaxBarrierWait)) return true;
  // A resumed run may reach its end before the test rows are loaded.
  if (run_.spec().constants.test_fingerprint != 0 && !run_.can_evaluate()) return false;
  return is_barrier_passed();
}

void Termination::evaluate_if_due(Instant now, RunOutbox& out) {
  if (!is_ready_to_evaluate(now)) return;
  is_leading_ = run_.try_take_task(now, out);
  if (!is_leading_) return holdouts_.evaluate_if_due(now, out);
  if (holdouts_.is_missing_results() && now - run_.lifecycle().state_since() < kTaskTimeout) return;
  run_.replica().freeze();
  run_.begin_evaluation(EvaluationKind::kFinal, now, out);
}

// While a shard is present, its weighted updates keep up with its share of all updates.
std::vector<ShardResult> Termination::summarize_shards() const {
  const auto& resumed = run_.resumed();
  const double epochs = run_.spec().to_epochs(run_.updates());
  std::vector<ShardResult> results;
  for (const auto& [shard, work] : run_.replica().shard_work()) {
    const double share = epochs * static_cast<double>(shard.rows);
    const bool is_local = run_.local().data() && run_.local().data()->shard() == shard;
    ShardResult result{
        .shard = shard,
        .holder = is_local ? run_.local().options().name : run_.peers().find_shard_holder(shard),
        .updates = work.updates,
        .presence = share > 0 ? static_cast<double>(work.weighted_updates) / share : 0};
    const bool is_present = run_.is_shard_present(shard) || shards_at_leave_.contains(shard);
    if (!is_present && !(resumed && resumed->was_stopped)) {
      result.missing_rows = shard.rows;
    } else if (result.was_absent() && epochs >= 1) {
      result.missing_rows = shard.rows - std::min(shard.rows, work.updates);
    }
    results.push_back(std::move(result));
  }
  return results;
}

void Termination::on_evaluated(const EvaluationReport& local_report, Evaluator::Outcome outcome,
                               Instant now, RunOutbox& out) {
  if (outcome.kind == EvaluationKind::kHoldout) return holdouts_.on_evaluated(local_report, now);
  if (run_.final_record()) return;  // another member's record arrived in the meantime
  const EvaluationReport report = holdouts_.merge_into(local_report);
  outcome.point.test_loss = report.test_loss;
  outcome.point.test_accuracy = report.test_accuracy;
  outcome.point.test_rmse = report.test_rmse;
  outcome.point.test_r2 = report.test_r2;
  Evaluator& evaluator = run_.evaluator();
  // A state that was already evaluated just before the stop gets no second history row, unless
  // the exact finish has changed its model.
  const auto& history = evaluator.history();
  if (history.empty() || history.back().updates != outcome.point.updates || report.solution) {
    evaluator.append(outcome.point, outcome.sums->scalars, out);
  }
  Replica& replica = run_.replica();
  feeder_.close_passed_epochs(now);
  FinalRecord record{.run = run_.spec().id,
                     .leader = run_.local().id(),
                     .applied_hash = replica.applied_hash(),
                     .digest = replica.digest(),
                     .updates = replica.sums().updates(),
                     .stop = *run_.stop_order(),
                     .result = report,
                     .history = evaluator.history(),
                     .closed_epochs = replica.block_counts().closed_epochs()};
  record.shards = summarize_shards();
  if (run_.lifecycle().is_interrupted()) record.stop.reason = StopOrder::kInterrupted;
  record.result.elapsed_s = run_.stopped_at_s();
  adopt(record, now, out);
}

void Termination::adopt(const FinalRecord& record, Instant now, RunOutbox& out) {
  if (run_.phase() == Phase::kDone || record.id() == abandoned_record_id_) return;
  if (run_.final_record() && !run_.final_record()->is_superseded_by(record.updates, record.id()))
    return;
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
  if (run_.replica().applied_hash() != record.applied_hash ||
      run_.replica().digest() != record.digest) {
    return;  // AntiEntropy fetches the final state.
  }
  run_.replica().block_counts().set_closed_epochs(record.closed_epochs);
  run_.lifecycle().confirm(now, out);
}

bool Termination::needs_report_from(const Heartbeat& heartbeat) const {
  if (run_.phase() == Phase::kDone) return false;
  if (heartbeat.final_record_id == 0 || heartbeat.final_record_id == abandoned_record_id_)
    return false;
  // A member that has confirmed a record has as many updates as the record.
  return !run_.final_record() ||
         (heartbeat.phase >= Phase::kConfirmed &&
          run_.final_record()->is_superseded_by(heartbeat.updates, heartbeat.final_record_id));
}

// Drops the final record if no live member has held its state for some time. That happens if the
// leader dies before any other member has the state. The remaining members then create a new
// record.
void Termination::abandon_orphaned_record(bool is_fetching, Instant now) {
  const std::uint64_t id = run_.final_record()->id();
  const auto has_state = [id](const Peer& peer) { return peer.heartbeat.has_confirmed(id); };
  if (run_.phase() != Phase::kStopped || is_fetching || run_.peers().any_in_run(has_state)) {
    return orphaned_since_.reset();
  }
  if (!orphaned_since_) orphaned_since_ = now;
  if (now - *orphaned_since_ < run_.timeouts().extended(kMaxConfirmationWait)) return;
  orphaned_since_.reset();
  abandoned_record_id_ = id;
  run_.lifecycle().abandon_record(now);
}

// ── Confirmation ──

// Enters kDone when all live members have confirmed the final state, or when that wait times out.
void Termination::finish_if_confirmed(Instant now, RunOutbox& out) {
  const Peers& peers = run_.peers();
  const std::uint64_t final_record_id = run_.final_record()->id();
  std::size_t in_run = 1;
  bool others_are_done = false;
  bool others_reached_all = true;
  std::vector<std::string> late;
  for (const auto& [id, peer] : peers) {
    if (peer.has_heartbeat && !peers.is_in_run(peer)) {
      const bool is_about_to_join = peer.heartbeat.run == 0 && peer.heartbeat.is_loaded;
      if (is_about_to_join &&
          now - run_.lifecycle().state_since() < run_.timeouts().extended(kMaxJoinWait))
        return;
      continue;
    }
    ++in_run;
    if (!peer.heartbeat.has_confirmed(final_record_id)) {
      late.push_back(peer.name);
    } else if (peer.heartbeat.phase == Phase::kDone) {
      others_are_done = true;
      others_reached_all = others_reached_all && peer.heartbeat.is_barrier_complete;
    }
  }
  const bool has_timed_out =
      now - run_.lifecycle().state_since() > run_.timeouts().extended(kMaxConfirmationWait);
  if (!late.empty() && !others_are_done && !has_timed_out) return;
  if (others_are_done && others_reached_all) late.clear();
  confirmation_ = {.confirmed = in_run - late.size(), .lost = {}, .unreached = std::move(late)};
  // At most one side of a partition has a majority. A member from before a restart may have had
  // one.
  const bool has_majority =
      2 * confirmation_.confirmed > in_run + peers.lost().size() + peers.count_possible_members();
  for (const auto& [id, member] : peers.lost()) {
    confirmation_.lost.push_back(member.name);
    if (!has_majority || member.is_from_checkpoint) confirmation_.unreached.push_back(member.name);
  }
  run_.lifecycle().finish(now, out);
}

bool Termination::can_exit(Instant now) const {
  if (run_.phase() != Phase::kDone) return false;
  const auto since = now - run_.lifecycle().state_since();
  // Stay until the other members have finished. Also stay while a member is still loading, because
  // it would otherwise find no run and train a model of its own.
  return std::ranges::none_of(run_.peers(), [&](const auto& entry) {
    const Peer& peer = entry.second;
    if (!run_.peers().is_in_run(peer)) {
      return peer.has_heartbeat && !peer.heartbeat.is_loaded && since < kTaskTimeout;
    }
    return peer.heartbeat.phase != Phase::kDone &&
           since <= run_.timeouts().extended(kMaxConfirmationWait);
  });
}

}  // namespace hogwild::sgd
