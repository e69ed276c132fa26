#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "sgd/job/run_spec.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

// Determines whether a run completed its job. The exit code, the handling of --model and the
// checkpoint, and all reports are based on this one result. See docs/reference/results.md,
// "The outcome".

namespace hogwild::sgd {

/// The reason why a job was not completed as specified.
enum class Shortfall : std::uint8_t {
  kInterrupted,     ///< A signal or a failure ended the run before it reached its stopping limit.
  kDiverged,        ///< The model fits the training rows far worse than an untrained model.
  kOverflowed,      ///< The run stopped early because a gradient sum grew too large.
  kRowsMissing,     ///< Some of the job's rows were not used in training.
  kUpdatesMissing,  ///< The result lacks much of the training that other nodes have done.
  kStepSkipped,     ///< A planned step after SGD, such as the refinement, was not done.
  kUpdateRefused,   ///< The new rows would damage the --init model; see update_check.hpp.
};

/// Records whether a job was completed as specified and, if it was not, the reason.
struct Outcome {
  std::optional<Shortfall> shortfall{};

  [[nodiscard]] bool is_incomplete() const { return shortfall.has_value(); }
  /// Returns "complete" or "incomplete".
  [[nodiscard]] std::string_view name() const;
  /// Returns the reason as an identifier, such as "rows_missing", or nullopt if the job is
  /// complete.
  [[nodiscard]] std::optional<std::string_view> reason() const;
};

/// Information about how a run ended that is not part of its final evaluation.
struct RunEnd {
  StopReason stop_reason = StopReason::kEpochs;
  std::uint64_t rows_missing = 0;
  std::uint64_t updates = 0;          ///< The number of updates in the result.
  std::uint64_t updates_at_stop = 0;  ///< The number of updates on the node that stopped SGD.
};

/// Returns true if the run `spec` has trained as far as its job asks, so that any further updates
/// would only repeat work. A time limit is no such goal, because more nodes achieve more within it.
[[nodiscard]] bool has_reached_goal(const RunSpec& spec, const RunEnd& end);

/// Returns the outcome of the run `spec`, whose final evaluation is `result`.
[[nodiscard]] Outcome derive_outcome(const RunSpec& spec, const EvaluationReport& result,
                                     const RunEnd& end);

}  // namespace hogwild::sgd
