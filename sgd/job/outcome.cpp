#include "sgd/job/outcome.hpp"

#include <utility>

namespace hogwild::sgd {
namespace {

bool has_all_steps(const RunSpec& spec, const EvaluationReport& result) {
  const bool is_finished = result.solution && !result.solution->is_cancelled;
  return result.is_checked && (spec.settings.finish == Finish::kNone || is_finished) &&
         (!spec.is_calibrated() || !result.sigmoids.empty());
}

std::optional<Shortfall> find_shortfall(const RunSpec& spec, const EvaluationReport& result,
                                        const RunEnd& end) {
  if (end.is_interrupted) return Shortfall::kInterrupted;
  if (result.has_diverged) return Shortfall::kDiverged;
  if (end.has_overflowed) return Shortfall::kOverflowed;
  if (end.missing_rows > 0) return Shortfall::kRowsMissing;
  if (!has_all_steps(spec, result)) return Shortfall::kStepSkipped;
  return std::nullopt;
}

}  // namespace

std::string_view Outcome::name() const {
  if (is_incomplete()) return "incomplete";
  return is_partial() ? "partial" : "complete";
}

std::optional<std::string_view> Outcome::reason() const {
  if (is_partial()) return "no_majority";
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
  }
  std::unreachable();
}

Outcome derive_outcome(const RunSpec& spec, const EvaluationReport& result, const RunEnd& end) {
  return {find_shortfall(spec, result, end), end.has_majority};
}

}  // namespace hogwild::sgd
