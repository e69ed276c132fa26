#include "sgd/cluster/train/stop_rules.hpp"

#include <cassert>

namespace hogwild::sgd {

void StopRules::on_tick(Instant now, RunOutbox& out) {
  if (!run_.lifecycle().is_staying() || run_.stop_order()) return;

  // The history is too long to read on every tick, so on_evaluated() checks it.
  if (const auto reason = find_stop_reason(run_.spec(), run_.progress(now), /*history=*/{})) {
    run_.request_stop(*reason, now, out);
    return;
  }

  Evaluator& evaluator = run_.evaluator();
  const std::uint64_t updates = run_.updates();
  if (updates == 0) evaluator.schedule_after(0, now);  // Intervals count from the first update.
  if (run_.evaluator().is_busy() || !evaluator.is_due(updates, now)) return;
  if (!run_.election().try_take_task(now, out)) return;  // Another member evaluates.

  evaluator.schedule_after(updates, now);
  begin_evaluation(EvaluationKind::kPeriodic, run_.local(), run_, now, out);
}

void StopRules::on_evaluated(Evaluator::Outcome outcome, Instant now, RunOutbox& out) {
  // After a stop, the final evaluation follows.
  if (run_.stop_order() || outcome.is_superseded) return;

  const std::vector<HistoryPoint>& history = run_.evaluator().history();
  run_.evaluator().append(outcome.point, outcome.sums->scalars, out);
  run_.local().ticks().note_change();

  if (const auto reason = find_stop_reason(run_.spec(), run_.progress(now), history)) {
    run_.request_stop(*reason, now, out);
  }
}

bool StopRules::on_heartbeat(PeerId from, const RunningSection& heartbeat, Instant now,
                             RunOutbox& out) {
  assert(run_.peers().contains(from));
  const std::size_t known = run_.evaluator().history().size();
  if (run_.final_record() || heartbeat.history_size <= known) return true;

  const std::uint64_t first_recent_row = heartbeat.history_size - heartbeat.recent_rows.size();
  if (first_recent_row > known) {
    // The heartbeat's rows do not connect to the local history. The rows in between may include the
    // evaluation that is due, so count the sender as active and do not take over.
    run_.peers().find(from)->last_active_at = now;
    return false;
  }

  copy_rows(first_recent_row, heartbeat.recent_rows, now, out);
  return true;
}

void StopRules::copy_rows(std::uint64_t first, const std::vector<HistoryPoint>& rows, Instant now,
                          RunOutbox& out) {
  assert(first <= run_.evaluator().history().size());
  Evaluator& evaluator = run_.evaluator();
  const std::size_t first_new_row = evaluator.history().size() - first;
  for (std::size_t i = first_new_row; i < rows.size(); ++i) {
    if (!evaluator.append(rows[i], run_.replica().sums().copy_scalars(), out)) return;
    evaluator.schedule_after(rows[i].updates, now);
    if (!run_.stop_order()) run_.election().note_task_done(now);
  }
}

}  // namespace hogwild::sgd
