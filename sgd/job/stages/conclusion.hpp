#pragma once

#include <functional>

#include "sgd/job/stages/row_sums.hpp"

namespace hogwild::sgd {

/// The means of evaluate_state(), and the work that it may save.
struct EvaluationOptions {
  FinishOptions resources{};
  /// False if the objective and the training metrics may stay unknown. The check for divergence
  /// then reads all rows only if a sample of them or `recent_train_loss` looks suspicious.
  bool needs_train_metrics = true;
  double recent_train_loss = 0;  ///< HistoryPoint::train_loss of the last epoch.
  /// Returns true once --max-time is reached, which ends the exact finish. May be empty.
  CancelCheck is_out_of_time{};
  SumOverPartitions sum{};             ///< Empty if this process sums all partitions itself.
  const SumRequest* resume = nullptr;  ///< The last known request of an earlier leader.
  std::function<void(std::uint64_t pass)> on_pass{};  ///< If set, is called before each exact pass.
};

/// Measures the state in `request` on the test rows. `rule` is the update rule of the job `spec`.
///
/// A final request first concludes the job with sums over all partitions: it runs the exact finish,
/// calibrates the probabilities and checks for divergence. The report shows each of these steps
/// only if it was done. A sum without a total therefore leads to an incomplete outcome, whereas
/// missing or unreadable test rows only leave the test metrics unknown.
///
/// Makes passes over the rows, so do not call it on the network thread.
[[nodiscard]] EvaluationReport evaluate_state(const EvaluationRequest& request, const RunSpec& spec,
                                              const UpdateRule& rule, const JobRows& rows,
                                              const EvaluationOptions& options = {});

}  // namespace hogwild::sgd
