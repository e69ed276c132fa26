// The TCP transfers of Run, which fetch and serve snapshots, reports, data summaries and data sets.
#include <algorithm>

#include "sgd/run/run.hpp"

namespace hogwild::sgd {

// ── Fetching ──

void Run::fetch_data(DataSplit split, std::uint64_t id, std::uint64_t stored_bytes, Instant now) {
  fetcher_.start({to_transfer_kind(split), run_->spec.id, id, stored_bytes});
  local_.wake_at(now);
}

void Run::on_chunk_stored(DataSplit split, std::uint64_t bytes, Instant now) {
  fetcher_.on_chunk_stored(to_transfer_kind(split), bytes);
  local_.wake_at(now);
}

// Returns the most urgent object to fetch. Apart from data sets, only one is fetched at a time.
std::optional<FetchTarget> Run::find_fetch_target() const {
  const Peers& peers = local_.peers;
  if (bootstrap_.is_refused() || local_.next_run) return std::nullopt;
  if (bootstrap_.target_run() != 0) {
    return FetchTarget{
        TransferKind::kSnapshot, bootstrap_.target_run(), peers.filter([&](const Peer& peer) {
          return peer.has_heartbeat && peer.heartbeat.run == bootstrap_.target_run() &&
                 peer.heartbeat.phase >= Phase::kTraining;
        })};
  }
  if (!run_) {
    const PeerId owner = bootstrap_.summary_source();
    return owner == 0 ? std::nullopt
                      : std::optional(FetchTarget{TransferKind::kDataSummary, 0, {owner}});
  }
  const RunId run = run_->spec.id;
  if (auto donors = run_->anti_entropy.donors(); !donors.empty()) {
    return FetchTarget{TransferKind::kSnapshot, run, std::move(donors)};
  }
  if (run_->needs_report) {
    const std::size_t rows = run_->evaluator.history().size();
    auto donors = peers.filter_in_run([&](const Peer& peer) {
      if (run_->phase == Phase::kDone) return peer.heartbeat.has_links;
      return peer.heartbeat.final_record_id != 0 || peer.heartbeat.history_size > rows;
    });
    if (!donors.empty()) return FetchTarget{TransferKind::kReport, run, std::move(donors)};
  }
  const PeerId source = run_->stop_rules.best_model_source();
  return source == 0 ? std::nullopt
                     : std::optional(FetchTarget{TransferKind::kBestModel, run, {source}});
}

void Run::request_missing_state(Instant now, RunOutbox& out) {
  for (const TransferKind kind : {TransferKind::kTrain, TransferKind::kTest}) {
    if (!fetcher_.is_fetching(kind)) continue;
    const auto has_split = [kind](const Peer& peer) {
      return kind == TransferKind::kTrain ? peer.heartbeat.has_train : peer.heartbeat.has_test;
    };
    fetcher_.request_chunks(kind, local_.peers.filter_in_run(has_split), now, out);
  }
  // No donor is left.
  if (!fetcher_.fetch(find_fetch_target(), now, out)) bootstrap_.clear_target_run();
}

void Run::on_response(std::uint64_t token, std::optional<std::span<const std::byte>> response,
                      Instant now, RunOutbox& out) {
  auto result = fetcher_.on_response(token, response, now);
  local_.wake_at(now);
  if (!result) return;
  const Bytes bytes = is_dataset(result->kind) ? Bytes() : concatenate(std::move(result->parts));
  switch (result->kind) {
    case TransferKind::kTrain:
    case TransferKind::kTest:
      return out.chunks.push_back(std::move(*result));
    case TransferKind::kSnapshot: {
      auto snapshot = decode<Snapshot>(bytes);
      if (snapshot) {
        ++snapshots_.received_total;
        snapshots_.bytes_total += bytes.size();
        return on_snapshot(std::move(*snapshot), result->from, now, out);
      }
      ++snapshots_.failed_total;
      // Two members that each target the other's run refuse each other's requests. Both decide
      // again at the next heartbeat.
      bootstrap_.clear_target_run();
      break;
    }
    case TransferKind::kDataSummary: {
      auto summary = decode<DataSummary>(bytes);
      if (!summary || run_) break;
      if (bootstrap_.store_summary(result->from, std::move(*summary))) return;
      return local_.peers.record_rejection(result->from, Rejection::kBadSnapshot);
    }
    case TransferKind::kBestModel: {
      auto best_model = decode<BestModel>(bytes, run_->spec);
      if (!best_model) break;
      run_->evaluator.offer_best_model(std::move(*best_model));
      local_.has_heartbeat_changes = true;
      return;
    }
    case TransferKind::kReport: {
      auto report = decode<RunReport>(bytes, run_->spec);
      if (report) return on_report(std::move(*report), now, out);
      break;
    }
  }
  local_.peers.record_response(result->from, false, now);
}

void Run::on_snapshot(Snapshot snapshot, PeerId from, Instant now, RunOutbox& out) {
  if (snapshot.spec.id == bootstrap_.target_run()) return switch_run(std::move(snapshot), now, out);
  if (!run_ || snapshot.spec.id != run_->spec.id) return;
  if (!run_->anti_entropy.try_install(snapshot.state, from, now, out)) return;
  adopt_termination(snapshot.state, now, out);
  run_->termination.confirm_if_equal(now, out);
}

void Run::on_report(RunReport report, Instant now, RunOutbox& out) {
  run_->needs_report = false;
  if (report.final_record) {
    run_->termination.adopt(*report.final_record, std::move(report.best_model), now, out);
  } else if (!run_->final_record) {
    run_->stop_rules.copy_rows(0, report.history, now, out);
  }
  if (report.links && run_->phase == Phase::kDone) set_links(std::move(*report.links), now, out);
}

// ── Serving ──

void Run::offer_data(DataSplit split, OfferedData data) {
  donor_.offer(run_->spec.id, to_transfer_kind(split), std::move(data));
}

Bytes Run::on_request(PeerId from, std::span<const std::byte> request, Instant now) {
  const auto chunk_request = decode<ChunkRequest>(request);
  if (!chunk_request) return Donor::absent_response();
  const auto serialize = [&]() -> std::expected<Bytes, Unavailable> {
    auto bytes = serialize_for_transfer(*chunk_request, now);
    if (!bytes) return std::unexpected(Unavailable::kAbsent);
    return std::move(*bytes);
  };
  return donor_.on_request(
      from, *chunk_request,
      is_dataset(chunk_request->kind) ? Donor::Serializer() : Donor::Serializer(serialize), now);
}

std::optional<Bytes> Run::serialize_for_transfer(const ChunkRequest& chunk_request, Instant now) {
  if (chunk_request.kind == TransferKind::kDataSummary) {
    if (!local_.data || !local_.data->summary) return std::nullopt;
    return encode(*local_.data->summary);
  }
  if (!run_ || chunk_request.run != run_->spec.id || local_.next_run) return std::nullopt;
  const std::optional<BestModel>& best_model = run_->evaluator.best_model();
  const auto& record = run_->final_record;
  const bool has_best_row = record && record->best_row;
  if (chunk_request.kind == TransferKind::kReport) {
    return encode(RunReport{run_->evaluator.history(), record,
                            has_best_row ? best_model : std::nullopt, run_->links},
                  run_->spec);
  }
  if (chunk_request.kind == TransferKind::kBestModel) {
    return best_model ? std::optional(encode(*best_model, run_->spec)) : std::nullopt;
  }
  // A member that is about to leave this run, or is missing the final state, cannot be a donor.
  if (bootstrap_.target_run() != 0 || (record && run_->phase < Phase::kConfirmed))
    return std::nullopt;
  StateSnapshot state = this->state(now, /*with_best_model=*/has_best_row);
  state.final_record = record;
  state.lost.assign(local_.peers.lost().begin(), local_.peers.lost().end());
  state.lost.resize(std::min(state.lost.size(), Replica::kMaxOrigins));
  Bytes snapshot = encode_snapshot(run_->spec, state);
  ++snapshots_.sent_total;
  snapshots_.bytes_total += snapshot.size();
  return snapshot;
}

}  // namespace hogwild::sgd
