#include "sgd/cluster/state/evaluator.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/job/stages/finalize.hpp"

namespace hogwild::sgd {

Evaluator::Evaluator(const RunSpec& spec, Instant now)
    : spec_(spec), scalars_(spec.layout().scalar_count(), 0) {
  schedule_after(0, now);
}

bool Evaluator::is_due(std::uint64_t updates, Instant now) const {
  if (is_busy() || !can_add_history_point(history_, updates)) return false;
  if (spec_.to_epochs(updates) >= next_milestone_) return true;
  if (spec_.settings.loss_interval.in_updates) return updates >= next_updates_;
  // A reproducible run must not depend on the clock.
  return !spec_.settings.is_reproducible() && now >= next_at_;
}

void Evaluator::schedule_after(std::uint64_t updates, Instant now) {
  const double epoch = spec_.to_epochs(updates);
  next_milestone_ = next_milestone_epoch(epoch);
  if (spec_.settings.stops_on_test_loss()) {
    next_milestone_ = std::min(next_milestone_, std::floor(epoch) + 1);
  }

  // --loss-interval is either a time or a number of updates.
  // is_due() reads only the matching field.
  const Interval& interval = spec_.settings.loss_interval;
  next_at_ = now + std::chrono::milliseconds(interval.in_updates ? 0 : interval.amount);
  next_updates_ = updates + std::min(interval.amount, ByteReader::kMaxCounter);
}

EvaluationRequest Evaluator::begin(EvaluationKind kind, std::shared_ptr<const SumsSnapshot> sums,
                                   double at_s) {
  assert(!pending_);
  reserved_.reset();
  ++last_number_;
  pending_ = {
      .number = last_number_, .kind = kind, .at_s = at_s, .sums = sums, .rows = history_.size()};
  return {
      .number = last_number_, .is_final = kind == EvaluationKind::kFinal, .sums = std::move(sums)};
}

// Turns the `report` of the pending evaluation into a point for the history (the learning curve).
// The point is superseded if the history has changed its length since the evaluation began.
std::optional<Evaluator::Outcome> Evaluator::complete(const EvaluationReport& report) {
  if (!pending_ || report.number != pending_->number) return std::nullopt;
  PendingEvaluation done = std::move(*pending_);
  pending_.reset();

  HistoryPoint point = make_history_point(report, done.at_s, done.sums->updates());
  const bool is_sgd_model = !report.solution;
  if (is_sgd_model) {
    // The training metrics of SGD cover the rows trained since the previous point, at which the
    // counters were `scalars_`. If there were no such rows, the values of that point remain.
    if (!history_.empty()) {
      point.train_loss = history_.back().train_loss;
      point.train_accuracy = history_.back().train_accuracy;
    }
    set_progressive_metrics(spec_, scalars_, done.sums->scalars, point);
  }

  return Outcome{.kind = done.kind,
                 .point = point,
                 .sums = std::move(done.sums),
                 .is_superseded = history_.size() != done.rows};
}

bool Evaluator::append(HistoryPoint point, std::vector<std::int64_t> scalars, RunOutbox& out) {
  if (history_.size() >= kMaxHistoryPoints) return false;

  // Keep the times ascending. Members that resumed from checkpoints disagree on when the run began.
  if (!history_.empty()) point.t_seconds = std::max(point.t_seconds, history_.back().t_seconds);
  history_.push_back(point);
  scalars_ = std::move(scalars);
  out.events.push_back(notice::HistoryChanged{});
  return true;
}

void Evaluator::add_missing_test_metrics(const HistoryPoint& point) {
  HistoryPoint& last = history_.back();
  assert(last.updates == point.updates);
  if (!std::isnan(last.test_loss)) return;

  last.test_loss = point.test_loss;
  last.test_accuracy = point.test_accuracy;
  last.test_rmse = point.test_rmse;
  last.test_r2 = point.test_r2;
}

void Evaluator::drop_refined_point() {
  if (!history_.empty() && history_.back().exact_passes > 0) history_.pop_back();
}

void Evaluator::set_history(std::vector<HistoryPoint> history, std::vector<std::int64_t> scalars,
                            Instant now) {
  history_ = std::move(history);
  scalars_ = std::move(scalars);
  schedule_after(history_.empty() ? 0 : history_.back().updates, now);
}

}  // namespace hogwild::sgd
