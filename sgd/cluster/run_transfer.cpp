// The TCP transfers of Run, which fetch and serve snapshots, reports, sums and data sets.
//
// Large objects are encoded and decoded in a RunJob. Such a job must not touch the Run: it captures
// `this` only to pass it on to its completion.
#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

#include "sgd/cluster/run.hpp"

namespace hogwild::sgd {

// ── Fetching ──

void Run::fetch_data(DataSplit split, std::uint64_t id, std::uint64_t stored_bytes, Instant now) {
  assert(joined());
  fetcher_.start({to_transfer_kind(split), run_->spec().id, id, stored_bytes});
  on_input(now);
}

void Run::on_chunk_stored(DataSplit split, std::uint64_t bytes, Instant now) {
  fetcher_.on_chunk_stored(to_transfer_kind(split), bytes);
  on_input(now);
}

// Returns the most urgent object to fetch. Apart from data sets, only one is fetched at a time.
std::optional<FetchTarget> Run::find_fetch_target() const {
  if (input_jobs_ > 0 || next_run_) return std::nullopt;
  if (const RunId target = lifecycle().target_run(); target != 0) {
    return FetchTarget{TransferKind::kSnapshot, target, peers().filter([&](const Peer& peer) {
                         return peer.heartbeat.run == target &&
                                peer.heartbeat.phase >= Phase::kTraining;
                       })};
  }
  if (auto donors = bootstrap_.list_rule_donors(last_tick_at_); !donors.empty())
    return FetchTarget{TransferKind::kReadingRules, 0, std::move(donors)};
  if (!run_) return std::nullopt;
  const RunId run = run_->spec().id;
  if (auto donors = run_->anti_entropy.donors(); !donors.empty()) {
    return FetchTarget{TransferKind::kSnapshot, run, std::move(donors)};
  }
  if (run_->needs_report && phase() != Phase::kDone) {
    auto donors = peers().filter_in_run([&](const Peer& peer) {
      const auto& running = peer.heartbeat.running;
      return peer.heartbeat.final_record_id() != 0 ||
             (running && running->history_size > history().size());
    });
    if (!donors.empty()) return FetchTarget{TransferKind::kReport, run, std::move(donors)};
  }
  if (auto donors = run_->find_members_ahead_in_finish(); !donors.empty())
    return FetchTarget{TransferKind::kReport, run, std::move(donors)};
  return std::nullopt;
}

void Run::request_missing_state(Instant now, RunOutbox& out) {
  for (const TransferKind kind : {TransferKind::kTrain, TransferKind::kTest}) {
    if (!fetcher_.is_fetching(kind)) continue;
    const auto has_split = [kind](const Peer& peer) {
      return kind == TransferKind::kTrain ? peer.heartbeat.has_train() : peer.heartbeat.has_test;
    };
    fetcher_.request_chunks(kind, peers().filter_in_run(has_split), now, out);
  }
  // No donor is left.
  if (!fetcher_.fetch(find_fetch_target(), now, out)) local_.lifecycle().drop_target(now);
}

void Run::on_response(std::uint64_t token, std::optional<std::span<const std::byte>> response,
                      Instant now, RunOutbox& out) {
  if (has_left()) return;
  on_input(now);
  if (reduce_collector_.on_response(token, response, now) ||
      reduce_server_.on_response(token, response, now))
    return;
  auto result = fetcher_.on_response(token, response, now);
  // A whole object is progress only if it can be used, which ends the wait anyway.
  const bool is_served = response && !std::ranges::equal(*response, Donor::absent_response());
  if (is_served && (!result || is_dataset(result->kind))) local_.waits().note_progress(now);
  if (!result) return;
  const std::size_t bytes = result->size();
  switch (result->kind) {
    case TransferKind::kTrain:
    case TransferKind::kTest:
      return out.chunks.push_back(std::move(*result));
    case TransferKind::kSnapshot:
      return start_input_job(bytes, make_snapshot_decoder(std::move(*result)), now, out);
    case TransferKind::kReport:
      return start_input_job(bytes, make_report_decoder(std::move(*result)), now, out);
    case TransferKind::kReadingRules:
      return on_reading_rules(std::move(*result), now, out);
    case TransferKind::kReduceTask:
    case TransferKind::kReduceAnswer:
      return;  // Each has a Fetcher of its own.
  }
}

void Run::on_reading_rules(FetchResult fetched, Instant now, RunOutbox& out) {
  auto rules = decode<ReadingRules>(concatenate(std::move(fetched.parts)));
  if (!rules) return local_.peers().record_response(fetched.from, false, now);
  if (std::ranges::count(bootstrap_.list_rule_donors(now), fetched.from) > 0)
    local_.load_rows(std::move(*rules), out);
}

RunJob Run::make_snapshot_decoder(FetchResult fetched) {
  return [this, fetched = std::move(fetched), target = lifecycle().target_run(),
          prepare = make_preparer(SnapshotSource::kDonor)]() mutable -> JobCompletion {
    Bytes bytes = concatenate(std::move(fetched.parts));
    auto snapshot = decode<Snapshot>(bytes);
    const std::size_t size = std::exchange(bytes, Bytes()).size();
    const PeerId from = fetched.from;
    if (!snapshot) {
      return [this, from, size](Instant now, RunOutbox& out) {
        if (size > 0) out.events.push_back(notice::InvalidObject{from, "snapshot"});
        ++snapshots_.failed_total;
        local_.peers().record_response(from, false, now);
        // Two members that each aim at the other's run refuse each other's requests. Both decide
        // again at the next heartbeat.
        local_.lifecycle().drop_target(now);
      };
    }
    JobCompletion use;
    if (snapshot->spec.id == target) {
      use = prepare(std::move(*snapshot));
    } else {
      use = [this, from, decoded = std::move(*snapshot)](Instant now, RunOutbox& out) mutable {
        on_fetched(std::move(decoded), from, now, out);
      };
    }
    return [this, size, use = std::move(use)](Instant now, RunOutbox& out) mutable {
      ++snapshots_.received_total;
      snapshots_.bytes_total += size;
      use(now, out);
    };
  };
}

RunJob Run::make_report_decoder(FetchResult fetched) {
  return
      [this, fetched = std::move(fetched), spec = run_->shared_spec()]() mutable -> JobCompletion {
        const bool has_arrived = fetched.size() > 0;
        return [this, has_arrived, from = fetched.from, run = spec->id,
                object = decode<RunReport>(concatenate(std::move(fetched.parts)), *spec)](
                   Instant now, RunOutbox& out) mutable {
          if (run != run_->spec().id) return;
          if (!object && has_arrived) out.events.push_back(notice::InvalidObject{from, "result"});
          if (!object) return local_.peers().record_response(from, false, now);
          on_fetched(std::move(*object), from, now, out);
        };
      };
}

void Run::on_fetched(Snapshot snapshot, PeerId from, Instant now, RunOutbox& out) {
  if (!run_ || snapshot.spec.id != run_->spec().id || phase() >= Phase::kConfirmed) return;
  if (!run_->anti_entropy.try_install(snapshot.state, from, now, out)) return;
  adopt_termination(snapshot.state, now, out);
  run_->termination.confirm_if_equal(now, out);
}

void Run::on_fetched(RunReport report, PeerId /*from*/, Instant now, RunOutbox& out) {
  run_->needs_report = false;
  if (report.final_record) {
    run_->termination.adopt(*report.final_record, now, out);
  } else if (!final_record()) {
    run_->stop_rules.copy_rows(0, report.history, now, out);
    run_->finish().save(std::move(report.finish));
  }
}

// ── Serving ──

void Run::offer_data(DataSplit split, OfferedData data) {
  assert(joined());
  donor_.offer(run_->spec().id, to_transfer_kind(split), std::move(data));
}

Bytes Run::on_request(PeerId from, std::span<const std::byte> request, Instant now) {
  const auto chunk_request = decode<ChunkRequest>(request);
  if (!chunk_request || has_left()) return Donor::absent_response();
  on_input(now);
  check_invariants();
  if (phase() == Phase::kDone && chunk_request->run == run_->spec().id)
    local_.waits().note_progress(now);
  if (const auto [kind, run, id, offset] = *chunk_request; is_part_of_reduction(kind)) {
    if (run != (run_ ? run_->spec().id : 0)) return Donor::absent_response();
    const auto object = kind == TransferKind::kReduceTask
                            ? reduce_collector_.find_task(from, id, now)
                            : reduce_server_.find_answer(from, id, now);
    return donor_.serve(object, offset, now);
  }
  Donor::Serializer serializer;
  if (!is_dataset(chunk_request->kind)) serializer = [&] { return serialize(*chunk_request, now); };
  return donor_.on_request(from, *chunk_request, serializer, now);
}

bool Run::can_serve(TransferKind kind) const {
  if (!run_ || next_run_) return false;
  // A member that is about to leave this run, or is missing the final state, has no snapshot.
  return kind == TransferKind::kReport ||
         (lifecycle().target_run() == 0 && (!final_record() || phase() >= Phase::kConfirmed));
}

std::size_t Run::estimate_bytes(TransferKind kind) const {
  assert(can_serve(kind));
  const auto& record = final_record();
  const bool has_model = kind == TransferKind::kSnapshot || run_->finish().saved() ||
                         (record && record->result.solution);
  return has_model ? sizeof(std::int32_t) * run_->spec().layout().sum_count() : 0;
}

// Returns null while the sums are still being copied.
Run::Encoder Run::try_make_encoder(TransferKind kind, Instant now) {
  assert(can_serve(kind));
  if (kind == TransferKind::kReport) {
    const auto finish = final_record() ? nullptr : run_->finish().saved();
    return [report = RunReport{history(), final_record(), finish}, spec = run_->shared_spec()] {
      return encode(report, *spec);
    };
  }
  auto copy = try_copy_run(now);
  if (!copy) return nullptr;
  copy->state.final_record = final_record();
  copy->state.members.push_back({local_.id(), options().name});
  return [snapshot = std::move(*copy)] { return snapshot.encode(); };
}

std::expected<Bytes, Unavailable> Run::serialize(const ChunkRequest& request, Instant now) {
  const TransferKind kind = request.kind;
  if (kind == TransferKind::kReadingRules) return encode(reading_rules());
  if (!can_serve(kind) || request.run != run_->spec().id)
    return std::unexpected(Unavailable::kAbsent);
  Bytes bytes;
  if (estimate_bytes(kind) <= options().max_inline_bytes) bytes = try_make_encoder(kind, now)();
  if (bytes.empty()) {  // A job encodes a large object, and reports an invalid one.
    if (!encodings_[kind].bytes) return std::unexpected(Unavailable::kBusy);
    bytes = std::move(*encodings_.extract(kind).mapped().bytes);
    if (bytes.empty()) return std::unexpected(Unavailable::kAbsent);
  }
  if (kind == TransferKind::kSnapshot) {
    ++snapshots_.sent_total;
    snapshots_.bytes_total += bytes.size();
  }
  return bytes;
}

void Run::continue_encodings(Instant now, RunOutbox& out) {
  std::erase_if(encodings_, [&](const auto& entry) {
    const auto& [kind, encoding] = entry;
    return encoding.bytes ? now - encoding.finished_at > kReaderIdleTimeout
                          : !encoding.has_started && !can_serve(kind);
  });
  for (auto& [kind, encoding] : encodings_) {
    if (encoding.has_started) continue;
    Encoder encoder = try_make_encoder(kind, now);
    if (!encoder) {
      local_.ticks().wake_at(now);
      continue;
    }
    encoding.has_started = true;
    const RunId run = run_->spec().id;
    out.jobs.emplace_back([this, kind = kind, run, encoder = std::move(encoder)]() mutable {
      return JobCompletion(
          [this, kind, run, bytes = encoder()](Instant at, RunOutbox& later) mutable {
            if (bytes.empty())
              later.events.push_back(notice::InvalidObject{local_.id(), "transfer"});
            if (run == run_->spec().id) encodings_[kind] = {true, std::move(bytes), at};
          });
    });
  }
}

}  // namespace hogwild::sgd
