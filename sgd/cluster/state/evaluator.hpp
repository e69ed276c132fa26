#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/cluster/messages/outbox.hpp"
#include "sgd/cluster/messages/snapshot.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {

/// The purpose of an evaluation, which also determines the state that is evaluated.
enum class EvaluationKind : std::uint8_t {
  kPeriodic,  ///< Evaluates the current state during training, to add a history row.
  kEndOfSgd,  ///< Evaluates the final state before the refinement changes the model.
  /// Evaluates the final state, and also computes the metrics on the training set.
  kFinal,
};

/// Holds a run's evaluation history, and schedules the next evaluation. It only creates requests
/// and processes reports; the caller of Run computes the metrics.
///
/// Every member keeps a copy of the history, so that any member can take over from the coordinator.
/// At most one evaluation is in progress at a time.
///
/// Thread safety: network thread only.
class Evaluator {
 public:
  /// `spec` must outlive this object.
  Evaluator(const RunSpec& spec, Instant now);

  /// Returns true if a state with `updates` updates should be evaluated now. Evaluations are due
  /// after each --loss-interval and at fixed epochs (0.1, 0.2, 0.5, 1, 2, …). If the test loss can
  /// stop the run, an evaluation is also due after every epoch. Returns false while an evaluation
  /// is in progress, or if the history has no room for another row.
  [[nodiscard]] bool is_due(std::uint64_t updates, Instant now) const;
  /// Schedules the next evaluation, assuming that the previous one took place at time `now` with
  /// `updates` updates. Any evaluations that were due earlier are skipped.
  void schedule_after(std::uint64_t updates, Instant now);

  /// Reserves the evaluator while the sums are being copied for begin().
  void reserve(EvaluationKind kind) { reserved_ = kind; }
  [[nodiscard]] std::optional<EvaluationKind> reserved() const { return reserved_; }
  /// Returns true if an evaluation is reserved or in progress.
  [[nodiscard]] bool is_busy() const { return reserved_ || pending_; }
  /// Returns true if an evaluation is in progress and its EvaluationRequest::number is `number`.
  [[nodiscard]] bool is_busy_with(std::uint64_t number) const {
    return pending_ && pending_->number == number;
  }
  /// Starts an evaluation of `sums` and returns the request for the caller to carry out. `at_s` is
  /// the time since the start of the run, which is recorded in the history row.
  /// REQUIRES: no evaluation is in progress.
  [[nodiscard]] EvaluationRequest begin(EvaluationKind kind,
                                        std::shared_ptr<const SumsSnapshot> sums, double at_s);

  /// Cancels the evaluation in progress, so that its report will be ignored.
  void cancel() { pending_.reset(); }

  /// The result of a completed evaluation.
  struct Outcome {
    EvaluationKind kind;
    HistoryPoint point;  ///< The new history row. complete() does not append it to the history.
    std::shared_ptr<const SumsSnapshot> sums;  ///< The state that was evaluated.
    bool is_superseded;  ///< True if the history changed during the evaluation.
  };
  /// Completes the evaluation in progress, and combines `report` with the training loss since the
  /// last history row. Returns nullopt if `report` belongs to a different request.
  [[nodiscard]] std::optional<Outcome> complete(const EvaluationReport& report);

  /// Returns the run's evaluations so far, oldest first.
  [[nodiscard]] const std::vector<HistoryPoint>& history() const { return history_; }
  /// Appends `point` to the history, and adds a HistoryChanged notice to `out`. `scalars` are the
  /// state's counters (SumsSnapshot::scalars) at that point. They are the baseline for the next
  /// point's training loss. Returns false if the history is full.
  bool append(HistoryPoint point, std::vector<std::int64_t> scalars, RunOutbox& out);
  /// Copies the test metrics of `point` to the last row, unless that row has its own. Only the
  /// final evaluation covers private test rows. REQUIRES: the last row evaluates the state of
  /// `point`.
  void add_missing_test_metrics(const HistoryPoint& point);
  /// Removes the refined model's point from the history, if present, because the run will be
  /// finalized again.
  void drop_refined_point();
  /// Replaces the history and reschedules the next evaluation. `scalars` holds the state's counters
  /// as of the last history row.
  void set_history(std::vector<HistoryPoint> history, std::vector<std::int64_t> scalars,
                   Instant now);

 private:
  struct PendingEvaluation {
    std::uint64_t number;
    EvaluationKind kind;
    double at_s;
    std::shared_ptr<const SumsSnapshot> sums;
    std::size_t rows;  ///< The size of the history when the evaluation began.
  };

  const RunSpec& spec_;
  /// The next epoch that triggers an evaluation; see next_milestone_epoch().
  double next_milestone_ = 0;
  Instant next_at_{};
  std::uint64_t next_updates_ = 0;
  /// The last request number. It starts at the run id, so that a late report from another run does
  /// not match any request.
  std::uint64_t last_number_ = spec_.id.bits;
  std::optional<EvaluationKind> reserved_;
  std::optional<PendingEvaluation> pending_;
  std::vector<HistoryPoint> history_;
  std::vector<std::int64_t> scalars_;  ///< The state's counters at the last history row.
};

}  // namespace hogwild::sgd
