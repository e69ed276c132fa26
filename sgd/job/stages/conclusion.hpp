#pragma once

#include <functional>
#include <optional>

#include "sgd/job/exact_finish.hpp"
#include "sgd/job/stages/job_rows.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::sgd {

/// Trains the job for `epochs` without the `excluded` rows. Returns nullopt if training overflowed.
/// Several threads may call it at once.
using FoldTrainer = std::function<std::optional<Weights>(RowSpan excluded, double epochs)>;

/// The means of evaluate_state(), and the work that it may save.
struct EvaluationOptions {
  FinishOptions resources{};
  FoldTrainer train_fold{};  ///< Required if the job is calibrated and reserves no rows for that.
  /// False if the objective and the training metrics may stay unknown. The check for divergence
  /// then reads all rows only if a sample of them or `recent_train_loss` looks suspicious.
  bool needs_train_metrics = true;
  double recent_train_loss = 0;  ///< HistoryPoint::train_loss of the last epoch.
  /// Returns true once --max-time is reached, which ends the exact finish. May be empty.
  CancelCheck is_out_of_time{};
};

/// Measures the state in `request` on the test rows. `rule` is the update rule of the job `spec`.
///
/// A final request first concludes the job on the training rows: it runs the exact finish, checks
/// for divergence and calibrates the probabilities. The report shows each of these steps only if it
/// was done. Missing or unreadable training rows therefore lead to an incomplete outcome, whereas
/// such test rows only leave the test metrics unknown.
///
/// Makes passes over the rows, so do not call it on the network thread.
[[nodiscard]] EvaluationReport evaluate_state(const EvaluationRequest& request, const RunSpec& spec,
                                              const UpdateRule& rule, const JobRows& rows,
                                              const EvaluationOptions& options = {});

}  // namespace hogwild::sgd
