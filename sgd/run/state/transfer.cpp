#include "sgd/run/state/transfer.hpp"

#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {
namespace {

enum ChunkStatus : std::uint8_t { kAbsent = 0, kBusy = 1, kChunkFollows = 2 };
constexpr std::size_t kResponseHeaderBytes = 25;  // status, id, total size and offset

/// Members that start a download within this time of the first member share its snapshot.
constexpr std::chrono::seconds kSnapshotSharingWindow{1};
/// A snapshot is dropped if none of its readers has requested a chunk for this time.
constexpr std::chrono::seconds kReaderIdleTimeout{10};
/// A download restarts after this many consecutive responses with a different object.
constexpr std::uint32_t kMaxMismatches = 8;
/// The maximum size that a donor may announce for a data set.
constexpr std::uint64_t kMaxDatasetBytes = std::uint64_t{1} << 50U;
/// The delay before a failed request is retried.
constexpr std::chrono::milliseconds kChunkRetryDelay{30};
/// A partial download is abandoned after this many consecutive failures of its donor.
constexpr std::uint32_t kMaxDonorFailures = 3;
/// The maximum size that a donor may announce for an object that is assembled in memory.
constexpr std::uint64_t kMaxInMemoryBytes = std::uint64_t{1} << 36U;
/// The minimum time between the starts of two downloads in fetch().
constexpr std::chrono::milliseconds kMinFetchInterval{100};

}  // namespace

void code(Codec& codec, ChunkRequest& request) {
  codec.bounded(request.kind, TransferKind::kTest);
  codec.fixed(request.run, request.id, request.offset);
}

// ── Donor ──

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
                     std::memcpy(out.data(), snapshot->data() + offset, out.size());
                   }},
          .created_at = now,
          .readers = {},
          .is_new = true};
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
      if (!bytes) return {std::byte{kAbsent}};
      Offer snapshot = make_offer(request.run, std::move(*bytes), now);
      at = offers_.insert_or_assign(request.kind, std::move(snapshot)).first;
    }
  }
  if (at == offers_.end()) return {std::byte{kAbsent}};
  Offer& offer = at->second;
  const std::uint64_t total = offer.data.bytes;
  const std::uint64_t offset = is_continuation && request.offset < total ? request.offset : 0;
  const std::size_t size = std::min<std::uint64_t>(chunk_bytes_, total - offset);
  if (rate_limiter_) rate_limiter_->spend(static_cast<double>(size));
  Bytes response;
  response.reserve(kResponseHeaderBytes + size);
  ByteWriter writer(response);
  writer.u8(kChunkFollows);
  writer.u64(offer.data.id);
  writer.u64(total);
  writer.u64(offset);
  response.resize(kResponseHeaderBytes + size);
  offer.data.read(offset, std::span(response).subspan(kResponseHeaderBytes));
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

void Fetcher::request_next_chunk(TransferKind kind, const std::vector<PeerId>& donors, Instant now,
                                 RunOutbox& out) {
  Transfer& transfer = transfers_.at(kind);
  if (transfer.token != 0 || now < transfer.next_request_at || transfer.is_complete()) return;
  if (std::ranges::find(donors, transfer.donor) == donors.end()) {
    // Each donor serializes its own snapshot, so a change of donor restarts the download.
    if (!is_dataset(kind)) transfer = {.request = {kind, transfer.request.run}};
    transfer.donor = peers_.choose_source(donors, random_);
    transfer.failures = 0;
  }
  if (transfer.donor == 0) {
    transfer.next_request_at = now + kChunkRetryDelay;
    return;
  }
  transfer.token = ++last_token_;
  out.requests.push_back({transfer.donor, transfer.token, encode(transfer.request)});
}

bool Fetcher::fetch(const std::optional<FetchTarget>& target, Instant now, RunOutbox& out) {
  std::erase_if(transfers_, [&](const auto& entry) {
    const auto& [kind, transfer] = entry;
    const bool is_target = target && !target->donors.empty() && target->kind == kind &&
                           target->run == transfer.request.run;
    return !is_dataset(kind) && !is_target;
  });
  if (!target) return true;
  if (!transfers_.contains(target->kind)) {
    if (now < next_start_at_) return true;
    if (target->donors.empty()) return false;
    start({target->kind, target->run});
    next_start_at_ = now + kMinFetchInterval;
  }
  request_next_chunk(target->kind, target->donors, now, out);
  return true;
}

Instant Fetcher::next_deadline(Instant now) const {
  Instant next = next_start_at_ > now ? next_start_at_ : Instant::max();
  for (const auto& [kind, transfer] : transfers_) {
    if (transfer.token == 0 && !transfer.is_complete())
      next = std::min(next, transfer.next_request_at);
  }
  return next;
}

std::optional<FetchResult> Fetcher::on_response(std::uint64_t token,
                                                std::optional<std::span<const std::byte>> response,
                                                Instant now) {
  const auto at =
      std::ranges::find(transfers_, token, [](const auto& entry) { return entry.second.token; });
  if (token == 0 || at == transfers_.end()) return std::nullopt;
  Transfer& transfer = at->second;
  ChunkRequest& request = transfer.request;
  transfer.token = 0;
  transfer.next_request_at = now + kChunkRetryDelay;
  ByteReader reader(response.value_or(std::span<const std::byte>()));
  const std::uint8_t status = reader.u8();
  if (reader.done()) {
    if (status != kBusy) return on_failure(transfer, /*is_absent=*/true, now);
    if (transfer.bytes.empty()) transfer.donor = 0;
    return std::nullopt;
  }
  const std::uint64_t id = reader.u64();
  const std::uint64_t total = reader.u64();
  const std::uint64_t offset = reader.u64();
  const std::size_t size = reader.remaining();
  const bool is_valid =
      status == kChunkFollows &&
      total <= (is_dataset(request.kind) ? kMaxDatasetBytes : kMaxInMemoryBytes) &&
      (offset == 0 || offset == request.offset) && size > 0 && size <= kMaxChunkBytes &&
      offset <= total && size <= total - offset;
  const bool has_started = transfer.total != 0;
  const bool is_mismatch =
      id != request.id || offset != request.offset || (has_started && total != transfer.total);
  // Before discarding the received bytes, try whether another donor has the same object.
  if (!is_valid || (is_mismatch && has_started && ++transfer.mismatches < kMaxMismatches)) {
    return on_failure(transfer, /*is_absent=*/false, now);
  }

  peers_.record_response(transfer.donor, true, now);
  request.id = id;
  request.offset = offset + size;
  transfer.total = total;
  transfer.mismatches = transfer.failures = 0;
  transfer.next_request_at = now;
  if (is_mismatch) {
    transfer.bytes.clear();
    transfer.used_donors.clear();
  }
  transfer.used_donors.insert(transfer.donor);
  // Grow in large steps, because each step copies all bytes. Do not reserve `total` at once,
  // because it may be forged.
  if (const std::size_t needed = transfer.bytes.size() + size;
      needed > transfer.bytes.capacity() && !is_dataset(request.kind)) {
    transfer.bytes.reserve(std::min<std::uint64_t>(total, 16 * needed));
  }
  transfer.bytes.insert(transfer.bytes.end(), response->begin() + kResponseHeaderBytes,
                        response->end());
  if (!is_dataset(request.kind) && !transfer.is_complete()) return std::nullopt;
  FetchResult result{request.kind, transfer.donor, std::exchange(transfer.bytes, {}),
                     offset,       is_mismatch,    transfer.is_complete()};
  if (!is_dataset(request.kind)) transfers_.erase(at);
  return result;
}

// A partial snapshot gets a few more tries with its donor. A data set continues with any donor.
std::optional<FetchResult> Fetcher::on_failure(Transfer& transfer, bool is_absent, Instant now) {
  if (!transfer.bytes.empty() && !is_absent && ++transfer.failures < kMaxDonorFailures)
    return std::nullopt;
  const TransferKind kind = transfer.request.kind;
  const PeerId from = std::exchange(transfer.donor, 0);
  peers_.record_response(from, false, now);
  if (is_dataset(kind)) return std::nullopt;
  transfers_.erase(kind);
  return FetchResult{.kind = kind, .from = from, .bytes = {}};
}

void Fetcher::on_members_changed(Instant now) {
  for (auto& [kind, transfer] : transfers_) {
    if (transfer.token == 0 || peers_.contains(transfer.donor)) continue;
    transfer.token = 0;
    transfer.next_request_at = now;
  }
}

void Fetcher::report_corrupt_data(TransferKind kind, Instant now) {
  const auto at = transfers_.find(kind);
  if (at == transfers_.end()) return;
  for (const PeerId donor : at->second.used_donors) peers_.record_response(donor, false, now);
}

}  // namespace hogwild::sgd
