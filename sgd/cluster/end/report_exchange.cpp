#include "sgd/cluster/end/report_exchange.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {

void ReportExchange::on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now,
                                  RunOutbox& out) {
  if (const auto& running = heartbeat.running) {
    const bool has_whole_history = stop_rules_.on_heartbeat(from, *running, now, out);
    if (!has_whole_history) needs_report_ = true;
  }

  if (heartbeat.ending) {
    termination_.on_heartbeat(heartbeat, now, out);
    if (termination_.needs_report_from(heartbeat)) needs_report_ = true;
  }
}

std::optional<FetchTarget> ReportExchange::find_target() const {
  const RunId run = state_.spec().id;
  if (needs_report_ && local_.lifecycle().phase() != Phase::kDone) {
    auto donors = local_.peers().filter_in_run([&](const Peer& peer) {
      const auto& running = peer.heartbeat.running;
      const bool has_more_history = !local_.lifecycle().final_record() && running &&
                                    running->history_size > state_.evaluator().history().size();
      return termination_.needs_report_from(peer.heartbeat) || has_more_history;
    });

    // A member that has helped to measure the refined model need not download it again.
    const bool has_model = state_.refinement().refined_model() && !needs_full_report_;
    const TransferKind kind = has_model ? TransferKind::kBriefReport : TransferKind::kReport;
    if (!donors.empty()) return FetchTarget{{kind, run}, std::move(donors), /*is_for_all=*/true};
  }

  if (auto donors = find_members_ahead_in_refinement(); !donors.empty()) {
    return FetchTarget{{TransferKind::kReport, run}, std::move(donors), /*is_for_all=*/true};
  }
  return std::nullopt;
}

/// Returns the members whose saved pass is at least RefinementProgress::kMaxLag passes ahead.
std::vector<PeerId> ReportExchange::find_members_ahead_in_refinement() const {
  if (local_.lifecycle().final_record()) return {};
  // The last pass counts as known too. A member that takes part in the passes needs no transfer,
  // because its next task tells it which request to save.
  const std::uint64_t known =
      std::max(state_.refinement().saved_pass(), state_.refinement().last_pass());
  return local_.peers().filter_in_run([&](const Peer& peer) {
    return peer.heartbeat.saved_pass() >= known + RefinementProgress::kMaxLag;
  });
}

RunJob ReportExchange::make_decoder(TransferKind kind, FetchResult fetched) {
  auto read = [chunks = std::move(fetched.chunks), spec = state_.shared_spec(),
               known = state_.refinement().refined_model()]() mutable {
    return decode<RunReport>(std::exchange(chunks, {}), *spec, known);
  };
  const auto use = [this, kind, from = fetched.from](std::optional<RunReport> report, Instant at,
                                                     RunOutbox& later) {
    adopt(std::move(report), kind, from, at, later);
  };
  return make_job(std::move(read), use);
}

/// Adopts the final record of `report`, or else its history and its saved pass. `report` is empty
/// if it did not decode.
void ReportExchange::adopt(std::optional<RunReport> report, TransferKind kind, PeerId from,
                           Instant now, RunOutbox& out) {
  if (!report && kind == TransferKind::kBriefReport) {
    needs_full_report_ = true;  // The report may name another model than this member has.
    return;
  }
  if (!report) {
    out.events.push_back(notice::InvalidObject{from, "result"});
    local_.peers().record_response(from, /*is_success=*/false, now);
    return;
  }

  needs_report_ = false;
  if (report->final_record) {
    termination_.adopt(*report->final_record, now, out);
  } else if (!local_.lifecycle().final_record()) {
    stop_rules_.copy_rows(/*first=*/0, report->history, now, out);
    state_.refinement().save(std::move(report->refinement));
  }
}

Encoder ReportExchange::make_encoder(TransferKind kind) const {
  const auto& record = local_.lifecycle().final_record();
  const RunReport report{state_.evaluator().history(), record,
                         record ? nullptr : state_.refinement().saved()};
  const bool has_model = report.refinement || (record && record->result.solution);

  // A brief report has only the hash of the model, which its readers know already.
  const auto known =
      record && kind == TransferKind::kBriefReport ? record->result.solution : nullptr;
  auto encoder = [report, known, spec = state_.shared_spec()] {
    return encode(report, *spec, known);
  };
  return {std::move(encoder), has_model ? count_model_bytes(state_.spec()) : 0};
}

}  // namespace hogwild::sgd
