#include "sgd/replica/transfer.hpp"

#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "sgd/data/mix64.hpp"

namespace hogwild::sgd {
namespace {

enum Reply : std::uint8_t { kAbsent = 0, kBusy = 1, kGiven = 2 };
constexpr std::size_t kReplyHead = 25;  // bytes before the piece

/// Members that begin within this time get the image that was made for the first one.
constexpr std::chrono::seconds kShared{1};
/// A member that still reads asks again within this time.
constexpr std::chrono::seconds kLongestIdle{10};
/// A fetch begins anew after this many replies in a row with another id.
constexpr std::uint32_t kMostDisagreed = 8;
/// The largest size that a member may announce for data.
constexpr std::uint64_t kMostBytes = std::uint64_t{1} << 50U;
/// The pause after a request that failed, before the next one.
constexpr std::chrono::milliseconds kPause{30};
/// How often a donor that gave something may fail before all of it is fetched from another one.
constexpr std::uint32_t kMostFailures = 3;
/// The largest size that a member may announce for a state.
constexpr std::uint64_t kMostInMemory = std::uint64_t{1} << 36U;
/// The least time between the beginnings of two fetches.
constexpr std::chrono::milliseconds kFetchAgain{100};

}  // namespace

void code(Codec& codec, PieceRequest& request) {
  codec.bounded(request.content, Content::kTest);
  codec.fixed(request.run, request.id, request.offset);
}

// ── Giving ──

bool Donor::Offer::is_read(Instant now) const {
  return !readers.empty() && now - read_at < kLongestIdle;
}

void Donor::offer(RunId run, Content content, OfferedData data) {
  offers_[content] = {.run = run, .data = std::move(data), .made_at = {}, .readers = {}};
}

Donor::Offer Donor::image_of(RunId run, Bytes content, Instant now) {
  last_id_ = mix64(last_id_ + 1) | 1U;
  const auto image = std::make_shared<const Bytes>(std::move(content));
  return {.run = run,
          .data = {last_id_, image->size(),
                   [image](std::uint64_t offset, std::span<std::byte> out) {
                     std::memcpy(out.data(), image->data() + offset, out.size());
                   }},
          .made_at = now,
          .readers = {},
          .is_new = true};
}

Bytes Donor::on_request(PeerId from, const PieceRequest& request, const Make& make, Instant now) {
  if (budget_ && budget_->left(now) < 0) return {std::byte{kBusy}};
  auto at = offers_.find(request.content);
  if (at != offers_.end() && at->second.run != request.run) at = offers_.end();
  const bool reads_on = at != offers_.end() && at->second.data.id == request.id;
  if (make && !reads_on) {
    const bool is_read = at != offers_.end() && at->second.is_read(now);
    if (is_read && now - *at->second.made_at > kShared && !at->second.readers.contains(from)) {
      return {std::byte{kBusy}};
    }
    if (!is_read) {
      auto content = make();
      if (!content) return {std::byte{kAbsent}};
      Offer image = image_of(request.run, std::move(*content), now);
      at = offers_.insert_or_assign(request.content, std::move(image)).first;
    }
  }
  if (at == offers_.end()) return {std::byte{kAbsent}};
  Offer& offer = at->second;
  const std::uint64_t total = offer.data.bytes;
  const std::uint64_t offset = reads_on && request.offset < total ? request.offset : 0;
  const std::size_t size = std::min<std::uint64_t>(piece_bytes_, total - offset);
  if (budget_) budget_->spend(static_cast<double>(size));
  Bytes reply;
  reply.reserve(kReplyHead + size);
  ByteWriter writer(reply);
  writer.u8(kGiven);
  writer.u64(offer.data.id);
  writer.u64(total);
  writer.u64(offset);
  reply.resize(kReplyHead + size);
  offer.data.read(offset, std::span(reply).subspan(kReplyHead));
  offer.read_at = now;
  if (offset + size < total) {
    offer.readers.insert(from);
  } else {
    offer.readers.erase(from);
    if (offset == 0) tidy(now);  // a small one is made again for each
  }
  return reply;
}

bool Donor::is_read(Instant now) const {
  return std::ranges::any_of(offers_, [now](const auto& entry) {
    return entry.second.made_at && entry.second.is_read(now);
  });
}

void Donor::tidy(Instant now) {
  // Copying gigabytes takes so long that the first reader gives up. It must find the same image
  // when it asks again.
  for (auto& [content, offer] : offers_) {
    if (std::exchange(offer.is_new, false)) offer.made_at = offer.read_at = now;
  }
  std::erase_if(offers_, [now](const auto& entry) {
    return entry.second.made_at && !entry.second.is_read(now);
  });
}

// ── Fetching ──

void Fetcher::step(Content content, const std::vector<PeerId>& donors, Instant now,
                   RunOutbox& out) {
  Transfer& transfer = transfers_.at(content);
  if (transfer.token != 0 || now < transfer.next || transfer.is_complete()) return;
  if (std::ranges::find(donors, transfer.donor) == donors.end()) {
    // Each donor makes a state of its own.
    if (!is_data(content)) transfer = {.request = {content, transfer.request.run}};
    transfer.donor = peers_.choose(donors, random_);
    transfer.failures = 0;
  }
  if (transfer.donor == 0) {
    transfer.next = now + kPause;
    return;
  }
  transfer.token = ++last_token_;
  out.requests.push_back({transfer.donor, transfer.token, encode(transfer.request)});
}

bool Fetcher::pursue(const std::optional<Lack>& lack, Instant now, RunOutbox& out) {
  std::erase_if(transfers_, [&](const auto& entry) {
    const auto& [content, transfer] = entry;
    const bool goes_on = lack && !lack->donors.empty() && lack->content == content &&
                         lack->run == transfer.request.run;
    return !is_data(content) && !goes_on;
  });
  if (!lack) return true;
  if (!transfers_.contains(lack->content)) {
    if (now < next_begin_) return true;
    if (lack->donors.empty()) return false;
    begin({lack->content, lack->run});
    next_begin_ = now + kFetchAgain;
  }
  step(lack->content, lack->donors, now, out);
  return true;
}

Instant Fetcher::next_deadline(Instant now) const {
  Instant next = next_begin_ > now ? next_begin_ : Instant::max();
  for (const auto& [content, transfer] : transfers_) {
    if (transfer.token == 0 && !transfer.is_complete()) next = std::min(next, transfer.next);
  }
  return next;
}

std::optional<Arrival> Fetcher::on_reply(std::uint64_t token,
                                         std::optional<std::span<const std::byte>> reply,
                                         Instant now) {
  const auto at =
      std::ranges::find(transfers_, token, [](const auto& entry) { return entry.second.token; });
  if (token == 0 || at == transfers_.end()) return std::nullopt;
  Transfer& transfer = at->second;
  PieceRequest& request = transfer.request;
  transfer.token = 0;
  transfer.next = now + kPause;
  ByteReader reader(reply.value_or(std::span<const std::byte>()));
  const std::uint8_t kind = reader.u8();
  if (reader.done()) {
    if (kind != kBusy) return on_failure(transfer, /*is_absent=*/true, now);
    if (transfer.bytes.empty()) transfer.donor = 0;
    return std::nullopt;
  }
  const std::uint64_t id = reader.u64();
  const std::uint64_t total = reader.u64();
  const std::uint64_t offset = reader.u64();
  const std::size_t size = reader.left();
  const bool is_valid = kind == kGiven &&
                        total <= (is_data(request.content) ? kMostBytes : kMostInMemory) &&
                        (offset == 0 || offset == request.offset) && size > 0 &&
                        size <= kPieceBytes && offset <= total && size <= total - offset;
  const bool has_begun = transfer.total != 0;
  const bool is_other =
      id != request.id || offset != request.offset || (has_begun && total != transfer.total);
  // Before it begins anew with other bytes, another donor may agree with the earlier ones.
  if (!is_valid || (is_other && has_begun && ++transfer.disagreed < kMostDisagreed)) {
    return on_failure(transfer, /*is_absent=*/false, now);
  }

  peers_.note_answer(transfer.donor, true, now);
  request.id = id;
  request.offset = offset + size;
  transfer.total = total;
  transfer.disagreed = transfer.failures = 0;
  transfer.next = now;
  if (is_other) {
    transfer.bytes.clear();
    transfer.gave.clear();
  }
  transfer.gave.insert(transfer.donor);
  // Few steps, because each one copies all bytes. Not one step, because `total` may be a lie.
  if (const std::size_t needed = transfer.bytes.size() + size;
      needed > transfer.bytes.capacity() && !is_data(request.content)) {
    transfer.bytes.reserve(std::min<std::uint64_t>(total, 16 * needed));
  }
  transfer.bytes.insert(transfer.bytes.end(), reply->begin() + kReplyHead, reply->end());
  if (!is_data(request.content) && !transfer.is_complete()) return std::nullopt;
  Arrival arrival{request.content, transfer.donor, std::exchange(transfer.bytes, {}),
                  offset,          is_other,       transfer.is_complete()};
  if (!is_data(request.content)) transfers_.erase(at);
  return arrival;
}

// A state that is under way stays with its donor for a few more tries. Data go on with any donor.
std::optional<Arrival> Fetcher::on_failure(Transfer& transfer, bool is_absent, Instant now) {
  if (!transfer.bytes.empty() && !is_absent && ++transfer.failures < kMostFailures)
    return std::nullopt;
  const Content content = transfer.request.content;
  const PeerId from = std::exchange(transfer.donor, 0);
  peers_.note_answer(from, false, now);
  if (is_data(content)) return std::nullopt;
  transfers_.erase(content);
  return Arrival{.content = content, .from = from, .bytes = {}};
}

void Fetcher::members_changed(Instant now) {
  for (auto& [content, transfer] : transfers_) {
    if (transfer.token == 0 || peers_.contains(transfer.donor)) continue;
    transfer.token = 0;
    transfer.next = now;
  }
}

void Fetcher::fetched_badly(Content content, Instant now) {
  const auto at = transfers_.find(content);
  if (at == transfers_.end()) return;
  for (const PeerId donor : at->second.gave) peers_.note_answer(donor, false, now);
}

}  // namespace hogwild::sgd
