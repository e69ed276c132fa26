#include "sgd/job/stages/outcome.hpp"

#include <algorithm>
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

/// Returns true if the result has far fewer updates than were trained. That happens if a node
/// learns that SGD has stopped, but cannot get the deltas of the other nodes.
bool lacks_updates(const RunSpec& spec, const RunEnd& end) {
  // Updates beyond the job's length only repeat work, as after a network partition.
  auto expected = static_cast<double>(end.updates_at_stop);
  if (spec.max_updates() > 0) expected = std::min(expected, spec.max_updates());

  // The margin covers the last deltas of nodes that have crashed. The send window limits those to
  // about 2 % of the job for each node.
  constexpr double kMinShare = 0.9;
  return static_cast<double>(end.updates) < kMinShare * expected;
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
  // A refinement that converges reaches the same model from any starting point.
  const bool has_converged = result.solution && result.solution->has_converged;
  if (!has_converged && lacks_updates(spec, end)) return Shortfall::kUpdatesMissing;
  if (!has_all_steps(spec, result, end.stop_reason) ||
      has_lost_stop_rule(spec.settings, result, end.stop_reason)) {
    return Shortfall::kStepSkipped;
  }
  return std::nullopt;
}

}  // namespace

bool has_reached_goal(const RunSpec& spec, const RunEnd& end) {
  using enum StopReason;
  const bool is_goal =
      end.stop_reason == kEpochs || end.stop_reason == kUpdates || end.stop_reason == kMinLoss;
  return is_goal && end.rows_missing == 0 && !lacks_updates(spec, end);
}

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
    case Shortfall::kUpdatesMissing:
      return "updates_missing";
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
