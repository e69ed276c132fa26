// The TCP transfers of Run, which fetch and serve snapshots, reports and row files. Large objects
// are encoded and decoded in a RunJob.
#include <algorithm>
#include <cassert>
#include <utility>

#include "sgd/cluster/run.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the size of one 32-bit number for each weight of the run `spec`.
std::size_t count_model_bytes(const RunSpec& spec) {
  return sizeof(std::int32_t) * spec.layout().sum_count();
}

}  // namespace

// ── Fetching rows ──

void Run::fetch_data(DataSplit split, std::uint64_t stored_bytes, Instant now) {
  assert(joined());
  run_->downloads.erase(split);
  run_->downloads.emplace(split, RowDownload{Fetcher(local_), stored_bytes});
  on_input(now);
}

void Run::fetch_rows(Instant now, RunOutbox& out) {
  for (auto& [split, download] : run_->downloads) {
    if (download.is_storing || download.is_complete) continue;
    const auto has_rows = [is_train = split == DataSplit::kTrain](const Peer& peer) {
      return is_train ? peer.heartbeat.has_train() : peer.heartbeat.has_test;
    };
    const TransferRequest request{to_transfer_kind(split), run_->spec().id, download.offset};
    auto fetched = download.fetcher.fetch({request, peers().filter_in_run(has_rows)}, now, out);
    if (!fetched || fetched->chunks.empty()) continue;
    download.offset += fetched->bytes;
    download.is_storing = true;
    download.is_complete = fetched->is_complete;
    download.donors.insert(fetched->from);
    out.chunks.push_back({split, std::move(fetched->chunks), fetched->is_complete});
  }
}

void Run::on_chunk_stored(DataSplit split, Instant now) {
  if (run_->downloads.contains(split)) run_->downloads.at(split).is_storing = false;
  local_.waits().note_progress(now);
  on_input(now);
}

void Run::report_corrupt_data(DataSplit split, Instant now) {
  const auto download = run_->downloads.extract(split);
  if (!download) return;
  for (const PeerId id : download.mapped().donors) local_.peers().record_response(id, false, now);
}

// ── Fetching the state ──

// Returns the most urgent object to fetch. Apart from data sets, only one is fetched at a time.
std::optional<FetchTarget> Run::find_fetch_target() const {
  if (input_jobs_ > 0 || next_run_) return std::nullopt;
  if (const RunId target = lifecycle().target_run(); target != 0) {
    auto donors = peers().filter([&](const Peer& peer) {
      return peer.heartbeat.run == target && peer.heartbeat.phase >= Phase::kTraining;
    });
    return FetchTarget{{TransferKind::kSnapshot, target}, std::move(donors), /*is_for_all=*/true};
  }
  if (auto donors = bootstrap_.list_job_donors(last_tick_at_); !donors.empty()) {
    return FetchTarget{{TransferKind::kJob, 0}, std::move(donors)};
  }
  if (!run_) return std::nullopt;
  const RunId run = run_->spec().id;
  if (auto donors = run_->anti_entropy.donors(); !donors.empty()) {
    return FetchTarget{{TransferKind::kSnapshot, run}, std::move(donors)};
  }
  if (run_->needs_report && phase() != Phase::kDone) {
    auto donors = peers().filter_in_run([&](const Peer& peer) {
      const auto& running = peer.heartbeat.running;
      return run_->termination.needs_report_from(peer.heartbeat) ||
             (!final_record() && running && running->history_size > history().size());
    });
    const bool has_model = run_->finish().finished_model() && !run_->needs_full_report;
    const TransferKind kind = has_model ? TransferKind::kBriefReport : TransferKind::kReport;
    if (!donors.empty()) return FetchTarget{{kind, run}, std::move(donors), /*is_for_all=*/true};
  }
  if (auto donors = run_->find_members_ahead_in_finish(); !donors.empty()) {
    return FetchTarget{{TransferKind::kReport, run}, std::move(donors), /*is_for_all=*/true};
  }
  return std::nullopt;
}

void Run::fetch_missing_state(Instant now, RunOutbox& out) {
  const auto target = find_fetch_target();
  if (!target || has_left()) return fetcher_.cancel();
  if (target->donors.empty()) return local_.lifecycle().drop_target(now);
  auto fetched = fetcher_.fetch(*target, now, out);
  if (!fetched) return;
  const TransferKind kind = target->request.kind;
  if (kind == TransferKind::kSnapshot) return on_snapshot(std::move(*fetched), now, out);
  if (!fetched->is_complete) return;
  if (is_report(kind)) return on_report(kind, std::move(*fetched), now, out);
  on_job(std::move(*fetched), now, out);
}

void Run::on_job(FetchResult fetched, Instant now, RunOutbox& out) {
  auto received = decode<Job>(fetched.chunks);
  if (!received || !received->is_stated) {
    return local_.peers().record_response(fetched.from, false, now);
  }
  local_.load_rows(std::move(*received), out);
}

void Run::on_snapshot(FetchResult fetched, Instant now, RunOutbox& out) {
  if (!fetched.is_complete) return on_snapshot_failed(fetched.from, now);
  auto read = [chunks = std::move(fetched.chunks)]() mutable {
    return decode<Snapshot>(std::exchange(chunks, {}));
  };
  const auto use = [this, from = fetched.from, bytes = fetched.bytes](
                       std::optional<Snapshot> snapshot, Instant at, RunOutbox& later) {
    if (!snapshot) {
      later.events.push_back(notice::InvalidObject{from, "snapshot"});
      return on_snapshot_failed(from, at);
    }
    ++snapshots_.received_total;
    snapshots_.bytes_total += bytes;
    if (snapshot->spec.id != lifecycle().target_run()) return catch_up(*snapshot, from, at, later);
    auto job = [prepare = make_preparer(SnapshotSource::kDonor),
                run = std::move(*snapshot)]() mutable { return prepare(std::move(run)); };
    start_input_job(bytes, std::move(job), at, later);
  };
  start_input_job(fetched.bytes, make_job(std::move(read), use), now, out);
}

// Two members that each aim at the other's run refuse each other's requests. Both decide again at
// the next heartbeat.
void Run::on_snapshot_failed(PeerId from, Instant now) {
  ++snapshots_.failed_total;
  local_.peers().record_response(from, false, now);
  local_.lifecycle().drop_target(now);
}

void Run::catch_up(Snapshot& snapshot, PeerId from, Instant now, RunOutbox& out) {
  if (!run_ || snapshot.spec.id != run_->spec().id || phase() >= Phase::kConfirmed) return;
  if (!run_->anti_entropy.try_install(snapshot.state, from, now, out)) return;
  adopt_termination(snapshot.state, now, out);
  run_->termination.confirm_if_equal(now, out);
}

// No other run is entered while an input job runs.
void Run::on_report(TransferKind kind, FetchResult fetched, Instant now, RunOutbox& out) {
  auto read = [chunks = std::move(fetched.chunks), spec = run_->shared_spec(),
               known = run_->finish().finished_model()]() mutable {
    return decode<RunReport>(std::exchange(chunks, {}), *spec, known);
  };
  const auto use = [this, kind, from = fetched.from](std::optional<RunReport> report, Instant at,
                                                     RunOutbox& later) {
    if (!report && kind == TransferKind::kBriefReport) {
      run_->needs_full_report = true;
      return;
    }
    if (!report) {
      later.events.push_back(notice::InvalidObject{from, "result"});
      return local_.peers().record_response(from, false, at);
    }
    run_->needs_report = false;
    if (report->final_record) return run_->termination.adopt(*report->final_record, at, later);
    if (final_record()) return;
    run_->stop_rules.copy_rows(0, report->history, at, later);
    run_->finish().save(std::move(report->finish));
  };
  // Even a short report can take long, because it names a model by its hash or omits its zeros.
  const std::size_t bytes = std::max<std::size_t>(fetched.bytes, count_model_bytes(run_->spec()));
  start_input_job(bytes, make_job(std::move(read), use), now, out);
}

// ── Serving ──

void Run::offer_data(DataSplit split, Body file) {
  assert(joined());
  run_->row_files[to_transfer_kind(split)] = std::move(file);
}

std::weak_ptr<RpcStream> Run::on_request(PeerId from, std::span<const std::byte> head,
                                         Instant now) {
  const auto request = decode<TransferRequest>(head);
  if (!request || has_left()) return {};
  on_input(now);
  const auto [kind, run, offset] = *request;
  if (kind != TransferKind::kJob && run != (run_ ? run_->spec().id : 0)) return {};
  const auto rpc_stream = make_rpc_stream(local_, now);
  if (kind >= TransferKind::kTrain) {
    if (!run_ || !run_->row_files.contains(kind)) return {};
    rpc_stream->send(run_->row_files[kind], offset);
  }
  kind == TransferKind::kReduction ? reduce_server_.accept(from, rpc_stream, now)
                                   : donors_[kind].add(from, rpc_stream);
  return rpc_stream;
}

void Run::serve_readers(Instant now, RunOutbox& out) {
  for (auto& [kind, donor] : donors_) {
    donor.on_tick(now);
    if (phase() == Phase::kDone && donor.has_readers()) local_.waits().note_progress(now);
    if (!donor.needs_copy()) continue;
    if (kind == TransferKind::kJob) {
      donor.set_copy(encode(job()), now);
    } else if (!run_ || next_run_) {
      donor.set_copy({}, now);
    } else if (is_report(kind)) {
      encode_report_for_readers(kind, now, out);
    } else {
      encode_snapshot_for_readers(now, out);
    }
  }
}

void Run::encode_snapshot_for_readers(Instant now, RunOutbox& out) {
  // A member that is about to leave this run, or is missing the final state, has no snapshot.
  if (lifecycle().target_run() != 0 || (final_record() && phase() < Phase::kConfirmed)) {
    return donors_[TransferKind::kSnapshot].set_copy({}, now);
  }
  auto copy = try_copy_run(now);
  if (!copy) return local_.ticks().wake_at(now);  // The next tick copies another slice.
  copy->state.final_record = final_record();
  copy->state.members.push_back({local_.id(), options().name});
  auto encoder = [snapshot = std::move(*copy)] { return snapshot.encode(); };
  start_encoding(TransferKind::kSnapshot, /*has_model=*/true, std::move(encoder), now, out);
}

void Run::encode_report_for_readers(TransferKind kind, Instant now, RunOutbox& out) {
  const auto& record = final_record();
  const RunReport report{history(), record, record ? nullptr : run_->finish().saved()};
  const bool has_model = report.finish || (record && record->result.solution);
  const auto known =
      record && kind == TransferKind::kBriefReport ? record->result.solution : nullptr;
  auto encoder = [report, known, spec = run_->shared_spec()] {
    return encode(report, *spec, known);
  };
  start_encoding(kind, has_model, std::move(encoder), now, out);
}

void Run::start_encoding(TransferKind kind, bool has_model, std::function<Bytes()> encoder,
                         Instant now, RunOutbox& out) {
  const auto send = [this, kind, run = run_->spec().id](Bytes bytes, Instant at, RunOutbox& later) {
    if (bytes.empty()) later.events.push_back(notice::InvalidObject{local_.id(), "transfer"});
    if (kind == TransferKind::kSnapshot) {
      ++snapshots_.sent_total;
      snapshots_.bytes_total += bytes.size();
    }
    if (run == run_->spec().id) donors_[kind].set_copy(std::move(bytes), at);
  };
  const std::size_t model_bytes = count_model_bytes(run_->spec());
  if (!has_model || model_bytes <= options().max_inline_bytes) return send(encoder(), now, out);
  donors_[kind].expect_copy();
  local_.start_job(make_job(std::move(encoder), send), out);
}

}  // namespace hogwild::sgd
