#pragma once

// sgd/job/advice/ warns the user about possible problems with a job. It never changes the model.
//
//   describe_outliers()  reports extreme values in the data, before training (outlier_warning.hpp)
//   advise()             turns the final evaluation into warnings and remedies (this file)
//   describe_leak()      warns if a model is suspiciously accurate (leak_warning.hpp)

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sgd/job/run_spec.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::sgd {

/// The advice for a model that diverged.
inline constexpr std::string_view kDivergedWarning =
    "training diverged: the model fits the training rows far worse than an untrained model, so do "
    "not use it. Increase --epochs, use fewer nodes, or clip extreme values in the data";

/// Describes the dimensions that determine the memory usage of the model of `spec`, such as "35505
/// features for each of 1311 classes".
[[nodiscard]] std::string describe_model_size(const RunSpec& spec);
/// Returns suggestions for shrinking the model of `spec`, as a phrase that starts with "use".
[[nodiscard]] std::string suggest_smaller_model(const RunSpec& spec);
/// Returns the advice to show if there is not enough memory for the refinement of `spec`.
[[nodiscard]] std::string describe_memory_shortage(const RunSpec& spec);

/// Returns true if the refinement stopped before finding the optimum or the best λ.
[[nodiscard]] bool is_far_from_optimum(const EvaluationReport& result);

/// Returns a warning that lists the `metrics` on which the model is no better than a constant
/// prediction, or nullopt if there are none.
[[nodiscard]] std::optional<std::string> describe_poor_metrics(const Metrics& metrics);

/// Returns a single line of warnings and suggested fixes for the final model of the job `spec`, or
/// nullopt if nothing is wrong. `result` is the final evaluation, and `reason` is why training
/// stopped. The line contains no values from the data.
[[nodiscard]] std::optional<std::string> advise(const RunSpec& spec, const EvaluationReport& result,
                                                std::span<const HistoryPoint> history,
                                                StopReason reason);

/// Returns a hint if the model of `spec` is large, and --min-count 2 would at least halve it.
[[nodiscard]] std::optional<std::string> suggest_min_count(const RunSpec& spec);

/// Returns a hint if over half of the hash buckets of `spec` are in use, and --hash can still be
/// increased.
[[nodiscard]] std::optional<std::string> suggest_more_hash_bits(const RunSpec& spec);

}  // namespace hogwild::sgd
