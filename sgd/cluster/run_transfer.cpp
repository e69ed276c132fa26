// The TCP transfers of Run, which fetch and serve snapshots, reports and row files. Large objects
// are encoded and decoded in a RunJob.
#include <algorithm>
#include <cassert>
#include <utility>

#include "sgd/cluster/run.hpp"

namespace hogwild::sgd {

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

  return run_->reports.find_target();
}

/// Repairs the local state from another member's `snapshot` of the same run.
void Run::catch_up(Snapshot& snapshot, PeerId from, Instant now, RunOutbox& out) {
  if (!run_ || snapshot.spec.id != run_->spec().id || phase() >= Phase::kConfirmed) return;
  if (!run_->anti_entropy.try_install(snapshot.state, from, now, out)) return;

  adopt_termination(snapshot.state, now, out);
  run_->termination.confirm_if_equal(now, out);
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
  if (kind != TransferKind::kJob && run != run_id()) return {};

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
    transfers_.donor(kind).add(from, rpc_stream);
  }
  return rpc_stream;
}

/// Advances the download of the most urgent object, and handles the object once it is complete.
void Run::fetch_missing_state(Instant now, RunOutbox& out) {
  const auto target = find_fetch_target();
  auto fetched = transfers_.fetch(target, now, out);
  if (!fetched) return;

  const TransferKind kind = target->request.kind;
  if (kind == TransferKind::kSnapshot) {
    on_snapshot(std::move(*fetched), now, out);
  } else if (is_report(kind)) {
    // Even a short report takes O(model) time: its model must be hashed, or its zeros restored.
    const auto bytes = std::max<std::size_t>(fetched->bytes, count_model_bytes(*spec()));
    start_input_job(bytes, run_->reports.make_decoder(kind, std::move(*fetched)), now, out);
  } else if (auto job = transfers_.decode_job(std::move(*fetched), now)) {
    local_.load_rows(std::move(*job), out);
  }
}

/// Decodes a downloaded snapshot, and uses it to join the target run or to catch up in this run.
void Run::on_snapshot(FetchResult fetched, Instant now, RunOutbox& out) {
  const std::size_t bytes = fetched.bytes;
  const auto use = [this, bytes, from = fetched.from](Snapshot& snapshot, Instant at,
                                                      RunOutbox& later) {
    if (snapshot.spec.id == lifecycle().target_run()) {
      auto job = [prepare = make_preparer(SnapshotSource::kDonor),
                  run = std::move(snapshot)]() mutable { return prepare(std::move(run)); };
      start_input_job(bytes, std::move(job), at, later);
    } else {
      catch_up(snapshot, from, at, later);
    }
  };
  start_input_job(bytes, transfers_.make_snapshot_decoder(std::move(fetched), use), now, out);
}

/// Responds to the members that have requested the job, a run report or a snapshot.
void Run::respond(TransferKind kind, Instant now, RunOutbox& out) {
  // A snapshot is useless if this member is about to switch runs, or is missing the final state.
  const bool is_outdated =
      lifecycle().target_run() != 0 || (final_record() && phase() < Phase::kConfirmed);

  if (kind == TransferKind::kJob) {
    transfers_.donor(kind).set_copy(encode(run_ ? spec()->job : local_.job()), now);
  } else if (!run_ || next_run_ || (is_outdated && !is_report(kind))) {
    transfers_.donor(kind).set_copy({}, now);  // An empty copy refuses the requests.
  } else if (is_report(kind)) {
    transfers_.send(kind, run_->reports.make_encoder(kind), now, out);
  } else if (auto copy = try_copy_snapshot(now)) {
    auto encoder = [snapshot = std::move(*copy)] { return snapshot.encode(); };
    transfers_.send(kind, {std::move(encoder), count_model_bytes(*spec())}, now, out);
  } else {
    local_.ticks().wake_at(now);  // The next tick copies another slice.
  }
}

std::optional<SharedSnapshot> Run::try_copy_snapshot(Instant now) {
  auto copy = try_copy_run(now);
  if (!copy) return std::nullopt;

  copy->state.final_record = final_record();
  copy->state.members.push_back({local_.id(), options().name});
  return copy;
}

}  // namespace hogwild::sgd
