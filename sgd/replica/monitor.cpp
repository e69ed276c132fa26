#include "sgd/replica/monitor.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace hogwild::sgd {
namespace {

/// Members besides the nominee that keep the best state, for the time when it dies.
constexpr int kStandIns = 2;

}  // namespace

void Monitor::on_tick(Instant now, RunOutbox& out) {
  if (run_.phase != Phase::kTraining || run_.own.leaving_since || run_.stop) return;
  if (const std::string_view rule = run_.met_stop_rule(now); !rule.empty()) {
    return run_.request_stop(std::string(rule), now, out);
  }
  Evaluator& evaluator = run_.evaluator;
  const std::uint64_t examples = run_.examples();
  if (examples == 0) evaluator.schedule_after(0, now);  // intervals count from the first update
  if (!evaluator.is_due(examples, now) || !run_.take_turn(now, out)) return;
  evaluator.schedule_after(examples, now);
  run_.begin_evaluation(EvaluationKind::kRow, run_.replica.sums().image(), now, out);
}

void Monitor::row_measured(Evaluator::Measured outcome, Instant now, RunOutbox& out) {
  // After a stop, the final evaluation follows.
  if (run_.stop || outcome.is_overtaken) return;
  const RunSettings& settings = run_.info.settings;
  const std::vector<HistoryPoint>& history = run_.evaluator.history();
  const bool is_new_row = run_.evaluator.append(outcome.point, outcome.image.scalars, out);
  run_.own.has_news = true;
  const Improvement improvement = improvement_of(history, run_.info.trained_rows());
  if (is_new_row && improvement.best_row == history.size() - 1) {
    run_.evaluator.keep({history.size() - 1, std::move(outcome.image)});
  }
  const double loss = is_numeric(settings.loss) ? outcome.point.test_rmse : outcome.point.test_loss;
  if (settings.min_loss > 0 && loss <= settings.min_loss) {
    run_.request_stop("min_loss", now, out);
  } else if (settings.early_stopping > 0 && improvement.epochs_since >= settings.early_stopping) {
    run_.request_stop("early_stopping", now, out);
  }
}

bool Monitor::on_status(PeerId from, const Status& status, Instant now, RunOutbox& out) {
  const std::size_t known = run_.evaluator.history().size();
  if (run_.final_record || status.history_size <= known) return true;
  if (status.first_point > known) {
    run_.own.peers.find(from)->worked_at = now;  // the row that is due here may be among them
    return false;
  }
  copy_rows(status.first_point, status.points, now, out);
  return true;
}

void Monitor::copy_rows(std::uint64_t first, const std::vector<HistoryPoint>& rows, Instant now,
                        RunOutbox& out) {
  Evaluator& evaluator = run_.evaluator;
  for (std::size_t i = evaluator.history().size() - first; i < rows.size(); ++i) {
    if (!evaluator.append(rows[i], run_.replica.sums().image_scalars(), out)) return;
    evaluator.schedule_after(rows[i].updates, now);
    if (!run_.stop) run_.task_timer.restart(now);
  }
}

PeerId Monitor::best_state_source() const {
  if (run_.final_record || run_.ranking().ahead() > kStandIns) return 0;
  std::uint64_t most = run_.evaluator.rows_considered();
  PeerId source = 0;
  for (const auto& [id, peer] : run_.own.peers.in_run()) {
    if (peer.status.kept_rows <= most) continue;
    if (peer.status.kept_rows > run_.evaluator.history().size()) continue;  // not known here yet
    most = peer.status.kept_rows;
    source = id;
  }
  return source;
}

}  // namespace hogwild::sgd
