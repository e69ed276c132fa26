#pragma once

#include <functional>

#include "sgd/job/stages/reduction.hpp"

namespace hogwild::sgd {

/// Holds the resources and the callbacks of finish_training().
struct EvaluationOptions {
  PassResources resources{};
  /// A callback that returns true once the --max-time limit is reached, which ends the refinement.
  /// May be empty.
  CancelCheck is_out_of_time{};
  /// Computes sums over all partitions. If empty, this process computes the sums by itself.
  Reducer sum{};
  /// The state to resume from, which is either the last pass or the refined model saved by a
  /// previous coordinator. May be null.
  const ReduceRequest* resume = nullptr;
};

/// Evaluates the SGD model in `request` on the test rows, to produce one point on the learning
/// curve. `rule` is the update rule of the job `spec`. Without test rows, or if they are divided
/// among the members, all metrics are unknown.
///
/// Makes a pass over the test rows, so do not call it on the network thread.
[[nodiscard]] EvaluationReport evaluate_state(const EvaluationRequest& request, const RunSpec& spec,
                                              const UpdateRule& rule, const JobRows& rows,
                                              unsigned threads);

/// Performs the steps after SGD: runs the refinement from the state in `request`, evaluates the
/// final model, and checks it for divergence. `rule` is the update rule of the job `spec`.
///
/// These steps need sums over all partitions. If a sum fails, its step is missing from the report,
/// and the outcome of the job is incomplete. If only the test rows are missing, the test metrics
/// are unknown but the other steps still run.
///
/// Makes passes over all rows, so do not call it on the network thread.
[[nodiscard]] EvaluationReport finish_training(const EvaluationRequest& request,
                                               const RunSpec& spec, const UpdateRule& rule,
                                               const JobRows& rows,
                                               const EvaluationOptions& options = {});

/// Creates a HistoryPoint from `report`, for a model that has trained for `t_seconds` and the given
/// number of `updates`.
[[nodiscard]] HistoryPoint make_history_point(const EvaluationReport& report, double t_seconds,
                                              std::uint64_t updates);

/// Sets the training loss and accuracy of `point` to the averages over the rows processed between
/// two snapshots. `before` and `after` are the SumsSnapshot::scalars of these snapshots. Does
/// nothing if no rows were processed, or if the run uses --init (which discards the SGD model).
void set_progressive_metrics(const RunSpec& spec, std::span<const std::int64_t> before,
                             std::span<const std::int64_t> after, HistoryPoint& point);

}  // namespace hogwild::sgd
