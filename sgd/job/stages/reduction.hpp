#pragma once

// After SGD, a job accesses its training rows only by requesting a *reduction*, which is a sum over
// all partitions. An answer depends only on the request and the rows, so any reader may compute it,
// at any time and more than once. The answers for disjoint partitions add up to the total.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "sgd/job/refinement.hpp"
#include "sgd/job/stages/job_rows.hpp"
#include "sgd/job/training_sums.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/refinement/passes/sum_rows.hpp"

namespace hogwild::sgd {

struct DataSummary;
struct RowEvidence;
struct ShardStatistics;

/// Selects what a ReduceRequest asks for.
enum class ReduceKind : std::uint8_t {
  kReading,     ///< Members parse their segments and keep the rows. There is no result.
  kStatistics,  ///< The DataSummary used to plan the job. Computed by the loader.
  kUpdateTest,  ///< The TrainingSums of the --init model. Used if no member reads all rows.
  kPass,        ///< One pass of the refinement.
  kMoments,     ///< The sums of a MomentAccumulator, if the job has a recipe.
  kMetrics,     ///< The TrainingSums, and the results on private test rows.
};

/// A request for one sum. It also contains everything that another coordinator needs to resume from
/// this point.
struct ReduceRequest {
  ReduceKind kind = ReduceKind::kPass;
  std::shared_ptr<const SolverPass> pass{};  ///< For kPass, the pass to compute.
  /// The model to evaluate for kMetrics. Its pass count is 0 unless it was refined.
  std::shared_ptr<const Solution> model{};
  /// If `kind` is kMetrics and the final model has a recipe, this holds the model's term means and
  /// unseen features. Otherwise, it is null.
  std::shared_ptr<const TermStatistics> terms{};
  /// For kStatistics, the statistics collected so far from shards that are jointly fitting a
  /// recipe.
  std::shared_ptr<const ShardStatistics> shard_statistics{};
  /// For kStatistics, the number of the first row of each segment. It is filled in only if
  /// the held-out rows matter, and an earlier reduction has counted the rows.
  std::vector<std::uint64_t> segment_starts{};
  /// For kStatistics, true if the summaries must include their ClassPairs.
  bool needs_class_pairs = false;
  /// For kStatistics, the evidence on the recipe of a --split run from each earlier round.
  std::vector<std::shared_ptr<const RowEvidence>> evidence{};

  /// Returns true if the request contains weights from which a refinement could resume.
  [[nodiscard]] bool has_weights() const { return pass || model; }
  /// Returns the number of passes that the refinement has requested so far, or 0 if unknown.
  [[nodiscard]] std::uint64_t passes() const {
    if (model) return model->passes;
    return pass ? pass->state.passes : 0;
  }
};

/// The answer to a ReduceRequest, covering a subset of the partitions. Only the fields relevant to
/// the request's kind are filled in.
struct ReduceAnswer {
  PassSums pass{};
  std::vector<float> moments{};
  TrainingSums training{};
  MetricSums private_test{};
  /// The summaries of disjoint partitions.
  std::vector<std::shared_ptr<const DataSummary>> summaries{};

  /// Merges `other` into this answer. `other` must answer the same request for different
  /// partitions.
  void add(ReduceAnswer other);
};

/// A function that computes the requested sum over all partitions of a job. It returns nullopt on
/// failure.
using Reducer = std::function<std::optional<ReduceAnswer>(ReduceRequest)>;

/// Answers `request` for `partitions` of the job `spec`, whose update rule is `rule`. Returns
/// nullopt if the rows are missing or unreadable. Cancelling `resources` stops refinement passes
/// and the loading of rows. If `is_abandoned` returns true, the computation stops regardless of the
/// kind of request. In a reproducible run, the result does not depend on the number of threads.
/// REQUIRES: `partitions` are in ascending order, and this process is one of their readers.
[[nodiscard]] std::optional<ReduceAnswer> answer_reduction(
    const ReduceRequest& request, const RunSpec& spec, const UpdateRule& rule, const JobRows& rows,
    std::span<const Partition> partitions, const PassResources& resources,
    const CancelCheck& is_abandoned = {});

/// Returns the metric sums for the model `weights` on the `test` rows. May throw UnreadableRows.
/// With --split, only the held-out rows of `partitions` are included. If `is_final` is true, the
/// result includes the detailed metrics. If `terms` is not null, unseen values are imputed as in
/// prediction.
[[nodiscard]] MetricSums sum_test_metrics(const Weights& weights, const RunSpec& spec,
                                          const UpdateRule& rule, const TrainingRows& test,
                                          std::span<const Partition> partitions, bool is_final,
                                          unsigned threads, const TermStatistics* terms = nullptr);

}  // namespace hogwild::sgd
