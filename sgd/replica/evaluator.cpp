#include "sgd/replica/evaluator.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <utility>

#include "sgd/learn/rule.hpp"

namespace hogwild::sgd {

Evaluator::Evaluator(const RunInfo& info, Instant now)
    : info_(info), loss_scale_(info.loss_scale()), scalars_(info.layout().scalar_count(), 0) {
  schedule_after(0, now);
}

bool Evaluator::is_due(std::uint64_t examples, Instant now) const {
  if (is_busy() || !has_room(history_, examples)) return false;
  if (info_.epochs_of(examples) >= next_mark_) return true;
  if (info_.settings.loss_interval.in_updates) return examples >= next_updates_;
  // A clock would make runs differ that should be equal.
  return !info_.settings.is_reproducible() && now >= next_at_;
}

void Evaluator::schedule_after(std::uint64_t examples, Instant now) {
  const Interval& interval = info_.settings.loss_interval;
  next_mark_ = next_mark(info_.epochs_of(examples));
  next_at_ = now + std::chrono::milliseconds(interval.in_updates ? 0 : interval.amount);
  next_updates_ = examples + std::min(interval.amount, ByteReader::kMostCounted);
}

EvaluationRequest Evaluator::begin(EvaluationKind kind, SumsImage image, double at_s) {
  assert(!current_);
  current_ = {++last_number_, kind, at_s, image, history_.size()};
  return {last_number_, kind != EvaluationKind::kRow, std::move(image)};
}

std::optional<Evaluator::Measured> Evaluator::complete(const EvaluationReport& report) {
  if (!current_ || report.number != current_->number) return std::nullopt;
  Current done = std::move(*current_);
  current_.reset();
  const std::vector<std::int64_t>& scalars = done.image.scalars;
  const auto grown = [&](std::uint32_t cell) {
    return static_cast<double>(scalars[cell] - scalars_[cell]);
  };
  HistoryPoint point{.t_seconds = done.at_s,
                     .updates = done.image.examples(),
                     .test_loss = report.test_loss,
                     .test_accuracy = report.test_accuracy,
                     .test_rmse = report.test_rmse,
                     .test_r2 = report.test_r2};
  if (const double examples = grown(SumsLayout::kExamples); examples > 0) {
    const std::uint32_t width = info_.constants.labels.column_count();
    double loss = 0.0;
    double errors = 0.0;
    for (std::uint32_t c = 0; c < width; ++c) {
      loss += grown(SumsLayout::loss(c)) * kCurvatureUnit;
      errors += grown(SumsLayout::errors(c));
    }
    point.train_loss = loss_scale_ * loss / examples;
    if (!info_.constants.labels.is_numeric())
      point.train_accuracy = 1.0 - errors / (examples * width);
  } else if (!history_.empty()) {
    point.train_loss = history_.back().train_loss;
    point.train_accuracy = history_.back().train_accuracy;
  }
  return Measured{done.kind, point, std::move(done.image), history_.size() != done.rows};
}

bool Evaluator::append(HistoryPoint point, std::vector<std::int64_t> scalars, RunOutbox& out) {
  if (history_.size() >= kMostHistoryPoints) return false;
  // Members that went on from checkpoints do not agree on when the run began.
  if (!history_.empty()) point.t_seconds = std::max(point.t_seconds, history_.back().t_seconds);
  history_.push_back(point);
  scalars_ = std::move(scalars);
  out.events.push_back({RunEventType::kPoint});
  return true;
}

void Evaluator::set_history(std::vector<HistoryPoint> history, std::vector<std::int64_t> scalars,
                            Instant now) {
  history_ = std::move(history);
  scalars_ = std::move(scalars);
  schedule_after(history_.empty() ? 0 : history_.back().updates, now);
}

void Evaluator::consider(KeptState kept) {
  // After a partition, the history has rows of both sides, and each side has its own best state.
  const auto loss = [this](const KeptState& state) { return history_[state.row].test_loss; };
  if (stands_for_row(kept) && !(kept_ && stands_for_row(*kept_) && loss(*kept_) < loss(kept))) {
    keep(std::move(kept));
  } else if (kept.row < history_.size()) {
    useless_rows_ = kept.row + 1;
  }
}

}  // namespace hogwild::sgd
