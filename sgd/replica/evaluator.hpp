#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/learn/sums_layout.hpp"
#include "sgd/replica/history.hpp"
#include "sgd/replica/run_info.hpp"
#include "sgd/replica/run_outbox.hpp"

namespace hogwild::sgd {

/// The state behind a row of the history, kept because none was better so far.
struct BestModel {
  std::uint64_t row = 0;
  SumsSnapshot sums;
};

/// Which state an evaluation measures, and so what its figures are for.
enum class EvaluationKind : std::uint8_t {
  kPeriodic,   ///< the state as it is, for a row of the history
  kFinal,  ///< the final state, of the training set too
  kBestModel,  ///< the kept state, of the training set too: it becomes the model
};

/// The history of a run, when it gets another row, and the best state of those measured.
///
/// Every member has one, so any of them can go on from the history. One
/// evaluation runs at a time. Threads: network thread only. A core without I/O.
class Evaluator {
 public:
  /// `info` must outlive this object.
  Evaluator(const RunSpec& spec, Instant now);

  /// Whether a state of this many examples should be measured: after each interval, and at each
  /// next_mark(). Never while an evaluation runs, or if the history has no room.
  [[nodiscard]] bool is_due(std::uint64_t updates, Instant now) const;
  /// A state of this many examples is measured now. Rows that were due before are skipped.
  void schedule_after(std::uint64_t updates, Instant now);

  [[nodiscard]] bool is_busy() const { return pending_.has_value(); }
  /// REQUIRES: !is_busy().
  [[nodiscard]] EvaluationRequest begin(EvaluationKind kind, SumsSnapshot sums, double at_s);

  /// A finished evaluation.
  struct Outcome {
    EvaluationKind kind;
    HistoryPoint point;
    SumsSnapshot sums;
    bool is_superseded;  ///< another member's row arrived meanwhile
  };
  /// Ends the evaluation that `report` answers. Returns nothing if that one is not under way.
  [[nodiscard]] std::optional<Outcome> complete(const EvaluationReport& report);

  [[nodiscard]] const std::vector<HistoryPoint>& history() const { return history_; }
  /// Adds a row, of a state with these counters, and reports kPoint. False if the history is full.
  bool append(HistoryPoint point, std::vector<std::int64_t> scalars, RunOutbox& out);
  /// Takes a whole history, and the counters at its newest row.
  void set_history(std::vector<HistoryPoint> history, std::vector<std::int64_t> scalars,
                   Instant now);

  [[nodiscard]] const std::optional<BestModel>& best_model() const { return best_model_; }
  void set_best_model(BestModel state) { best_model_ = std::move(state); }
  /// Whether the state is that of its row here: another nominee may have written other rows since.
  [[nodiscard]] bool matches_history(const BestModel& best_model) const {
    return best_model.row < history_.size() && history_[best_model.row].updates == best_model.sums.updates();
  }
  /// Takes another member's best state if it is one of this history, and better than the kept one.
  void offer_best_model(BestModel best_model);
  /// Another member's best state is only useful if its row is not among this many first ones.
  [[nodiscard]] std::uint64_t rows_considered() const {
    return std::max(best_model_ ? best_model_->row + 1 : 0, rejected_rows_);
  }

 private:
  struct PendingEvaluation {
    std::uint64_t number;
    EvaluationKind kind;
    double at_s;
    SumsSnapshot sums;
    std::size_t rows;  ///< of the history at the beginning
  };

  const RunSpec& spec_;
  double loss_scale_;
  double next_mark_ = 0;
  Instant next_at_{};
  std::uint64_t next_updates_ = 0;
  std::uint64_t last_number_ = spec_.id.bits;  ///< so a late report of another run fits no request
  std::optional<PendingEvaluation> pending_;
  std::vector<HistoryPoint> history_;
  std::vector<std::int64_t> scalars_;  ///< counters at the newest row
  std::optional<BestModel> best_model_;
  std::uint64_t rejected_rows_ =
      0;  ///< up to a row whose state another member keeps, and this one does not want
};

}  // namespace hogwild::sgd
