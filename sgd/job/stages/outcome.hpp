#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"

// Compares the end of a run with its job. The exit code, --model, the checkpoint and every report
// follow from this one comparison. See docs/results.md, "The outcome".

namespace hogwild::sgd {

/// The reason why a job was not done as stated.
enum class Shortfall : std::uint8_t {
  kInterrupted,  ///< A signal or a failure ended the run before its limit.
  kDiverged,     ///< The model fits the training rows far worse than no model.
  kOverflowed,   ///< A gradient sum grew too large, so the run stopped before its limit.
  kRowsMissing,  ///< The model lacks some of the job's training rows.
  kStepSkipped,  ///< A planned step after SGD, such as the exact finish, was not done.
};

/// Says whether a job was done as stated: complete, partial or incomplete.
struct Outcome {
  std::optional<Shortfall> shortfall{};
  bool has_majority = true;  ///< False if other members may have ended with another model.

  [[nodiscard]] bool is_incomplete() const { return shortfall.has_value(); }
  /// Returns true if the job was done, but no majority of the members has confirmed the model.
  [[nodiscard]] bool is_partial() const { return !shortfall && !has_majority; }
  /// Returns "complete", "partial" or "incomplete".
  [[nodiscard]] std::string_view name() const;
  /// Returns the reason as an identifier, such as "rows_missing", unless the outcome is complete.
  [[nodiscard]] std::optional<std::string_view> reason() const;
};

/// The facts about the end of a run that its final evaluation does not show.
struct RunEnd {
  bool is_interrupted = false;
  std::string_view stop_reason{};  ///< One of stop_reason, or the words of a user.
  std::uint64_t missing_rows = 0;
  bool has_majority = true;  ///< True if a majority of the run's members hold this result.
};

/// Returns the outcome of the run `spec`, whose final evaluation is `result`.
[[nodiscard]] Outcome derive_outcome(const RunSpec& spec, const EvaluationReport& result,
                                     const RunEnd& end);

}  // namespace hogwild::sgd
