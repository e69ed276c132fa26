#include "sgd/run/steps/holdouts.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::sgd {

void Holdouts::evaluate_if_due(Instant now, RunOutbox& out) {
  const std::uint64_t hash = run_.replica().applied_hash();
  if (!run_.spec().settings.has_private_test || !run_.can_evaluate() || run_.is_evaluating() ||
      run_.peers().in_run().empty() || (local_result_ && local_result_->applied_hash == hash)) {
    return;
  }
  evaluated_hash_ = hash;
  run_.begin_evaluation(EvaluationKind::kHoldout, now, out);
}

void Holdouts::on_evaluated(const EvaluationReport& report, Instant now) {
  local_result_ = {evaluated_hash_, report};
  run_.local().ticks().announce_change(now);
}

// A member whose requests have failed for a long time is left out, like a dead one.
bool Holdouts::is_missing(PeerId id, const Peer& peer) const {
  const std::uint64_t hash = run_.replica().applied_hash();
  const Heartbeat& heartbeat = peer.heartbeat;
  const bool is_unreachable =
      peer.failing_since && peer.retry_at - *peer.failing_since > kMaxBarrierWait;
  return run_.spec().settings.has_private_test && heartbeat.has_test && !is_unreachable &&
         heartbeat.phase == Phase::kStopped && heartbeat.applied_hash == hash &&
         !(results_.contains(id) && results_.at(id).applied_hash == hash);
}

bool Holdouts::is_missing_results() const {
  return std::ranges::any_of(run_.peers().in_run(), [this](const auto& entry) {
    return is_missing(entry.first, entry.second);
  });
}

PeerId Holdouts::next_source() const {
  for (const auto& [id, peer] : run_.peers().in_run()) {
    if (is_missing(id, peer) && peer.heartbeat.holdout_hash == peer.heartbeat.applied_hash)
      return id;
  }
  return 0;
}

EvaluationReport Holdouts::merge_into(EvaluationReport report) const {
  std::vector<EvaluationReport> others;
  for (const auto& [id, result] : results_) {
    if (result.applied_hash == run_.replica().applied_hash()) others.push_back(result.report);
  }
  return others.empty() ? report : merge_test_results(std::move(report), others);
}

}  // namespace hogwild::sgd
