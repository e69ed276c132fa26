#include "sgd/job/stages/outcome.hpp"

#include <cmath>
#include <utility>

#include "sgd/job/stages/stop_rule.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if the refinement, if one was planned, and the check for divergence were done.
bool has_all_steps(const RunSpec& spec, const EvaluationReport& result, StopReason reason) {
  // With --max-time, the user accepts a partly refined model.
  // An update (--init) has no such model.
  const bool is_refinement_done = (reason == StopReason::kMaxTime && !spec.initial) ||
                                  (result.solution && !result.solution->is_cancelled);
  return result.is_checked && (spec.settings.refinement == Refinement::kNone || is_refinement_done);
}

/// Returns true if the run went on without the test rows that were meant to stop it.
bool has_lost_stop_rule(const RunSettings& settings, const EvaluationReport& result,
                        StopReason reason) {
  return settings.stops_on_test_loss() && std::isnan(result.test_loss) &&
         reason != StopReason::kMinLoss;
}

/// Returns the first reason, in order of precedence, why the job was not completed as specified.
std::optional<Shortfall> find_shortfall(const RunSpec& spec, const EvaluationReport& result,
                                        const RunEnd& end) {
  if (end.stop_reason == StopReason::kInterrupted) return Shortfall::kInterrupted;
  if (result.update_test.is_refused) return Shortfall::kUpdateRefused;
  if (result.has_diverged) return Shortfall::kDiverged;
  if (end.stop_reason == StopReason::kOverflow) return Shortfall::kOverflowed;
  if (end.rows_missing > 0 || end.stop_reason == StopReason::kDataMissing) {
    return Shortfall::kRowsMissing;
  }
  if (!has_all_steps(spec, result, end.stop_reason) ||
      has_lost_stop_rule(spec.settings, result, end.stop_reason)) {
    return Shortfall::kStepSkipped;
  }
  return std::nullopt;
}

}  // namespace

std::string_view Outcome::name() const { return is_incomplete() ? "incomplete" : "complete"; }

std::optional<std::string_view> Outcome::reason() const {
  if (!shortfall) return std::nullopt;
  switch (*shortfall) {
    case Shortfall::kInterrupted:
      return "interrupted";
    case Shortfall::kDiverged:
      return "diverged";
    case Shortfall::kOverflowed:
      return "overflowed";
    case Shortfall::kRowsMissing:
      return "rows_missing";
    case Shortfall::kStepSkipped:
      return "step_skipped";
    case Shortfall::kUpdateRefused:
      return "update_refused";
  }
  std::unreachable();
}

Outcome derive_outcome(const RunSpec& spec, const EvaluationReport& result, const RunEnd& end) {
  return {find_shortfall(spec, result, end)};
}

}  // namespace hogwild::sgd
