#pragma once

#include <functional>

#include "sgd/job/stages/reduction.hpp"

namespace hogwild::sgd {

/// Holds the resources and the callbacks of evaluate_state().
struct EvaluationOptions {
  PassResources resources{};
  /// Returns true once --max-time is reached, which ends the exact finish. May be empty.
  CancelCheck is_out_of_time{};
  Reducer sum{};  ///< Empty if this process sums all partitions itself.
  /// A pass or the finished model of an earlier coordinator.
  const ReduceRequest* resume = nullptr;
  std::function<void(std::uint64_t pass)> on_pass{};  ///< If set, is called before each exact pass.
};

/// Measures the state in `request` on the test rows. `rule` is the update rule of the job `spec`.
///
/// A final request first finalizes the job with sums over all partitions: it runs the exact finish
/// and checks for divergence. The report shows each of these steps
/// only if it was done. A sum without a total therefore leads to an incomplete outcome, whereas
/// missing or unreadable test rows only leave the test metrics unknown.
///
/// Makes passes over the rows, so do not call it on the network thread.
[[nodiscard]] EvaluationReport evaluate_state(const EvaluationRequest& request, const RunSpec& spec,
                                              const UpdateRule& rule, const JobRows& rows,
                                              const EvaluationOptions& options = {});

/// Returns the point of the history for `report`, whose model was reached after `t_seconds` and
/// `updates`.
[[nodiscard]] HistoryPoint make_history_point(const EvaluationReport& report, double t_seconds,
                                              std::uint64_t updates);

/// Sets the training loss and accuracy of `point` to those that SGD has seen between two values of
/// SumsSnapshot::scalars, if it has made updates. With --init, they describe no model of the run.
void set_progressive_metrics(const RunSpec& spec, std::span<const std::int64_t> before,
                             std::span<const std::int64_t> after, HistoryPoint& point);

}  // namespace hogwild::sgd
