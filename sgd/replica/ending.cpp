#include "sgd/replica/ending.hpp"

#include <algorithm>

namespace hogwild::sgd {
namespace {

using std::chrono::seconds;

/// How long the end waits for members to stop and to hold the same datagrams.
constexpr seconds kMaxBarrierWait{10};
/// How long a confirmed member waits for the others.
constexpr seconds kMaxConfirmationWait{15};
/// The same for a member without a run. A short run may be over before that member has heard of it.
constexpr seconds kMaxJoinWait{2};
/// How long a finished member waits for the links of the upload, and for others to know them.
constexpr seconds kMaxUploadWait{60};
constexpr seconds kMaxFarewellWait{3};
/// A resumed run does not end before this time, because others may have saved more of it.
constexpr seconds kQuickReturn{10};

}  // namespace

void Ending::on_tick(bool is_fetching, Instant now, RunOutbox& out) {
  if (run_.phase == Phase::kStopped && run_.final_record) {
    confirm_if_equal(now, out);
    give_up_stateless_record(is_fetching, now);
  } else if (run_.phase == Phase::kStopped && may_measure(now) && run_.take_turn(now, out)) {
    run_.replica.freeze();
    run_.begin_evaluation(EvaluationKind::kLast, run_.replica.sums().image(), now, out);
  }
  if (run_.phase == Phase::kConfirmed) finish_if_confirmed(now, out);
  if (run_.phase == Phase::kDone) upload_if_due(now, out);
}

bool Ending::sees_all() const {
  return run_.phase == Phase::kDone ? unreached_.empty()
                                    : run_.phase == Phase::kStopped && sees_all_stopped();
}

// This member has all deltas of the others, and the sets of applied deltas are equal. By then,
// repair has delivered the missing deltas of dead members. Deltas that no live member has are void.
bool Ending::sees_all_stopped() const {
  const Replica& replica = run_.replica;
  // In synchronous runs, a border must also have counted the deltas.
  const auto has_part = [&](OriginId origin, std::uint64_t last) {
    if (!run_.rounds) return replica.contiguous(origin) >= last;
    return run_.is_at_reproducible_end() || replica.applied_through(origin) >= last;
  };
  if (!has_part(replica.self(), replica.last_seq())) return false;
  return std::ranges::all_of(run_.own.peers, [&](const auto& entry) {
    const Peer& peer = entry.second;
    const Status& status = peer.status;
    if (!peer.has_status) return false;  // it may be in the run: nothing was heard of it yet
    if (!run_.own.peers.is_in_run(peer) || status.phase < Phase::kTraining) return true;
    const bool has_record = status.final_id != 0 && status.final_id != given_up_;
    return status.phase >= Phase::kStopped && !has_record &&
           has_part(status.origin, status.last_seq) &&
           status.applied_hash == replica.applied_hash();
  });
}

// The final state is measured when all members have stopped, or that takes too long.
bool Ending::may_measure(Instant now) const {
  if (run_.evaluator.is_busy()) return false;
  if (run_.resumed && run_.resumed->has_others && now < run_.resumed->at + kQuickReturn) {
    return false;
  }
  if (now - run_.phase_since > run_.own.timeouts().extended(kMaxBarrierWait)) return true;
  // A run that goes on from a checkpoint may be over before the rows to measure it with are read.
  if (run_.info.constants.test_fingerprint != 0 && !run_.may_measure()) return false;
  if (monitor_.best_state_source() != 0) return false;
  return sees_all_stopped() || run_.own.peers.any_in_run([&](const Peer& peer) {
    const Status& status = peer.status;
    return status.phase == Phase::kStopped && status.sees_all &&
           status.applied_hash == run_.replica.applied_hash();
  });
}

void Ending::measured(const EvaluationReport& report, const Evaluator::Measured& outcome,
                      Instant now, RunOutbox& out) {
  if (run_.final_record) return;  // another member's arrived meanwhile
  Evaluator& evaluator = run_.evaluator;
  const std::optional<KeptState>& kept = evaluator.kept();
  const bool is_kept = outcome.kind == EvaluationKind::kKept;
  if (!is_kept) {
    // A state that was measured already, just before the stop, gets no second row.
    const auto& history = evaluator.history();
    if (history.empty() || history.back().updates != outcome.point.updates) {
      evaluator.append(outcome.point, outcome.image.scalars, out);
    }
    if (kept && evaluator.stands_for_row(*kept) &&
        is_improvement(history[kept->row].test_loss, outcome.point.test_loss)) {
      return run_.begin_evaluation(EvaluationKind::kKept, kept->image, now, out);
    }
  }
  Replica& replica = run_.replica;
  supply_.close_passed_epochs(now);
  FinalRecord record{.run = run_.info.id,
                     .finisher = run_.own.id,
                     .applied_hash = replica.applied_hash(),
                     .digest = replica.digest(),
                     .examples = replica.sums().examples(),
                     .stop = *run_.stop,
                     .result = report,
                     .history = evaluator.history(),
                     .closed_epochs = replica.tally().closed_epochs()};
  if (!run_.resumed || !run_.resumed->was_stopped)
    record.rows_missing = run_.rows_missing().value_or(0);
  record.result.elapsed_s = run_.stopped_at_s;
  if (is_kept) {
    record.kept_row = kept->row;
    record.kept_digest = digest_of(kept->image);
  }
  adopt(record, is_kept ? kept : std::nullopt, now, out);
}

void Ending::adopt(const FinalRecord& record, std::optional<KeptState> kept, Instant now,
                   RunOutbox& out) {
  if (run_.phase == Phase::kDone || record.id() == given_up_) return;
  if (run_.final_record && !run_.final_record->yields_to(record.examples, record.id())) return;
  if (is_clearly_more(run_.examples(), record.examples)) {
    given_up_ = record.id();
    return;
  }
  if (record.kept_row) {
    if (!kept || kept->row != *record.kept_row || digest_of(kept->image) != record.kept_digest) {
      return run_.own.peers.reject(0, Rejection::kState);
    }
    run_.evaluator.keep(std::move(*kept));
  }
  run_.adopt_stop(record.stop, now, out);
  run_.final_record = record;
  run_.evaluator.set_history(record.history, run_.replica.sums().image_scalars(), now);
  out.events.push_back({RunEventType::kPoint});
  run_.own.announce(now);
  if (run_.phase == Phase::kConfirmed) run_.set_phase(Phase::kStopped, now);
  confirm_if_equal(now, out);
}

void Ending::confirm_if_equal(Instant now, RunOutbox& out) {
  if (run_.phase != Phase::kStopped || !run_.final_record) return;
  const FinalRecord& record = *run_.final_record;
  run_.replica.freeze();
  if (run_.replica.applied_hash() != record.applied_hash ||
      run_.replica.digest() != record.digest) {
    return recovery_.need_state(true);
  }
  recovery_.need_state(false);
  run_.replica.tally().settle(record.closed_epochs);
  run_.set_phase(Phase::kConfirmed, now);
  out.events.push_back({RunEventType::kConfirmed, record.finisher});
}

bool Ending::wants_report_of(const Status& status) const {
  if (run_.phase == Phase::kDone) return status.knows_links && !run_.links;
  if (status.final_id == 0 || status.final_id == given_up_) return false;
  // A member that has confirmed a record has as many updates as the record.
  return !run_.final_record || (status.phase >= Phase::kConfirmed &&
                                run_.final_record->yields_to(status.examples, status.final_id));
}

// The finisher may die before any other member has the state that its record names.
void Ending::give_up_stateless_record(bool is_fetching, Instant now) {
  const std::uint64_t id = run_.final_record->id();
  const auto has_state = [id](const Peer& peer) { return peer.status.confirms(id); };
  if (run_.phase != Phase::kStopped || is_fetching || run_.own.peers.any_in_run(has_state)) {
    return stateless_since_.reset();
  }
  if (!stateless_since_) stateless_since_ = now;
  if (now - *stateless_since_ < run_.own.timeouts().extended(kMaxConfirmationWait)) return;
  stateless_since_.reset();
  given_up_ = id;
  run_.final_record.reset();
  recovery_.need_state(false);
  run_.set_phase(Phase::kStopped, now);
}

// The run is done when all live members hold the final state, or that takes too long.
void Ending::finish_if_confirmed(Instant now, RunOutbox& out) {
  const Peers& peers = run_.own.peers;
  const std::uint64_t final_id = run_.final_record->id();
  std::size_t in_run = 1;
  bool others_are_done = false;
  bool others_reached_all = true;
  std::vector<PeerId> late;
  for (const auto& [id, peer] : peers) {
    if (peer.has_status && !peers.is_in_run(peer)) {
      const bool is_about_to_join = peer.status.run == 0 && peer.status.is_loaded;
      if (is_about_to_join && now - run_.phase_since < run_.own.timeouts().extended(kMaxJoinWait))
        return;
      continue;
    }
    ++in_run;
    if (!peer.status.confirms(final_id)) {
      late.push_back(id);
    } else if (peer.status.phase == Phase::kDone) {
      others_are_done = true;
      others_reached_all = others_reached_all && peer.status.sees_all;
    }
  }
  const bool is_too_long =
      now - run_.phase_since > run_.own.timeouts().extended(kMaxConfirmationWait);
  if (!late.empty() && !others_are_done && !is_too_long) return;
  holders_ = in_run;
  if (!others_are_done || !others_reached_all) {
    holders_ -= late.size();
    unreached_ = std::move(late);
  }
  unreached_.insert(unreached_.end(), peers.lost().begin(), peers.lost().end());
  run_.set_phase(Phase::kDone, now);
  out.events.push_back({RunEventType::kDone, run_.final_record->finisher});
}

void Ending::upload_if_due(Instant now, RunOutbox& out) {
  const auto knows_links = [](const Peer& peer) { return peer.status.knows_links; };
  if (is_uploader_ || run_.links || run_.own.peers.any_in_run(knows_links)) return;
  is_uploader_ = run_.take_turn(now, out, /*is_able=*/run_.own.options.uploads);
  if (is_uploader_) out.events.push_back({RunEventType::kUpload});
}

bool Ending::may_exit(Instant now) const {
  if (run_.phase != Phase::kDone) return false;
  const auto since = now - run_.phase_since;
  if (!run_.links) return !is_uploader_ && since > run_.own.timeouts().extended(kMaxUploadWait);
  // The member that has the links stays until the others know them. While a member still loads, one
  // stays, so that it does not train a model of its own.
  return std::ranges::none_of(run_.own.peers, [&](const auto& entry) {
    const Peer& peer = entry.second;
    if (!run_.own.peers.is_in_run(peer)) {
      return peer.has_status && !peer.status.is_loaded && since < kLongestTask;
    }
    return (peer.status.phase != Phase::kDone || !peer.status.knows_links) &&
           since <= run_.own.timeouts().extended(kMaxUploadWait + kMaxFarewellWait);
  });
}

}  // namespace hogwild::sgd
