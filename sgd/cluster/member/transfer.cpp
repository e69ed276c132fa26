#include "sgd/cluster/member/transfer.hpp"

#include <algorithm>
#include <cassert>
#include <cstring>
#include <memory>
#include <utility>

#include "sgd/base/error.hpp"
#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {
namespace {

enum ChunkStatus : std::uint8_t { kAbsent = 0, kBusy = 1, kChunkFollows = 2 };
constexpr std::size_t kResponseHeaderBytes = 25;  // status, id, total size and offset

/// The maximum window in chunks. 8 MiB fill a link of 1 Gbit/s with a round trip of 60 ms.
constexpr std::uint32_t kMaxWindowChunks = 8;
/// A download restarts after this many consecutive responses with a different object.
constexpr std::uint32_t kMaxMismatches = 8;
/// A partial download is abandoned after this many consecutive failures of its donor.
constexpr std::uint32_t kMaxDonorFailures = 3;
/// The maximum size that a donor may announce for a data set.
constexpr std::uint64_t kMaxDatasetBytes = std::uint64_t{1} << 50U;
/// The maximum size that a donor may announce for an object that is collected in memory.
constexpr std::uint64_t kMaxInMemoryBytes = std::uint64_t{1} << 36U;

}  // namespace

void code(Codec& codec, ChunkRequest& request) {
  codec.bounded(request.kind, TransferKind::kTest);
  codec.fixed(request.run, request.id, request.offset);
}

// ── Donor ──

OfferedData view_as_offer(std::uint64_t id, std::span<const std::byte> head,
                          std::span<const std::byte> tail) {
  const auto read = [head, tail](std::uint64_t offset, std::span<std::byte> out) {
    for (const std::span<const std::byte> part : {head, tail}) {
      const std::size_t skipped = std::min<std::uint64_t>(offset, part.size());
      const std::size_t count = std::min(out.size(), part.size() - skipped);
      std::copy_n(part.data() + skipped, count, out.data());
      offset -= skipped;
      out = out.subspan(count);
    }
  };
  return {id, head.size() + tail.size(), read};
}

bool Donor::Offer::has_readers(Instant now) const {
  return !readers.empty() && now - read_at < kReaderIdleTimeout;
}

void Donor::offer(RunId run, TransferKind kind, OfferedData data) {
  offers_[kind] = {.run = run, .data = std::move(data), .created_at = {}, .readers = {}};
}

Donor::Offer Donor::make_offer(RunId run, Bytes bytes, Instant now) {
  last_id_ = mix64(last_id_ + 1) | 1U;
  const auto snapshot = std::make_shared<const Bytes>(std::move(bytes));
  return {.run = run,
          .data = {last_id_, snapshot->size(),
                   [snapshot](std::uint64_t offset, std::span<std::byte> out) {
                     std::copy_n(snapshot->data() + offset, out.size(), out.data());
                   }},
          .created_at = now,
          .readers = {},
          .is_new = true};
}

Bytes Donor::serve(const std::expected<OfferedData, Unavailable>& data, std::uint64_t offset,
                   Instant now) {
  if (!data) return {std::byte{data.error() == Unavailable::kBusy ? kBusy : kAbsent}};
  if (rate_limiter_ && rate_limiter_->available(now) < 0) return {std::byte{kBusy}};
  const std::uint64_t total = data->bytes;
  if (offset > total) return {std::byte{kAbsent}};
  const std::size_t size = std::min<std::uint64_t>(chunk_bytes_, total - offset);
  if (rate_limiter_) rate_limiter_->spend(static_cast<double>(size));
  Bytes response;
  response.reserve(kResponseHeaderBytes + size);
  ByteWriter writer(response);
  writer.u8(kChunkFollows);
  writer.u64(data->id);
  writer.u64(total);
  writer.u64(offset);
  response.resize(kResponseHeaderBytes + size);
  data->read(offset, std::span(response).subspan(kResponseHeaderBytes));
  return response;
}

Bytes Donor::on_request(PeerId from, const ChunkRequest& request, const Serializer& serialize,
                        Instant now) {
  if (rate_limiter_ && rate_limiter_->available(now) < 0) return {std::byte{kBusy}};
  auto at = offers_.find(request.kind);
  if (at != offers_.end() && at->second.run != request.run) at = offers_.end();
  const bool is_continuation = at != offers_.end() && at->second.data.id == request.id;
  if (serialize && !is_continuation) {
    const bool has_readers = at != offers_.end() && at->second.has_readers(now);
    if (has_readers && now - *at->second.created_at > kSnapshotSharingWindow &&
        !at->second.readers.contains(from)) {
      return {std::byte{kBusy}};
    }
    if (!has_readers) {
      auto bytes = serialize();
      if (!bytes) return {std::byte{bytes.error() == Unavailable::kBusy ? kBusy : kAbsent}};
      Offer snapshot = make_offer(request.run, std::move(*bytes), now);
      at = offers_.insert_or_assign(request.kind, std::move(snapshot)).first;
    }
  }
  if (at == offers_.end()) return {std::byte{kAbsent}};
  Offer& offer = at->second;
  const std::uint64_t total = offer.data.bytes;
  const std::uint64_t offset = is_continuation && request.offset < total ? request.offset : 0;
  Bytes response = serve(offer.data, offset, now);
  if (response.size() < kResponseHeaderBytes) return response;
  const std::size_t size = response.size() - kResponseHeaderBytes;
  offer.read_at = now;
  if (offset + size < total) {
    offer.readers.insert(from);
  } else {
    offer.readers.erase(from);
    // A single-chunk object is serialized again for each request.
    if (offset == 0) drop_idle_snapshots(now);
  }
  return response;
}

bool Donor::has_readers(Instant now) const {
  return std::ranges::any_of(offers_, [now](const auto& entry) {
    return entry.second.created_at && entry.second.has_readers(now);
  });
}

void Donor::drop_idle_snapshots(Instant now) {
  // Serializing gigabytes takes so long that the first request times out. Start the timers only
  // now, so that the retry finds the same snapshot.
  for (auto& [kind, offer] : offers_) {
    if (std::exchange(offer.is_new, false)) offer.created_at = offer.read_at = now;
  }
  std::erase_if(offers_, [now](const auto& entry) {
    return entry.second.created_at && !entry.second.has_readers(now);
  });
}

// ── Fetcher ──

Bytes concatenate(std::vector<Bytes> parts) {
  if (parts.size() == 1) return std::move(parts.front());
  std::size_t size = 0;
  for (const Bytes& part : parts) size += part.size();
  Bytes whole;
  whole.reserve(size);
  for (Bytes& part : parts) {
    whole.insert(whole.end(), part.begin(), part.end());
    part = Bytes();
  }
  return whole;
}

std::optional<std::uint64_t> Fetcher::Transfer::find_unrequested_chunk() const {
  if (is_complete()) return std::nullopt;
  for (std::uint64_t ahead = 0; unstored_bytes + ahead < window * chunk_bytes;
       ahead += chunk_bytes) {
    const std::uint64_t offset = next.offset + ahead;
    // The last chunk of a serialized object waits for all others, because the donor frees the
    // object after it.
    const bool is_held_back = !is_dataset(next.kind) && offset + chunk_bytes >= total;
    if (ahead > 0 && (offset >= total || is_held_back)) break;
    const bool is_in_flight = std::ranges::any_of(
        in_flight, [offset](const auto& entry) { return entry.second.offset == offset; });
    if (!is_in_flight && !out_of_order.contains(offset)) return offset;
  }
  return std::nullopt;
}

void Fetcher::Transfer::abandon_requests() {
  in_flight.clear();
  window = 1;
}

void Fetcher::Transfer::adapt_window(std::chrono::nanoseconds latency) {
  if (latency < kFastChunkLatency) window = std::min(2 * window, kMaxWindowChunks);
  if (latency > kSlowChunkLatency) window = std::max(window / 2, 1U);
}

void Fetcher::Transfer::add_chunk(std::uint64_t offset, std::span<const std::byte> bytes) {
  if (offset + bytes.size() < total) chunk_bytes = bytes.size();
  out_of_order.try_emplace(offset, bytes.begin(), bytes.end());
  while (!out_of_order.empty() && out_of_order.begin()->first <= next.offset) {
    auto chunk = out_of_order.extract(out_of_order.begin());
    if (chunk.key() < next.offset) continue;  // chunks overlap if donors use different sizes
    next.offset += chunk.mapped().size();
    parts.push_back(std::move(chunk.mapped()));
  }
}

void Fetcher::Transfer::on_busy(Instant now) {
  next_request_at = now + kChunkRetryDelay;
  if (!busy_since) busy_since = now;
  if (is_part_of_reduction(next.kind)) {
    // A heartbeat tells when the answer is ready, so the question needs few repetitions.
    next_request_at += std::min<std::chrono::nanoseconds>(now - *busy_since, kMaxSumPollInterval);
    return;
  }
  if (window > 1) {
    --window;
    return;
  }
  // Any donor can continue a data set at no cost, which spreads joiners over the donors.
  const bool should_move =
      is_dataset(next.kind) || (parts.empty() && now - *busy_since >= kBusyDonorTimeout);
  if (should_move && in_flight.empty()) donor = 0;
}

void Fetcher::start_from(PeerId donor, const ChunkRequest& first) {
  assert(is_part_of_reduction(first.kind));
  transfers_.insert_or_assign(first.kind, Transfer{.next = first, .donor = donor});
  last_token_ = random_();
}

void Fetcher::note_ready(TransferKind kind, Instant time) {
  Transfer& transfer = transfers_.at(kind);
  if (transfer.last_request_at < time) transfer.next_request_at = time;
}

bool Fetcher::awaits(std::uint64_t token) const {
  return std::ranges::any_of(
      transfers_, [token](const auto& entry) { return entry.second.in_flight.contains(token); });
}

void Fetcher::request_chunks(TransferKind kind, const std::vector<PeerId>& donors, Instant now,
                             RunOutbox& out) {
  Transfer& transfer = transfers_.at(kind);
  if (now < transfer.next_request_at || !transfer.find_unrequested_chunk()) return;
  const auto has_donor = [&] { return std::ranges::find(donors, transfer.donor) != donors.end(); };
  if (!has_donor() && transfer.in_flight.empty()) {
    // Each donor serializes its own snapshot, so a change of donor restarts the download.
    if (!is_dataset(kind)) transfer = {.next = {kind, transfer.next.run}};
    transfer.donor = peers_.choose_source(donors, random_);
    transfer.failures = 0;
  }
  if (!has_donor()) {
    transfer.next_request_at = now + kChunkRetryDelay;
    return;
  }
  while (const auto offset = transfer.find_unrequested_chunk()) {
    ChunkRequest request = transfer.next;
    request.offset = *offset;
    transfer.in_flight[++last_token_] = {*offset, now};
    transfer.last_request_at = now;
    out.requests.push_back({transfer.donor, last_token_, encode(request)});
  }
}

bool Fetcher::fetch(const std::optional<FetchTarget>& target, Instant now, RunOutbox& out) {
  std::erase_if(transfers_, [&](const auto& entry) {
    const auto& [kind, transfer] = entry;
    const bool is_target = target && !target->donors.empty() && target->kind == kind &&
                           target->run == transfer.next.run;
    return !is_dataset(kind) && !is_target;
  });
  if (!target) return true;
  if (!transfers_.contains(target->kind)) {
    if (now < next_start_at_) return true;
    if (target->donors.empty()) return false;
    start({target->kind, target->run});
    next_start_at_ = now + kMinFetchInterval;
  }
  request_chunks(target->kind, target->donors, now, out);
  return true;
}

Instant Fetcher::next_deadline(Instant now) const {
  Instant next = next_start_at_ > now ? next_start_at_ : Instant::max();
  for (const auto& [kind, transfer] : transfers_) {
    if (transfer.find_unrequested_chunk()) next = std::min(next, transfer.next_request_at);
  }
  return next;
}

std::optional<FetchResult> Fetcher::on_response(std::uint64_t token,
                                                std::optional<std::span<const std::byte>> response,
                                                Instant now) {
  const auto at = std::ranges::find_if(
      transfers_, [token](const auto& entry) { return entry.second.in_flight.contains(token); });
  if (at == transfers_.end()) return std::nullopt;
  Transfer& transfer = at->second;
  const SentRequest request = transfer.in_flight.extract(token).mapped();
  if (!response) return on_failure(transfer, /*is_absent=*/false, now);
  if (response->size() != 1) return on_chunk(transfer, request, *response, now);
  if (response->front() != std::byte{kBusy}) return on_failure(transfer, /*is_absent=*/true, now);
  transfer.on_busy(now);
  return std::nullopt;
}

std::optional<FetchResult> Fetcher::on_chunk(Transfer& transfer, const SentRequest& request,
                                             std::span<const std::byte> response, Instant now) {
  const TransferKind kind = transfer.next.kind;
  ByteReader reader(response);
  const std::uint8_t status = reader.u8();
  const std::uint64_t id = reader.u64();
  const std::uint64_t total = reader.u64();
  const std::uint64_t offset = reader.u64();
  const std::size_t size = reader.remaining();
  const bool has_started = transfer.total != 0;
  const bool is_mismatch = id != transfer.next.id || offset != request.offset ||
                           (has_started && total != transfer.total);
  const bool is_valid = response.size() > kResponseHeaderBytes && status == kChunkFollows &&
                        total <= (is_dataset(kind) ? kMaxDatasetBytes : kMaxInMemoryBytes) &&
                        (!is_mismatch || (offset == 0 && !is_part_of_reduction(kind))) &&
                        size <= kMaxChunkBytes && offset <= total && size <= total - offset;
  // Before discarding the received bytes, try whether another donor has the same object.
  if (!is_valid || (is_mismatch && has_started && ++transfer.mismatches < kMaxMismatches)) {
    return on_failure(transfer, /*is_absent=*/false, now);
  }

  peers_.record_response(transfer.donor, true, now);
  if (is_mismatch) {
    transfer = {.next = {kind, transfer.next.run, id, 0},
                .unstored_bytes = transfer.unstored_bytes,
                .donor = transfer.donor};
  }
  transfer.total = total;
  transfer.mismatches = transfer.failures = 0;
  transfer.busy_since.reset();
  transfer.used_donors.insert(transfer.donor);
  transfer.adapt_window(now - request.sent_at);
  transfer.add_chunk(offset, response.subspan(kResponseHeaderBytes));
  if (is_dataset(kind) ? transfer.parts.empty() : !transfer.is_complete()) return std::nullopt;

  FetchResult result{.kind = kind,
                     .from = transfer.donor,
                     .parts = std::exchange(transfer.parts, {}),
                     .is_restart = is_mismatch,
                     .is_last = transfer.is_complete()};
  result.offset = transfer.next.offset - result.size();
  transfer.unstored_bytes += result.size();
  if (!is_dataset(kind)) transfers_.erase(kind);
  return result;
}

// A partial snapshot gets a few more tries with its donor. A data set continues with any donor.
std::optional<FetchResult> Fetcher::on_failure(Transfer& transfer, bool is_absent, Instant now) {
  // The other requests share the connection and will fail too, which must count only once.
  transfer.abandon_requests();
  transfer.next_request_at = now + kChunkRetryDelay;
  if (!transfer.parts.empty() && !is_absent && ++transfer.failures < kMaxDonorFailures)
    return std::nullopt;
  const TransferKind kind = transfer.next.kind;
  const PeerId from = std::exchange(transfer.donor, 0);
  peers_.record_response(from, false, now);
  if (is_dataset(kind)) return std::nullopt;
  transfers_.erase(kind);
  return FetchResult{.kind = kind, .from = from, .parts = {}};
}

void Fetcher::on_chunk_stored(TransferKind kind, std::uint64_t bytes) {
  const auto at = transfers_.find(kind);
  if (at == transfers_.end()) return;
  // The bytes may belong to an earlier download that start() has replaced.
  at->second.unstored_bytes -= std::min(bytes, at->second.unstored_bytes);
}

void Fetcher::on_members_changed(Instant now) {
  for (auto& [kind, transfer] : transfers_) {
    if (transfer.in_flight.empty() || peers_.contains(transfer.donor)) continue;
    transfer.abandon_requests();
    transfer.next_request_at = now;
  }
}

void Fetcher::report_corrupt_data(TransferKind kind, Instant now) {
  const auto at = transfers_.find(kind);
  if (at == transfers_.end()) return;
  for (const PeerId donor : at->second.used_donors) peers_.record_response(donor, false, now);
}

}  // namespace hogwild::sgd
