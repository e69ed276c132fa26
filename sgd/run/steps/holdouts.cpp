#include "sgd/run/steps/holdouts.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "sgd/learn/metrics/evaluation_report.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if requests to `peer` have failed for so long that it is left out, like a dead one.
bool is_unreachable(const Peer& peer) {
  return peer.failing_since && peer.retry_at - *peer.failing_since > kMaxBarrierWait;
}

}  // namespace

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

bool Holdouts::has_result_of(PeerId id) const {
  return results_.contains(id) && results_.at(id).applied_hash == run_.replica().applied_hash();
}

bool Holdouts::is_missing(PeerId id, const Peer& peer, Instant now) const {
  const std::uint64_t hash = run_.replica().applied_hash();
  const Heartbeat& heartbeat = peer.heartbeat;
  // The barrier may have passed on another member's word, before this peer's heartbeats show that.
  const bool may_lag =
      now - run_.lifecycle().state_since() <= run_.timeouts().extended(kMaxBarrierWait);
  const bool has_final_state =
      may_lag || (heartbeat.phase == Phase::kStopped && heartbeat.applied_hash == hash);
  return run_.spec().settings.has_private_test && heartbeat.has_test && !is_unreachable(peer) &&
         has_final_state && !has_result_of(id);
}

std::vector<PeerId> Holdouts::list_missing(Instant now) const {
  std::vector<PeerId> missing;
  for (const auto& [id, peer] : run_.peers().in_run()) {
    if (is_missing(id, peer, now)) missing.push_back(id);
  }
  return missing;
}

PeerId Holdouts::next_source() const {
  for (const auto& [id, peer] : run_.peers().in_run()) {
    if (!has_result_of(id) && peer.heartbeat.holdout_hash == run_.replica().applied_hash() &&
        !is_unreachable(peer))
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
