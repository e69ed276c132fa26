#include "sgd/cluster/train/stop_rules.hpp"

#include <cassert>
#include <utility>

#include "sgd/cluster/state/evaluation.hpp"

namespace hogwild::sgd {

void StopRules::on_tick(Instant now, RunOutbox& out) {
  if (!local_.lifecycle().is_staying() || local_.lifecycle().stop_order()) return;

  // The history is too long to read on every tick, so on_evaluated() checks it.
  if (const auto reason = find_stop_reason(state_.spec(), state_.progress(now), /*history=*/{})) {
    request_stop(*reason, now, out);
    return;
  }

  Evaluator& evaluator = state_.evaluator();
  const std::uint64_t updates = state_.updates();
  if (updates == 0) evaluator.schedule_after(0, now);  // Intervals count from the first update.
  if (!evaluator.is_due(updates, now)) return;
  if (!election_.try_take_task(now, out)) return;  // Another member evaluates.

  evaluator.schedule_after(updates, now);
  begin_evaluation(EvaluationKind::kPeriodic, local_, state_, now, out);
}

void StopRules::on_evaluated(Evaluator::Outcome outcome, Instant now, RunOutbox& out) {
  // After a stop, the final evaluation follows.
  if (local_.lifecycle().stop_order() || outcome.is_superseded) return;

  const std::vector<HistoryPoint>& history = state_.evaluator().history();
  state_.evaluator().append(outcome.point, outcome.sums->scalars, out);
  local_.ticks().note_change();

  if (const auto reason = find_stop_reason(state_.spec(), state_.progress(now), history)) {
    request_stop(*reason, now, out);
  }
}

bool StopRules::on_heartbeat(PeerId from, const RunningSection& heartbeat, Instant now,
                             RunOutbox& out) {
  assert(local_.peers().contains(from));
  const std::size_t known = state_.evaluator().history().size();
  if (local_.lifecycle().final_record() || heartbeat.history_size <= known) return true;

  const std::uint64_t first_recent_row = heartbeat.history_size - heartbeat.recent_rows.size();
  if (first_recent_row > known) {
    // The heartbeat's rows do not connect to the local history. The rows in between may include the
    // evaluation that is due, so count the sender as active and do not take over.
    local_.peers().find(from)->last_active_at = now;
    return false;
  }

  copy_rows(first_recent_row, heartbeat.recent_rows, now, out);
  return true;
}

void StopRules::copy_rows(std::uint64_t first, const std::vector<HistoryPoint>& rows, Instant now,
                          RunOutbox& out) {
  assert(first <= state_.evaluator().history().size());
  Evaluator& evaluator = state_.evaluator();
  const std::size_t first_new_row = evaluator.history().size() - first;
  for (std::size_t i = first_new_row; i < rows.size(); ++i) {
    if (!evaluator.append(rows[i], state_.replica().sums().copy_scalars(), out)) return;
    evaluator.schedule_after(rows[i].updates, now);
    if (!local_.lifecycle().stop_order()) election_.note_task_done(now);
  }
}

void StopRules::request_stop(StopReason reason, Instant now, RunOutbox& out, std::string note) {
  assert(note.size() <= StopOrder::kMaxNoteBytes);
  if (local_.lifecycle().stop_order()) return;
  local_.lifecycle().adopt_stop({state_.updates(), local_.id(), reason, std::move(note)}, now, out);
}

void StopRules::check_overflow(Instant now, RunOutbox& out) {
  const SharedSums& sums = state_.replica().sums();
  if (const std::int64_t index = sums.overflowed_index();
      index >= 0 && !local_.lifecycle().stop_order()) {
    const std::size_t rank = state_.spec().constants.pattern.find_feature(
        static_cast<std::size_t>(index), sums.layout().outputs());
    out.warn("overflow",
             {{"reason", "the gradient sum of feature " +
                             std::to_string(state_.spec().constants.feature_ids[rank] + 1) +
                             " is too large; scale this feature down"}});
    request_stop(StopReason::kOverflow, now, out);
  }
  if (sums.is_full()) request_stop(StopReason::kSumLimit, now, out);

  // Stop well before the update count grows too large for the messages that carry it.
  if (sums.updates() > ByteReader::kMaxCounter / 2) request_stop(StopReason::kOverflow, now, out);
}

}  // namespace hogwild::sgd
