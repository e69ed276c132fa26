#pragma once

// sgd/job/advice/ tells the user what may be wrong with a job. It never changes the model.
//
//   describe_outliers()  names extreme values in the data, before training (outlier_warning.hpp)
//   advise()             turns the final evaluation into warnings and remedies (this file)
//   describe_leak()      doubts a model that is nearly always right (leak_warning.hpp)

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
    "not use it; try more --epochs, fewer nodes, or clipping extreme values in the data";

/// Names the sizes from which the memory for the model of `spec` follows, such as "35505 features
/// for each of 1311 classes".
[[nodiscard]] std::string describe_model_size(const RunSpec& spec);
/// Returns the ways to shrink the model of `spec`, as a phrase that starts with "use".
[[nodiscard]] std::string suggest_smaller_model(const RunSpec& spec);
/// Returns the advice for a process that lacks the memory for the refinement of `spec`.
[[nodiscard]] std::string describe_memory_shortage(const RunSpec& spec);

/// Returns true if the refinement ended before it had found the optimum, or the best λ.
[[nodiscard]] bool is_far_from_optimum(const EvaluationReport& result);

/// Returns a warning that names each figure of `metrics` in which a constant prediction is as good
/// as the model, or nullopt if there is no such figure.
[[nodiscard]] std::optional<std::string> describe_poor_metrics(const Metrics& metrics);

/// Returns one line of warnings and remedies for the final model of the job `spec`, or nullopt if
/// nothing is wrong. `result` is its final evaluation, and `reason` says why it stopped. The line
/// quotes nothing from the data.
[[nodiscard]] std::optional<std::string> advise(const RunSpec& spec, const EvaluationReport& result,
                                                std::span<const HistoryPoint> history,
                                                StopReason reason);

/// Returns a hint if the model of `spec` is large, and --min-count 2 would at least halve it.
[[nodiscard]] std::optional<std::string> suggest_min_count(const RunSpec& spec);

/// Returns a hint if over half of the hash buckets of `spec` are in use, and there could be more.
[[nodiscard]] std::optional<std::string> suggest_more_hash_bits(const RunSpec& spec);

}  // namespace hogwild::sgd
