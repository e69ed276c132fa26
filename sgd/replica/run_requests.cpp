// What members get from each other over streams: states, reports, private parts, the run's data.
#include <algorithm>

#include "sgd/replica/run.hpp"

namespace hogwild::sgd {

// ── Getting ──

void Run::fetch_data(DataPart part, std::uint64_t id, std::uint64_t have, Instant now) {
  fetcher_.begin({content_of(part), run_->info.id, id, have});
  own_.wake_at(now);
}

// Contents are fetched one at a time, the most urgent one first.
std::optional<Lack> Run::find_lack() const {
  const Peers& peers = own_.peers;
  if (admission_.is_refused() || own_.next_run) return std::nullopt;
  if (admission_.wanted_run() != 0) {
    return Lack{Content::kState, admission_.wanted_run(), peers.where([&](const Peer& peer) {
                  return peer.has_status && peer.status.run == admission_.wanted_run() &&
                         peer.status.phase >= Phase::kTraining;
                })};
  }
  if (!run_) {
    const PeerId owner = admission_.wanted_part();
    return owner == 0 ? std::nullopt : std::optional(Lack{Content::kPart, 0, {owner}});
  }
  const RunId run = run_->info.id;
  if (auto donors = run_->recovery.donors(); !donors.empty()) {
    return Lack{Content::kState, run, std::move(donors)};
  }
  if (run_->wants_report) {
    const std::size_t rows = run_->evaluator.history().size();
    auto donors = peers.where_in_run([&](const Peer& peer) {
      if (run_->phase == Phase::kDone) return peer.status.knows_links;
      return peer.status.final_id != 0 || peer.status.history_size > rows;
    });
    if (!donors.empty()) return Lack{Content::kReport, run, std::move(donors)};
  }
  const PeerId source = run_->monitor.best_state_source();
  return source == 0 ? std::nullopt : std::optional(Lack{Content::kBestState, run, {source}});
}

void Run::fetch_what_lacks(Instant now, RunOutbox& out) {
  for (const Content content : {Content::kTrain, Content::kTest}) {
    if (!fetcher_.is_fetching(content)) continue;
    const auto has_it = [content](const Peer& peer) {
      return content == Content::kTrain ? peer.status.has_train : peer.status.has_test;
    };
    fetcher_.step(content, own_.peers.where_in_run(has_it), now, out);
  }
  if (!fetcher_.pursue(find_lack(), now, out)) admission_.want_no_run();  // no member has it
}

void Run::on_reply(std::uint64_t token, std::optional<std::span<const std::byte>> reply,
                   Instant now, RunOutbox& out) {
  auto arrived = fetcher_.on_reply(token, reply, now);
  own_.wake_at(now);
  if (!arrived) return;
  switch (arrived->content) {
    case Content::kTrain:
    case Content::kTest:
      return out.pieces.push_back(std::move(*arrived));
    case Content::kState: {
      auto snapshot = decode<Snapshot>(arrived->bytes);
      if (snapshot) {
        ++snapshots_.received_total;
        snapshots_.bytes_total += arrived->bytes.size();
        return take_state(std::move(*snapshot), arrived->from, now, out);
      }
      ++snapshots_.failed_total;
      // Two members that want each other's run refuse each other. Both decide anew at the next
      // status.
      admission_.want_no_run();
      break;
    }
    case Content::kPart: {
      auto part = decode<PartSummary>(arrived->bytes);
      if (!part || run_) break;
      if (admission_.store_part(arrived->from, std::move(*part))) return;
      return own_.peers.reject(arrived->from, Rejection::kState);
    }
    case Content::kBestState: {
      auto kept = decode<KeptState>(arrived->bytes, run_->info);
      if (!kept) break;
      run_->evaluator.consider(std::move(*kept));
      own_.has_news = true;
      return;
    }
    case Content::kReport: {
      auto report = decode<RunReport>(arrived->bytes, run_->info);
      if (report) return take_report(std::move(*report), now, out);
      break;
    }
  }
  own_.peers.note_answer(arrived->from, false, now);
}

void Run::take_state(Snapshot snapshot, PeerId from, Instant now, RunOutbox& out) {
  if (snapshot.info.id == admission_.wanted_run()) return switch_run(std::move(snapshot), now, out);
  if (!run_ || snapshot.info.id != run_->info.id) return;
  if (!run_->recovery.take(snapshot.state, from, now, out)) return;
  adopt_end(snapshot.state, now, out);
  run_->ending.confirm_if_equal(now, out);
}

void Run::take_report(RunReport report, Instant now, RunOutbox& out) {
  run_->wants_report = false;
  if (report.final_record) {
    run_->ending.adopt(*report.final_record, std::move(report.kept), now, out);
  } else if (!run_->final_record) {
    run_->monitor.copy_rows(0, report.history, now, out);
  }
  if (report.links && run_->phase == Phase::kDone) set_links(std::move(*report.links), now, out);
}

// ── Giving ──

void Run::offer_data(DataPart part, OfferedData data) {
  donor_.offer(run_->info.id, content_of(part), std::move(data));
}

Bytes Run::on_request(PeerId from, std::span<const std::byte> request, Instant now) {
  const auto asked = decode<PieceRequest>(request);
  if (!asked) return Donor::refusal();
  const auto make = [&] { return make_content(*asked, now); };
  return donor_.on_request(from, *asked,
                           is_data(asked->content) ? Donor::Make() : Donor::Make(make), now);
}

std::optional<Bytes> Run::make_content(const PieceRequest& asked, Instant now) {
  if (asked.content == Content::kPart) {
    if (!own_.data || !own_.data->part) return std::nullopt;
    return encode(*own_.data->part);
  }
  if (!run_ || asked.run != run_->info.id || own_.next_run) return std::nullopt;
  const std::optional<KeptState>& kept = run_->evaluator.kept();
  const auto& record = run_->final_record;
  const bool is_model = record && record->kept_row;
  if (asked.content == Content::kReport) {
    return encode(
        RunReport{run_->evaluator.history(), record, is_model ? kept : std::nullopt, run_->links},
        run_->info);
  }
  if (asked.content == Content::kBestState) {
    return kept ? std::optional(encode(*kept, run_->info)) : std::nullopt;
  }
  // A member that is about to leave this run, or lacks the final state, cannot be a donor.
  if (admission_.wanted_run() != 0 || (record && run_->phase < Phase::kConfirmed))
    return std::nullopt;
  RunState state = this->state(now, /*with_kept=*/is_model);
  state.final_record = record;
  state.lost.assign(own_.peers.lost().begin(), own_.peers.lost().end());
  state.lost.resize(std::min(state.lost.size(), Replica::kMostOrigins));
  Bytes snapshot = encode_snapshot(run_->info, state);
  ++snapshots_.sent_total;
  snapshots_.bytes_total += snapshot.size();
  return snapshot;
}

}  // namespace hogwild::sgd
