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

// ── Fetching the state ──

/// Returns the most urgent object to fetch. Apart from data sets, only one is fetched at a time.
///
/// The donors of an object are the members from which it can be downloaded.
std::optional<FetchTarget> Run::find_fetch_target() const {
  const bool is_busy_with_previous_object = input_jobs_ > 0 || next_run_;
  if (is_busy_with_previous_object) return std::nullopt;

  // A joining member needs the snapshot of its target run.
  if (const RunId target = lifecycle().target_run(); target != 0) {
    auto donors = peers().filter([&](const Peer& peer) {
      return peer.heartbeat.run == target && peer.heartbeat.phase >= Phase::kTraining;
    });
    return FetchTarget{{TransferKind::kSnapshot, target}, std::move(donors), /*is_for_all=*/true};
  }

  // A member without a run may need the job, to read its rows.
  if (auto donors = bootstrap_.list_job_donors(stalls_.last_tick_at()); !donors.empty()) {
    return FetchTarget{{TransferKind::kJob, 0}, std::move(donors)};
  }
  if (!run_) return std::nullopt;

  // A member that has fallen behind needs a snapshot of its own run.
  const RunId run = run_->spec().id;
  if (auto donors = run_->anti_entropy.donors(); !donors.empty()) {
    return FetchTarget{{TransferKind::kSnapshot, run}, std::move(donors)};
  }

  return find_report_to_fetch();
}

/// Returns the run report to download, and the members that can send it (the donors). A report is
/// needed if it has something that this member lacks: the run's result (the final record),
/// evaluations for the history, or a later pass of the solver that follows SGD.
std::optional<FetchTarget> Run::find_report_to_fetch() const {
  const RunId run = run_->spec().id;
  if (run_->needs_report && phase() != Phase::kDone) {
    auto donors = peers().filter_in_run([&](const Peer& peer) {
      const auto& running = peer.heartbeat.running;
      const bool has_more_history =
          !final_record() && running && running->history_size > history().size();
      return run_->termination.needs_report_from(peer.heartbeat) || has_more_history;
    });

    // A member that has helped to measure the finished model need not download it again.
    const bool has_model = run_->finish().finished_model() && !run_->needs_full_report;
    const TransferKind kind = has_model ? TransferKind::kBriefReport : TransferKind::kReport;
    if (!donors.empty()) return FetchTarget{{kind, run}, std::move(donors), /*is_for_all=*/true};
  }

  if (auto donors = run_->find_members_ahead_in_finish(); !donors.empty()) {
    return FetchTarget{{TransferKind::kReport, run}, std::move(donors), /*is_for_all=*/true};
  }
  return std::nullopt;
}

/// Advances the download of the most urgent object,
/// and handles the object once its request has ended.
void Run::fetch_missing_state(Instant now, RunOutbox& out) {
  const auto target = find_fetch_target();
  if (!target || has_left()) {
    fetcher_.cancel();
    return;
  }
  // Only the snapshot of a run to join can be wanted although no member offers it.
  if (target->donors.empty()) {
    local_.lifecycle().drop_target(now);  // No live member holds the run to join any more.
    return;
  }

  auto fetched = fetcher_.fetch(*target, now, out);
  if (!fetched) return;

  const TransferKind kind = target->request.kind;
  if (kind == TransferKind::kSnapshot) {
    on_snapshot(std::move(*fetched), now, out);
  } else if (fetched->is_complete && is_report(kind)) {
    on_report(kind, std::move(*fetched), now, out);
  } else if (fetched->is_complete) {
    on_job(std::move(*fetched), now, out);
  }
}

/// Decodes a fetched job, and has the local rows read by its options.
void Run::on_job(FetchResult fetched, Instant now, RunOutbox& out) {
  auto received = decode<Job>(fetched.chunks);
  if (!received || !received->is_stated) {
    local_.peers().record_response(fetched.from, /*is_success=*/false, now);
    return;
  }
  local_.load_rows(std::move(*received), out);
}

/// Starts the job that decodes a fetched snapshot, unless the download has failed.
void Run::on_snapshot(FetchResult fetched, Instant now, RunOutbox& out) {
  if (!fetched.is_complete) {
    on_snapshot_failed(fetched.from, now);
    return;
  }

  auto read = [chunks = std::move(fetched.chunks)]() mutable {
    return decode<Snapshot>(std::exchange(chunks, {}));
  };
  const auto use = [this, from = fetched.from, bytes = fetched.bytes](
                       std::optional<Snapshot> snapshot, Instant at, RunOutbox& later) {
    on_snapshot_decoded(std::move(snapshot), from, bytes, at, later);
  };
  start_input_job(fetched.bytes, make_job(std::move(read), use), now, out);
}

/// Uses a `snapshot` of `bytes` bytes to join the target run, or else to catch up in the current
/// run. `snapshot` is empty if it was malformed.
void Run::on_snapshot_decoded(std::optional<Snapshot> snapshot, PeerId from, std::uint64_t bytes,
                              Instant now, RunOutbox& out) {
  if (!snapshot) {
    out.events.push_back(notice::InvalidObject{from, "snapshot"});
    on_snapshot_failed(from, now);
    return;
  }
  ++snapshots_.received_total;
  snapshots_.bytes_total += bytes;

  if (snapshot->spec.id == lifecycle().target_run()) {
    auto job = [prepare = make_preparer(SnapshotSource::kDonor),
                run = std::move(*snapshot)]() mutable { return prepare(std::move(run)); };
    start_input_job(bytes, std::move(job), now, out);
  } else {
    catch_up(*snapshot, from, now, out);
  }
}

/// Counts a failed download, and drops the target run until the next heartbeat. Two members that
/// each aim at the other's run refuse each other's requests, so both must decide again.
void Run::on_snapshot_failed(PeerId from, Instant now) {
  ++snapshots_.failed_total;
  local_.peers().record_response(from, /*is_success=*/false, now);
  local_.lifecycle().drop_target(now);
}

/// Repairs the local state from another member's `snapshot` of the same run.
void Run::catch_up(Snapshot& snapshot, PeerId from, Instant now, RunOutbox& out) {
  if (!run_ || snapshot.spec.id != run_->spec().id || phase() >= Phase::kConfirmed) return;
  if (!run_->anti_entropy.try_install(snapshot.state, from, now, out)) return;

  adopt_termination(snapshot.state, now, out);
  run_->termination.confirm_if_equal(now, out);
}

/// Starts the job that decodes a fetched run report. `run_` stays valid for its completion, because
/// no other run is entered while an input job runs.
void Run::on_report(TransferKind kind, FetchResult fetched, Instant now, RunOutbox& out) {
  auto read = [chunks = std::move(fetched.chunks), spec = run_->shared_spec(),
               known = run_->finish().finished_model()]() mutable {
    return decode<RunReport>(std::exchange(chunks, {}), *spec, known);
  };
  const auto use = [this, kind, from = fetched.from](std::optional<RunReport> report, Instant at,
                                                     RunOutbox& later) {
    on_report_decoded(std::move(report), kind, from, at, later);
  };

  // Even a short report takes time in proportion to the size of the model: the model that it names
  // must be hashed, or its omitted zeros restored.
  const std::size_t bytes = std::max<std::size_t>(fetched.bytes, count_model_bytes(run_->spec()));
  start_input_job(bytes, make_job(std::move(read), use), now, out);
}

/// Adopts the final record of `report`, or else its history and its saved pass. `report` is empty
/// if it did not decode.
void Run::on_report_decoded(std::optional<RunReport> report, TransferKind kind, PeerId from,
                            Instant now, RunOutbox& out) {
  if (!report && kind == TransferKind::kBriefReport) {
    run_->needs_full_report = true;  // The report may name another model than this member has.
    return;
  }
  if (!report) {
    out.events.push_back(notice::InvalidObject{from, "result"});
    local_.peers().record_response(from, /*is_success=*/false, now);
    return;
  }

  run_->needs_report = false;
  if (report->final_record) {
    run_->termination.adopt(*report->final_record, now, out);
  } else if (!final_record()) {
    run_->stop_rules.copy_rows(/*first=*/0, report->history, now, out);
    run_->finish().save(std::move(report->finish));
  }
}

// ── Serving ──

// Accepts a TCP request for a download or for a sum over rows. Returns the stream for the response,
// which the ReduceServer or a Donor owns, or an empty pointer to refuse the request.
std::weak_ptr<RpcStream> Run::on_request(PeerId from, std::span<const std::byte> head,
                                         Instant now) {
  const auto request = decode<TransferRequest>(head);
  if (!request || has_left()) return {};
  on_input(now);

  // Any member may ask for the job. All other requests must name this member's run, or 0 before it.
  const auto [kind, run, offset] = *request;
  const RunId own_run = run_ ? run_->spec().id : 0;
  if (kind != TransferKind::kJob && run != own_run) return {};

  // A row file exists already, and is sent at once. A later tick answers the other requests.
  const auto rpc_stream = make_rpc_stream(local_, now);
  const bool is_row_file = kind >= TransferKind::kTrain;
  if (is_row_file) {
    const Body* file = run_ ? run_->rows.find_file(kind) : nullptr;
    if (file == nullptr) return {};
    rpc_stream->send(*file, offset);
  }

  if (kind == TransferKind::kReduction) {
    reduce_server_.accept(from, rpc_stream, now);
  } else {
    donors_[kind].add(from, rpc_stream);
  }
  return rpc_stream;
}

/// Encodes the jobs, reports and snapshots that other members have requested.
void Run::serve_readers(Instant now, RunOutbox& out) {
  for (auto& [kind, donor] : donors_) {
    donor.on_tick(now);
    // A finished member stays while others download from it.
    if (phase() == Phase::kDone && donor.has_readers()) local_.waits().note_progress(now);
    if (!donor.needs_copy()) continue;

    if (kind == TransferKind::kJob) {
      donor.set_copy(encode(job()), now);
    } else if (!run_ || next_run_) {
      donor.set_copy({}, now);  // An empty copy refuses the requests.
    } else if (is_report(kind)) {
      encode_report_for_readers(kind, now, out);
    } else {
      encode_snapshot_for_readers(now, out);
    }
  }
}

/// Copies the run, and starts to encode it for the members that wait for a snapshot.
void Run::encode_snapshot_for_readers(Instant now, RunOutbox& out) {
  // Refuse if this member is about to switch to another run, or is missing the final state.
  if (lifecycle().target_run() != 0 || (final_record() && phase() < Phase::kConfirmed)) {
    donors_[TransferKind::kSnapshot].set_copy({}, now);
    return;
  }

  auto copy = try_copy_run(now);
  if (!copy) {
    local_.ticks().wake_at(now);  // The next tick copies another slice.
    return;
  }

  copy->state.final_record = final_record();
  copy->state.members.push_back({local_.id(), options().name});
  auto encoder = [snapshot = std::move(*copy)] { return snapshot.encode(); };
  start_encoding(TransferKind::kSnapshot, /*has_model=*/true, std::move(encoder), now, out);
}

/// Starts to encode the run report for the members that wait for it.
void Run::encode_report_for_readers(TransferKind kind, Instant now, RunOutbox& out) {
  const auto& record = final_record();
  const RunReport report{history(), record, record ? nullptr : run_->finish().saved()};
  const bool has_model = report.finish || (record && record->result.solution);

  // A brief report has only the hash of the model, which its readers know already.
  const auto known =
      record && kind == TransferKind::kBriefReport ? record->result.solution : nullptr;
  auto encoder = [report, known, spec = run_->shared_spec()] {
    return encode(report, *spec, known);
  };
  start_encoding(kind, has_model, std::move(encoder), now, out);
}

// Runs `encoder`, and gives the bytes to `donors_[kind]`, which sends them to the members that have
// asked for them. An object that contains a large model is encoded on another thread.
void Run::start_encoding(TransferKind kind, bool has_model, std::function<Bytes()> encoder,
                         Instant now, RunOutbox& out) {
  const auto send = [this, kind, run = run_->spec().id](Bytes bytes, Instant at, RunOutbox& later) {
    // An encoder returns no bytes for an object that the receiver would reject.
    if (bytes.empty()) later.events.push_back(notice::InvalidObject{local_.id(), "transfer"});
    if (kind == TransferKind::kSnapshot) {
      ++snapshots_.sent_total;
      snapshots_.bytes_total += bytes.size();
    }
    // This member may have entered another run during the encoding.
    if (run == run_->spec().id) donors_[kind].set_copy(std::move(bytes), at);
  };

  const std::size_t model_bytes = count_model_bytes(run_->spec());
  if (!has_model || model_bytes <= options().max_inline_bytes) {
    send(encoder(), now, out);
    return;
  }

  donors_[kind].expect_copy();
  local_.start_job(make_job(std::move(encoder), send), out);
}

}  // namespace hogwild::sgd
