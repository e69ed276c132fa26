#include "sgd/cluster/transfer/state_transfers.hpp"

#include <utility>

namespace hogwild::sgd {

void StateTransfers::enter_run(RunId run) {
  run_ = run;
  fetcher_.cancel();
  donors_.clear();
}

// ── Downloading ──

std::optional<FetchResult> StateTransfers::fetch(const std::optional<FetchTarget>& target,
                                                 Instant now, RunOutbox& out) {
  if (!target || local_.lifecycle().has_left()) {
    fetcher_.cancel();
    return std::nullopt;
  }
  // A target has no donors only if all members of the run to join have disappeared.
  if (target->donors.empty()) {
    local_.lifecycle().drop_target(now);
    return std::nullopt;
  }

  auto fetched = fetcher_.fetch(*target, now, out);
  if (!fetched || fetched->is_complete) return fetched;
  if (target->request.kind == TransferKind::kSnapshot) on_snapshot_failed(fetched->from, now);
  return std::nullopt;
}

std::optional<Job> StateTransfers::decode_job(FetchResult fetched, Instant now) {
  if (auto job = decode<Job>(fetched.chunks); job && job->is_defined) return job;
  local_.peers().record_response(fetched.from, /*is_success=*/false, now);
  return std::nullopt;
}

RunJob StateTransfers::make_snapshot_decoder(
    FetchResult fetched, std::function<void(Snapshot&, Instant, RunOutbox&)> use) {
  auto read = [chunks = std::move(fetched.chunks)]() mutable {
    return decode<Snapshot>(std::exchange(chunks, {}));
  };
  const auto on_decoded = [this, from = fetched.from, bytes = fetched.bytes, use = std::move(use)](
                              std::optional<Snapshot> snapshot, Instant now, RunOutbox& out) {
    if (!snapshot) {
      out.events.push_back(notice::InvalidObject{from, "snapshot"});
      on_snapshot_failed(from, now);
      return;
    }
    ++counters_.received_total;
    counters_.bytes_total += bytes;
    use(*snapshot, now, out);
  };
  return make_job(std::move(read), on_decoded);
}

/// Counts a failed download, and drops the target run until the next heartbeat. Two members that
/// each aim at the other's run refuse each other's requests, so both must decide again.
void StateTransfers::on_snapshot_failed(PeerId from, Instant now) {
  ++counters_.failed_total;
  local_.peers().record_response(from, /*is_success=*/false, now);
  local_.lifecycle().drop_target(now);
}

// ── Serving ──

void StateTransfers::drop_reader(PeerId id) {
  for (auto& [kind, donor] : donors_) donor.drop(id);
}

void StateTransfers::serve(Instant now, const std::function<void(TransferKind)>& respond) {
  const bool is_done = local_.lifecycle().phase() == Phase::kDone;
  for (auto& [kind, donor] : donors_) {
    donor.on_tick(now);
    // A finished member stays while others download from it.
    if (is_done && donor.has_readers()) local_.waits().note_progress(now);
    if (donor.needs_copy()) respond(kind);
  }
}

void StateTransfers::send(TransferKind kind, Encoder encoder, Instant now, RunOutbox& out) {
  const auto on_encoded = [this, kind, run = run_](Bytes bytes, Instant at, RunOutbox& later) {
    // An encoder returns no bytes for an object that the receiver would reject.
    if (bytes.empty()) later.events.push_back(notice::InvalidObject{local_.id(), "transfer"});
    if (kind == TransferKind::kSnapshot) {
      ++counters_.sent_total;
      counters_.bytes_total += bytes.size();
    }
    if (run == run_) donors_[kind].set_copy(std::move(bytes), at);
  };

  if (encoder.model_bytes <= local_.options().max_inline_bytes) {
    on_encoded(encoder.encode(), now, out);
  } else {
    donors_[kind].expect_copy();
    local_.start_job(make_job(std::move(encoder.encode), on_encoded), out);
  }
}

}  // namespace hogwild::sgd
