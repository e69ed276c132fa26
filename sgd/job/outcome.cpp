#include "sgd/job/outcome.hpp"

namespace hogwild::sgd {
namespace {

bool has_all_steps(const RunSpec& spec, const EvaluationReport& result) {
  return (spec.settings.finish == Finish::kNone || result.solution != nullptr) &&
         (!spec.is_calibrated() || !result.sigmoids.empty());
}

std::optional<Shortfall> find_shortfall(const RunSpec& spec, const EvaluationReport& result,
                                        const RunEnd& end) {
  if (end.is_interrupted) return Shortfall::kInterrupted;
  if (result.has_diverged) return Shortfall::kDiverged;
  if (end.missing_rows > 0) return Shortfall::kRowsMissing;
  if (!has_all_steps(spec, result)) return Shortfall::kStepSkipped;
  return std::nullopt;
}

}  // namespace

std::string_view Outcome::name() const {
  if (is_incomplete()) return "incomplete";
  return is_partial() ? "partial" : "complete";
}

Outcome derive_outcome(const RunSpec& spec, const EvaluationReport& result, const RunEnd& end) {
  return {find_shortfall(spec, result, end), end.has_majority};
}

}  // namespace hogwild::sgd
